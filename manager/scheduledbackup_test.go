package manager_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/node/backup"
)

func TestTheLeaderKeepsBackups(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "mine.backup"), nil, 0o600))
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	cfg.Backups = backup.Config{Dir: dir, Passphrase: "a long passphrase", Keep: 1}
	n := start(t, cfg)
	files := func() []string {
		all, err := filepath.Glob(filepath.Join(dir, "*"))
		require.NoError(t, err)
		return all
	}
	out := n.run("backup")
	require.Empty(t, out.Last.Error)
	first := files()[0]
	require.Contains(t, out.Last.Summary.String(), "wrote "+filepath.Base(first))
	_, err := backup.Verify(first, "a long passphrase")
	require.NoError(t, err)
	year := regexp.MustCompile(`-20\d\d-`)
	require.NoError(t, os.Rename(first, year.ReplaceAllString(first, "-2025-")))
	out = n.run("backup")
	require.Contains(t, out.Last.Summary.String(), "removed 1")
	require.Len(t, files(), 2)
	require.Equal(t, "mine.backup", filepath.Base(files()[1]), "what is somebody's own stays")

	require.NoError(t, os.RemoveAll(dir))
	require.Contains(t, n.run("backup").Last.Error.String(),
		"The backup failed: creating the backup file: open "+dir)
}
