package bundle_test

import (
	"archive/tar"
	"bytes"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
)

func regular(path, content string) bundle.File {
	b := oci.BlobOf([]byte(content))
	return bundle.File{Path: path, Size: b.Size, Digest: b.Digest}
}

func sized(path string, size int64) bundle.File {
	f := regular(path, path)
	f.Size = size
	return f
}

func TestIndex_RejectsWhatCouldLeaveTheBundle(t *testing.T) {
	link := func(path, to string) bundle.File { return bundle.File{Path: path, Link: to} }
	for want, cases := range map[string][][]bundle.File{
		"not a relative path": {{regular("../a", "")}, {regular("/etc/passwd", "")}, {regular("a/../../b", "")},
			{regular("a//b", "")}, {regular("", "")}, {regular(".", "")}},
		"is not in UTF-8":   {{regular("\xff", "")}},
		"control character": {{regular("a\nb", "")}, {regular("a\x00", "")}},
		"too long":          {{regular(strings.Repeat("a", 256), "")}, {regular(strings.Repeat("a/", 300)+"a", "")}},
		"reserved":          {{regular("a/.wh.b", "")}},
		"points outside": {{link("l", "..")}, {link("l", "/etc")}, {link("d/l", "../../x")}, {link("l", "l")},
			{link("a", "b"), link("b", "a")}, {link("d/up", ".."), link("l", "d/up/..")},
			{link("l", "missing/../..")}},
		"not a folder": {{link("l", "."), regular("l/a", "")}, {regular("a", ""), regular("a/b/c", "")}},
		"listed twice": {{regular("a", "1"), regular("a", "2")}, {regular("a", ""), {Path: "a", Dir: true}}},
		"SHA-256":      {{{Path: "a"}}, {sized("a", -1)}},
		"either":       {{{Path: "a", Dir: true, Link: "b"}}},
		"up to 2 GiB":  {{sized("a", 1<<30), sized("b", 1<<30)}, {sized("a", 1<<62), sized("b", 1<<62)}},
	} {
		for _, files := range cases {
			_, err := bundle.NewIndex(append(files, regular("app.R", "x")))
			require.ErrorContains(t, err, want, "%+v", files)
		}
	}
	index, err := bundle.NewIndex([]bundle.File{regular("data/a", "1"), link("www/data", "../data"), link("b", "www/data/a")})
	require.NoError(t, err)
	found, ok := index.FindContent("b")
	require.True(t, ok)
	require.Equal(t, "data/a", found.Path)
}

func TestIndex_CountsImpliedFolders(t *testing.T) {
	var files []bundle.File
	for i := range bundle.MaxFiles/2 + 1 {
		files = append(files, regular(fmt.Sprintf("%d/a", i), ""))
	}
	_, err := bundle.NewIndex(files)
	require.ErrorIs(t, err, bundle.ErrTooManyFiles)
	_, err = bundle.ParseIndex(strings.NewReader("[" + strings.Repeat("{},", 1<<20)))
	require.ErrorIs(t, err, bundle.ErrTooManyFiles)
	for _, text := range []string{"", "{}", "[", `[{"path":1}]`, "null"} {
		_, err = bundle.ParseIndex(strings.NewReader(text))
		require.ErrorContains(t, err, "not a JSON array", text)
	}
}

// Stored bundles are read by position, so these values must never change.
func TestParts_AreAStoredFormat(t *testing.T) {
	content := map[string]string{"app.R": "library(shiny)", "www/größe.css": "b {}", strings.Repeat("x", 150): ""}
	files := []bundle.File{{Path: "latest", Link: "app.R"}, {Path: "out", Dir: true}}
	for path, text := range content {
		files = append(files, regular(path, text))
	}
	index, err := bundle.NewIndex(files)
	require.NoError(t, err)
	var stream bytes.Buffer
	for _, part := range index.Parts() {
		require.NoError(t, bundle.WritePart(&stream, part, func(f bundle.File) (io.Reader, error) {
			return strings.NewReader(content[f.Path]), nil
		}))
	}
	require.Equal(t, "sha256:60240ecbb2b76da8cc223da112cfad2a21b30240f67a047e709171427116a390", index.Blob().Digest)
	require.Equal(t, "sha256:df331815dbf00a03cd306f96bb3ef2096ddc9afcc6a96b634de84611d9937ed4", oci.BlobOf(stream.Bytes()).Digest)
	var names []string
	for entries := tar.NewReader(&stream); ; {
		h, err := entries.Next()
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		names = append(names, h.Name)
	}
	require.Equal(t, []string{"out/", "www/", "app.R", "www/größe.css", strings.Repeat("x", 150), "latest"}, names)

	large, err := bundle.NewIndex([]bundle.File{sized("a", 3<<20), sized("b", 3<<20), sized("c", 1), sized("d", 4<<20),
		sized("e", 9<<20), sized("i", 1)})
	require.NoError(t, err)
	var layout []string
	for _, part := range large.Parts() {
		layout = append(layout, "")
		for _, f := range part {
			layout[len(layout)-1] += f.Path
		}
	}
	require.Equal(t, "e d bi a c", strings.Join(layout, " "))
}

func TestIndex_BoundsTheWorkForLinks(t *testing.T) {
	// Resolving this target would take days.
	_, err := bundle.NewIndex([]bundle.File{regular("app.R", "x"), {Path: "a", Link: "b"},
		{Path: "b", Link: strings.Repeat("x/", 4<<20)}})
	require.ErrorContains(t, err, "points outside")

	// Each target is short, but together they are not.
	files := []bundle.File{regular("app.R", "x")}
	for i := range 30 {
		files = append(files, bundle.File{Path: fmt.Sprint(i), Link: fmt.Sprint(i+1, strings.Repeat("/x", 200))})
	}
	_, err = bundle.NewIndex(files)
	require.ErrorContains(t, err, "points outside")

	deepest := strings.Repeat("a/", bundle.MaxPath/2-1) + "a"
	index, err := bundle.NewIndex([]bundle.File{regular(deepest, "x"), {Path: "l", Link: deepest}})
	require.NoError(t, err)
	_, ok := index.FindContent("l")
	require.True(t, ok)
}

func TestIndexOfParts_IsTheOriginal(t *testing.T) {
	digest := regular("", "x").Digest
	index, err := bundle.NewIndex([]bundle.File{
		{Path: "bin/run", Size: 1, Digest: digest, Executable: true},
		{Path: "bin.txt", Size: 1, Digest: digest},
		{Path: "link", Link: "bin/run"},
	})
	require.NoError(t, err)
	var parts bytes.Buffer
	for _, part := range index.Parts() {
		require.NoError(t, bundle.WritePart(&parts, part, func(bundle.File) (io.Reader, error) {
			return strings.NewReader("x"), nil
		}))
	}
	derived, err := bundle.IndexOfParts(&parts)
	require.NoError(t, err)
	require.Equal(t, index, derived)
}
