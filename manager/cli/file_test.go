package cli_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFiles(t *testing.T) {
	s := newSiteAlone(t)
	dir := t.TempDir()
	t.Chdir(dir)
	write := func(name, text string) { require.NoError(t, os.WriteFile(name, []byte(text), 0o600)) }
	write("genes.tsv", "a\tb\n")
	write("samples.tsv", "")

	require.Regexp(t, `^PATH +SIZE +MODIFIED +UUID\ntables/ +- .+\ntables/2026/ +- .+\n$`,
		s.ok("file", "mkdir", "Mice", "/tables/2026/"))
	require.Regexp(t, `\ntables/2026/genes.tsv +4 B .+\ntables/2026/samples.tsv +0 B `,
		s.ok("file", "put", "Mice", "genes.tsv", "samples.tsv", "--to", "tables/2026"))
	write("genes.tsv", "new content")
	before := s.ok("file", "ls", "Mice", "-q")
	s.ok("file", "put", "Mice", filepath.Join(dir, "genes.tsv"), "--to", "tables/2026")
	require.Equal(t, before, s.ok("file", "ls", "Mice", "-q"), "a file keeps its UUID")
	require.NoError(t, os.Remove("genes.tsv"))
	require.Empty(t, s.ok("file", "get", "Mice", "tables/2026/genes.tsv"))
	got, err := os.ReadFile("genes.tsv")
	require.NoError(t, err)
	require.Equal(t, "new content", string(got))
	require.Equal(t, "new content", s.ok("file", "get", "Mice", "tables/2026/genes.tsv", "-o", "-"))

	require.Contains(t, s.refused(1, "file", "get", "Mice", "genes.tsv"),
		`file "genes.tsv" not found in this project`)
	require.Contains(t, s.refused(1, "file", "put", "Mice", "nowhere"), "kiosc: nowhere: no such file")
	require.Contains(t, s.refused(1, "file", "put", "Mice", "genes.tsv", "--to", "other"), `folder "other" not found`)
	s.refused(2, "file", "put", "Mice", "-")
	s.refused(2, "file", "put", "Mice", "genes.tsv", "samples.tsv", "--name", "x")
	require.Contains(t, s.refused(1, "file", "rm", "Mice", "tables/"), "kiosc: tables/: ")
	require.Empty(t, s.ok("file", "rm", "Mice", "tables/2026/genes.tsv", "tables/2026/samples.tsv", "tables/2026/"))
	require.Regexp(t, `^PATH .+\ntables/ .+\n$`, s.ok("file", "ls", "Mice"))
	require.Equal(t, "PATH  SIZE  MODIFIED  UUID\n", s.ok("file", "ls", "Mice", "tables"))
	s.as("guest")
	require.Contains(t, s.refused(1, "file", "put", "Mice", "genes.tsv"),
		"Your role in this project does not allow this action.")
}
