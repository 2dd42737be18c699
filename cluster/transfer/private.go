package transfer

import (
	"strings"

	"kiosc/cluster/msg"
)

// systemErrors are the causes that a private failure keeps.
var systemErrors = []string{"no space left on device", "input/output error", "read-only file system",
	"permission denied", "operation not permitted", "operation not supported", "file name too long",
	"too many open files"}

// mayNameFiles recognizes quoted names, paths, and restic's output, which can begin in the middle of a path.
func mayNameFiles(failure string) bool {
	return strings.ContainsAny(failure, `"/`) ||
		strings.Contains(failure, "restic backup") || strings.Contains(failure, "restic restore")
}

func withoutFileNames(failure string) msg.Text {
	text := msg.Text("the files of a personal volume could not be copied; the details are only in the agent's log")
	for _, cause := range systemErrors {
		if strings.Contains(failure, cause) {
			return msg.Join(" ", text, msg.Verbatim("("+cause+")"))
		}
	}
	return text
}
