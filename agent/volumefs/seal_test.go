package volumefs_test

import (
	"archive/tar"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/agent/volumefs"
)

func TestSeal_LeavesWhatItsArchiveHas(t *testing.T) {
	needRoot(t)
	const magic = "\xcb\r\r\n"
	seal := func(mtime string) (tree, []byte) {
		d := newTree(t)
		d.write("bin/tool", "#!/bin/sh")
		d.write("lib/hashed.pyc", magic+"\x01\x00\x00\x00hashhashcode")
		d.write("lib/timed.pyc", magic+"\x00\x00\x00\x00"+mtime+"sizecode")
		d.must(os.Chown(d.path("bin/tool"), 7, 7))
		d.must(unix.Chmod(d.path("bin/tool"), 0o4700))
		d.must(unix.Chmod(d.path("lib"), 0o777))
		d.must(os.Link(d.path("bin/tool"), d.path("same")))
		d.must(os.Symlink("/etc", d.path("link")))
		d.must(unix.Mkfifo(d.path("bin/pipe"), 0o600))
		var archive bytes.Buffer
		d.must(volumefs.Seal(&archive, d.dir, "top"))
		return d, archive.Bytes()
	}
	_, first := seal("then")
	d, second := seal("now!")
	require.Equal(t, first, second)

	var entries []string
	for archive := tar.NewReader(bytes.NewReader(second)); ; {
		h, err := archive.Next()
		if err == io.EOF {
			break
		}
		d.must(err)
		var stat unix.Stat_t
		d.must(unix.Lstat(d.dir+h.Name[len("top"):], &stat))
		require.Equal(t, []int64{h.Mode, 0, 0, h.ModTime.Unix()},
			[]int64{int64(stat.Mode & 0o7777), int64(stat.Uid), int64(stat.Gid), stat.Mtim.Sec}, h.Name)
		entries = append(entries, fmt.Sprintf("%s %o %s", h.Name, h.Mode, h.Linkname))
	}
	require.Equal(t, []string{"top 755 ", "top/bin 755 ", "top/bin/tool 755 ", "top/lib 755 ", "top/lib/hashed.pyc 644 ",
		"top/lib/timed.pyc 644 ", "top/link 777 /etc", "top/same 755 top/bin/tool"}, entries)
	require.NoFileExists(t, d.path("bin/pipe"))
	require.Contains(t, string(second), "hashhashcode")
	timed, err := os.ReadFile(d.path("lib/timed.pyc"))
	d.must(err)
	require.EqualValues(t, volumefs.SealedTime.Unix(), binary.LittleEndian.Uint32(timed[8:]))
	require.Contains(t, string(second), string(timed))
}
