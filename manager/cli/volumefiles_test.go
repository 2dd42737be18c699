package cli_test

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestVolumeFiles_PutListGetAndRestore(t *testing.T) {
	s := newSite(t)
	dir, local := s.hosts.Dir(s.Volume("data")), t.TempDir()
	requireFile := func(want string, path ...string) {
		t.Helper()
		got, err := os.ReadFile(filepath.Join(path...))
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
	folder := filepath.Join(local, "tables")
	require.NoError(t, os.Mkdir(folder, 0o755))
	for _, name := range []string{"caf\xe9", "genes.tsv"} {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), []byte("first"), 0o644))
	}
	require.Equal(t, "Uploaded /in/tables.\n", s.ok("volume", "put", "Mice", "data", folder, "in/"))
	require.Contains(t, s.refused(1, "volume", "put", "Mice", "data", folder, "in"), "end PATH with a slash")
	stdout, stderr, _ := s.run("volume", "files", "Mice", "data", "in/tables", "--limit", "1")
	require.Regexp(t, `file +5 B .* caf\\xe9\n$`, stdout)
	require.Contains(t, stderr, "2 entries. For the next page, use --offset 1")
	for _, name := range []string{"caf\xe9", `caf\xe9`} {
		require.Equal(t, "first", s.ok("volume", "get", "Mice", "data", "in/tables/"+name, "-"))
	}
	s.ok("volume", "snapshot", "Mice", "data")

	const genes = "in/tables/genes.tsv"
	s.stdin = "second"
	require.Contains(t, s.refused(1, "volume", "put", "Mice", "data", "-", genes), "--force")
	require.Contains(t, s.ok("volume", "put", "Mice", "data", "-", genes, "--force"), "previous version")
	require.Contains(t, s.refused(1, "volume", "get", "Mice", "data", genes, folder), "--force")
	s.ok("volume", "get", "Mice", "data", genes, folder, "--force")
	requireFile("second", folder, "genes.tsv")
	s.ok("volume", "get", "Mice", "data", "/", local)
	require.FileExists(t, filepath.Join(local, "data.tar"))

	require.Contains(t, s.refused(1, "volume", "restore", "Mice", "data", "--path", "", "--force"), "Enter the path")
	s.refused(2, "volume", "restore", "Mice", "data", "--beside", "--force")
	require.Contains(t, s.refused(1, "volume", "restore", "Mice", "data", "--path", genes), "--force")
	requireFile("second", dir, genes)
	s.ok("volume", "restore", "Mice", "data", "--path", genes, "--force")
	requireFile("first", dir, genes)
}

func TestVolumeUploads_WarnOfOddNames(t *testing.T) {
	s := newSite(t)
	s.Volume("data")
	folder := t.TempDir()
	for _, name := range []string{"Gro\u0308ße.csv", "._a.csv", "caf\xe9"} {
		require.NoError(t, os.WriteFile(filepath.Join(folder, name), nil, 0o644))
	}
	_, stderr, _ := s.run("volume", "put", "Mice", "data", folder, "in")
	require.Regexp(t, `Warning: .*Unicode NFD.*caf\\xe9 are not in UTF-8.*\._a\.csv are macOS metadata`, stderr)
	_, stderr, _ = s.run("volume", "put", "Mice", "data", filepath.Join(folder, "Gro\u0308ße.csv"))
	require.Contains(t, stderr, "Unicode NFD")

	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	require.NoError(t, w.WriteHeader(&tar.Header{Name: "Gro\u0308ße.csv"}))
	require.NoError(t, w.Close())
	s.stdin = archive.String()
	_, stderr, _ = s.run("volume", "import", "Mice", "data", "-", "--force", "--detach")
	require.Contains(t, stderr, "Unicode NFD")
}
