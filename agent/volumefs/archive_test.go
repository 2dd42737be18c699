package volumefs_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/agent/volumefs"
	"kiosc/cluster/transfer"
)

func (d tree) export() []byte {
	d.Helper()
	var archive bytes.Buffer
	_, err := volumefs.Export(&archive, d.dir, new(volumefs.Progress))
	d.must(err)
	return archive.Bytes()
}

func (d tree) load(archive []byte, options volumefs.ImportOptions) error {
	_, err := volumefs.Import(d.dir, bytes.NewReader(archive), options, new(volumefs.Progress))
	return err
}

// pack returns an archive whose regular files contain zeros.
func pack(t *testing.T, headers ...tar.Header) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	for _, h := range headers {
		require.NoError(t, w.WriteHeader(&h))
		_, err := w.Write(make([]byte, h.Size))
		require.NoError(t, err)
	}
	require.NoError(t, w.Close())
	return archive.Bytes()
}

func compress(data []byte) []byte {
	var compressed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&compressed, gzip.BestSpeed)
	w.Write(data)
	w.Close()
	return compressed.Bytes()
}

func TestExport_IsRestoredByImport(t *testing.T) {
	t.Parallel()
	source := newTree(t)
	source.fillAwkward()
	source.fillDeep()
	archive := source.export()
	require.Less(t, len(archive), 4<<20, "holes are not stored")
	for _, file := range [][]byte{archive, compress(archive), append(compress(archive), make([]byte, 999)...)} {
		target := newTree(t)
		target.write("left by an earlier attempt", "")
		target.must(target.load(file, volumefs.ImportOptions{MaxBytes: 1 << 20, Existing: t.TempDir()}))
		target.requireEqual(source)
		target.requireSparse()
	}
}

func TestArchives_WorkWithGNUTar(t *testing.T) {
	t.Parallel()
	source, extracted := newTree(t), newTree(t)
	source.fillAwkward()
	source.must(unix.Removexattr(source.path("shared"), "system.posix_acl_default")) // tar lets files inherit it
	untar := exec.Command("tar", "-xp", "--xattrs", "--xattrs-include=*", "-C", extracted.dir)
	untar.Stdin = bytes.NewReader(source.export())
	out, err := untar.CombinedOutput()
	require.NoError(t, err, "%s", out)
	extracted.requireEqual(source)
	extracted.requireSparse()

	for _, format := range []string{"gnu", "posix"} {
		archive, err := exec.Command("tar", "-cS", "--format", format, "-C", source.dir, ".").Output()
		require.NoError(t, err)
		target := newTree(t)
		target.must(target.load(archive, volumefs.ImportOptions{}))
		target.requireSparse()
		for _, name := range []string{"sparse", "z", "not utf-8 \xff\xfe"} {
			require.NoError(t, exec.Command("cmp", source.path(name), target.path(name)).Run(), name)
		}
	}
}

func TestImport_KeepsAndReportsOddNames(t *testing.T) {
	t.Parallel()
	names, target := []string{"Größe", "Gro\u0308ße", "Gr\x94\xe1e", `data\a.csv`, "sub/._a.csv"}, newTree(t)
	var headers []tar.Header
	for _, name := range names {
		headers = append(headers, tar.Header{Name: "./" + name, Format: tar.FormatGNU})
	}
	odd := func(archive []byte) transfer.OddNames {
		result, err := volumefs.Import(target.dir, bytes.NewReader(archive), volumefs.ImportOptions{},
			new(volumefs.Progress))
		require.NoError(t, err)
		for _, name := range names {
			require.FileExists(t, target.path(name))
		}
		return result.Odd
	}
	require.Equal(t, transfer.OddNames{Decomposed: names[1], NotUTF8: `Gr\x94\xe1e`, Backslash: names[3],
		AppleDouble: names[4]}, odd(pack(t, headers...)))
	require.Zero(t, odd(target.export()))
}

func TestImport_StaysInTheVolume(t *testing.T) {
	t.Parallel()
	parent := newTree(t)
	parent.write("outside/secret", "secret")
	parent.must(os.Mkdir(parent.path("volume"), 0o755))
	outside, volume := tree{t, parent.path("outside")}, tree{t, parent.path("volume")}
	before := outside.describe()
	type list = []tar.Header
	symlink := func(to string) tar.Header { return tar.Header{Typeflag: tar.TypeSymlink, Name: "s", Linkname: to} }
	link := func(to string) tar.Header { return tar.Header{Typeflag: tar.TypeLink, Name: "h", Linkname: to} }
	for name, c := range map[string]struct {
		headers list
		want    string
	}{
		"absolute":                {list{{Name: outside.path("new")}}, "outside the volume"},
		"parent":                  {list{{Name: "a/../../outside/new"}}, "outside the volume"},
		"parent directory":        {list{{Name: "../", Typeflag: tar.TypeDir}}, "outside the volume"},
		"top as symlink":          {list{{Name: ".", Typeflag: tar.TypeSymlink, Linkname: "x"}}, "outside the volume"},
		"file through symlink":    {list{symlink("../outside"), {Name: "s/new"}}, "symbolic link"},
		"directory over symlink":  {list{symlink(outside.dir), {Name: "s/", Typeflag: tar.TypeDir}}, "symbolic link"},
		"symlink over directory":  {list{{Name: "s/a"}, symlink(outside.dir), {Name: "s/new"}}, "is a directory"},
		"hard link to parent":     {list{link("../outside/secret")}, "outside the volume"},
		"absolute hard link":      {list{link(outside.path("secret"))}, "outside the volume"},
		"hard link via symlink":   {list{symlink(outside.dir), link("s/secret")}, "earlier file"},
		"hard link to nothing":    {list{link("")}, "earlier file"},
		"character device":        {list{{Name: "null", Typeflag: tar.TypeChar, Devmajor: 1, Devminor: 3}}, "devices"},
		"block device":            {list{{Name: "disk", Typeflag: tar.TypeBlock}}, "devices"},
		"file over symlink":       {list{symlink(outside.path("secret")), {Name: "s", Size: 1}}, ""},
		"file over link to link":  {list{symlink(outside.path("secret")), link("s"), {Name: "h", Size: 1}}, ""},
		"file that links to self": {list{{Name: "h"}, link("h")}, ""},
	} {
		if err := volume.load(pack(t, c.headers...), volumefs.ImportOptions{Existing: t.TempDir()}); c.want == "" {
			require.NoError(t, err, name)
		} else {
			require.ErrorContains(t, err, c.want, name)
		}
		require.Equal(t, before, outside.describe(), name)
		require.EqualValues(t, 1, outside.stat("secret").Nlink, name)
	}
}

func TestImport_RejectsBadFiles(t *testing.T) {
	t.Parallel()
	source, target := newTree(t), newTree(t)
	source.write("a", random(600))
	source.write("b", string(make([]byte, 2048)))
	whole := source.export()
	for size := 768; size < len(whole); size += 256 {
		require.ErrorContains(t, target.load(whole[:size], volumefs.ImportOptions{}), "incomplete", size)
	}
	compressed := compress(whole)
	wrongSum, wrongHeader := bytes.Clone(compressed), bytes.Clone(whole)
	wrongSum[len(wrongSum)-6]++
	wrongHeader[3*512]++
	for _, c := range []struct {
		file []byte
		want string
	}{
		{nil, "is empty"},
		{pack(t), "is empty"},
		{compress(nil), "is empty"},
		{[]byte("a,b\n1,2\n"), "not a tar archive"},
		{[]byte(strings.Repeat("<html>", 1000)), "not a tar archive"},
		{compress([]byte("a,b\n1,2\n")), "not a tar archive"},
		{[]byte("PK\x03\x04" + random(1000)), "zip format"},
		{compressed[:5], "incomplete"},
		{compressed[:len(compressed)/2], "incomplete"},
		{compressed[:len(compressed)-2], "incomplete"},
		{wrongSum, "damaged"},
		{wrongHeader, "damaged"},
		{slices.Concat(whole, whole), "continues after the end"},
	} {
		require.ErrorContains(t, target.load(c.file, volumefs.ImportOptions{}), c.want)
	}
}

func TestImport_StopsBombs(t *testing.T) {
	t.Parallel()
	target := newDisk(t, "size=50m")
	limit := volumefs.ImportOptions{MaxBytes: 1 << 20}
	target.must(target.load(pack(t, tar.Header{Name: "a", Size: 1 << 20}), limit))
	bomb := compress(pack(t, tar.Header{Name: "a", Size: 1 << 20}, tar.Header{Name: "b", Size: 1}))
	require.ErrorContains(t, target.load(bomb, limit), "larger than the limit of 1")

	var implied []tar.Header
	for i := range 101 {
		implied = append(implied, tar.Header{Name: fmt.Sprint(i, strings.Repeat("/d", 100))})
	}
	require.ErrorContains(t, target.load(pack(t, implied...), limit), "more than 10000 files")

	source := newDisk(t, "size=60m")
	source.writeAt("holes", "x", 1<<50)
	require.ErrorContains(t, target.load(source.export(), volumefs.ImportOptions{}), "larger than the limit")

	source.write("holes", strings.Repeat("x", 49<<20))
	require.ErrorIs(t, target.load(source.export(), volumefs.ImportOptions{}), volumefs.ErrDiskFull)
}

func TestImport_AdaptsForeignOwners(t *testing.T) {
	t.Parallel()
	needRoot(t)
	laptop := pack(t,
		tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": "of git archive"}},
		tar.Header{Name: "./", Typeflag: tar.TypeDir, Mode: 0o700, Uid: 501, Gid: 20},
		tar.Header{Name: "implied/notes", Mode: 0o600, Uid: 501, Gid: 20},
		tar.Header{Name: "run", Mode: 0o4755},
		tar.Header{Name: "dir/", Typeflag: tar.TypeDir, Mode: 0o555, Uid: 501, Gid: 20})
	for _, c := range []struct {
		uid, gid int
		mode     uint32 // 0 for a new volume
		want     string
	}{
		{1000, 100, 0o2775, "1000:100 2775 2755 600 755 2755"},
		{0, 0, 0o755, "0:0 755 755 600 755 755"},
		{0, 100, 0o770, "0:100 770 775 660 775 775"},
		{0, 0, 0, "0:0 777 777 666 777 777"},
	} {
		target, options := newTree(t), volumefs.ImportOptions{}
		if c.mode != 0 {
			options.Existing = t.TempDir()
			target.must(os.Chown(options.Existing, c.uid, c.gid))
			target.must(unix.Chmod(options.Existing, c.mode))
		}
		target.must(target.load(laptop, options))
		got := fmt.Sprint(c.uid, ":", c.gid)
		for _, name := range []string{".", "implied", "implied/notes", "run", "dir"} {
			s := target.stat(name)
			require.Equal(t, [2]int{c.uid, c.gid}, [2]int{int(s.Uid), int(s.Gid)}, name)
			got += fmt.Sprintf(" %o", s.Mode&0o7777)
		}
		require.Equal(t, c.want, got)
	}
}
