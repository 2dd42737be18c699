package cli_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"
)

func TestFilePut_Folder(t *testing.T) {
	s := newSite(t)
	dir := filepath.Join(t.TempDir(), "app")
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{
		".Rprofile":  {},
		"app.R":      {Data: []byte("top")},
		"data/app.R": {Data: []byte("nested")},
		"empty":      {Mode: os.ModeDir},
	}))
	paths := func(table string) (list []string) {
		for line := range strings.Lines(table) {
			list = append(list, strings.Fields(line)[0])
		}
		return list[1:]
	}
	require.Equal(t, []string{"app/", "app/.Rprofile", "app/app.R", "app/data/", "app/data/app.R", "app/empty/"},
		paths(s.ok("file", "put", "Mice", dir)))
	require.Equal(t, "nested", s.ok("file", "get", "Mice", "app/data/app.R", "-o", "-"))

	ids := s.ok("file", "ls", "Mice", "-q")
	require.NoError(t, os.WriteFile(dir+"/app.R", []byte("new"), 0o600))
	s.ok("file", "put", "Mice", dir+"/")
	s.ok("file", "put", "Mice", dir+"/.", "--to", "app")
	require.Equal(t, "new", s.ok("file", "get", "Mice", "app/app.R", "-o", "-"))
	require.Contains(t, s.refused(1, "file", "put", "Mice", dir+"/app.R", dir+"/data/app.R"), "would overwrite")
	require.NoError(t, os.WriteFile(dir+"/.big.csv.icloud", nil, 0o600))
	require.Contains(t, s.refused(1, "file", "put", "Mice", dir), "app/big.csv is only an iCloud placeholder")
	require.NoError(t, os.Remove(dir+"/.big.csv.icloud"))
	require.NoError(t, os.Symlink(dir, dir+"/loop"))
	require.Contains(t, s.refused(1, "file", "put", "Mice", dir, "--name", "copy"), "loop is a special file or a link")
	require.Equal(t, ids, s.ok("file", "ls", "Mice", "-q"), "nothing was added")

	require.Equal(t, []string{"app/v2/", "app/v2/app.R"},
		paths(s.ok("file", "put", "Mice", dir+"/data", "--to", "app", "--name", "v2")))
}

func TestUpload_ShowsTheCauseOfAFailure(t *testing.T) {
	_, _, admin := administered(t)
	for _, export := range []string{"", "stray\n" + strings.Repeat("{}\n", 4<<20)} {
		for range 10 { // the response races with the broken pipe
			admin.stdin = export
			_, stderr, code := admin.run("import", "-")
			require.Equal(t, 1, code)
			require.Contains(t, stderr, "export")
			require.NotContains(t, stderr, "manager")
		}
	}
	_, stderr, code := admin.run("import", t.TempDir())
	require.Equal(t, 1, code)
	require.Regexp(t, `^kiosc: reading the data to upload: .* is a directory\n$`, stderr)
}
