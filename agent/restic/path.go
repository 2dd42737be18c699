package restic

import (
	"encoding/hex"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// errPath replaces restic's messages, which name files.
var errPath = msg.Error("restic could not restore the path; try again, or download it from the snapshot")

// PathIn returns the argument for RestoreMode that selects one path of a snapshot. The path is encoded, because Docker
// accepts only UTF-8.
func PathIn(snapshot string, path []byte) string { return snapshot + ":" + hex.EncodeToString(path) }

var escapePattern = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`)

// selection returns restic's arguments for a snapshot ID or a result of PathIn.
func selection(argument string) (args []string, partial bool, err error) {
	snapshot, encoded, partial := strings.Cut(argument, ":")
	if !partial {
		return []string{snapshot}, false, nil
	}
	path, err := hex.DecodeString(encoded)
	pattern := transfer.SnapshotPath + "/" + escapePattern.Replace(string(path))
	return []string{snapshot, "--include=" + pattern}, true, err
}
