package cli_test

import (
	"archive/tar"
	"bytes"
	"io"
	"io/fs"
	"os"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"kiosc/manager/cli"
)

func TestVolumePut_CloudSyncedFiles(t *testing.T) {
	dir := t.TempDir()
	require.NoError(t, os.CopyFS(dir, fstest.MapFS{"a.csv": {Data: []byte("content")}, "junction/b": {},
		".c.csv.icloud": {}}))
	var out bytes.Buffer
	// add archives a file as Windows lists a reparse point.
	add := func(name string, size int) error {
		info, err := fstest.MapFS{name: {Data: make([]byte, size), Mode: fs.ModeIrregular | 0o666}}.Stat(name)
		require.NoError(t, err)
		return cli.ArchiveFile(tar.NewWriter(&out), name, dir+"/"+name, info)
	}
	require.NoError(t, add("a.csv", 7))
	archive := tar.NewReader(&out)
	_, err := archive.Next()
	require.NoError(t, err)
	content, err := io.ReadAll(archive)
	require.NoError(t, err)
	require.Equal(t, "content", string(content))

	require.ErrorContains(t, add("a.csv", 0), "a.csv: its size changed")
	require.ErrorContains(t, add("a.csv", 9), "a.csv: its size changed")
	require.ErrorContains(t, add("junction", 0), "junction is a junction")
	require.ErrorContains(t, add(".c.csv.icloud", 0), "/c.csv is only an iCloud placeholder")
}
