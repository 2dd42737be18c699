package volumefs

import (
	"archive/tar"
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// SealedTime is the modification time of sealed files. Unlike 0, ZIP files can store it.
var SealedTime = time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)

// pycHeader is the size of the header of a compiled Python module; see PEP 552.
const pycHeader = 16

type sealer struct {
	out    *tar.Writer
	top    string
	walker walker
	buffer []byte
}

// Seal makes the metadata of a tree depend only on its content, and writes it to the disk and as a tar archive whose
// paths start with top. Root owns all files, everyone can read them, and special files are removed. Nothing else may
// write to the directory.
func Seal(w io.Writer, dir, top string) error {
	root, err := openRoot(dir)
	if err != nil {
		return err
	}
	defer unix.Close(root.dir)
	disk := space{root: root.dir}
	disk.syncEarly()
	buffered := bufio.NewWriterSize(w, readSize)
	s := sealer{out: tar.NewWriter(buffered), top: top, buffer: make([]byte, readSize)}
	s.walker = walker{progress: new(Progress), visit: s.visit}
	if err := s.walker.run(root.dir); err != nil {
		_ = disk.wait()
		return err
	}
	return errors.Join(s.out.Close(), buffered.Flush(), disk.sync())
}

func (s *sealer) visit(n *node, earlier string) (err error) {
	if n.kind() == unix.S_IFIFO || n.kind() == unix.S_IFSOCK {
		return errors.Join(n.remove(s.walker.progress), retime(n.dir))
	}
	h := &tar.Header{Format: tar.FormatPAX, Typeflag: tarTypes[n.kind()], Name: s.top + string(s.walker.path[1:]),
		Mode: 0o644, ModTime: SealedTime}
	switch {
	case n.kind() == unix.S_IFLNK:
		h.Mode = 0o777
		h.Linkname, err = n.readLink()
	case n.kind() == unix.S_IFDIR || n.stat.Mode&0o111 != 0:
		h.Mode = 0o755
	}
	if err == nil && n.kind() == unix.S_IFREG && strings.HasSuffix(n.name, ".pyc") {
		err = n.retimeBytecode()
	}
	if at := (timestamp{Sec: SealedTime.Unix()}); err == nil {
		err = n.apply(&entry{Mode: n.kind() | uint32(h.Mode), Mtime: at, Atime: at})
	}
	switch {
	case err != nil:
		return err
	case n.kind() != unix.S_IFREG:
	case earlier != "":
		h.Typeflag, h.Linkname = tar.TypeLink, s.top+"/"+earlier
	default:
		return s.writeFile(n, h)
	}
	return interrupted(s.out.WriteHeader(h))
}

// retime restores the time of a directory whose content has changed.
func retime(dir int) error {
	at := unix.NsecToTimespec(SealedTime.UnixNano())
	return unix.UtimesNanoAt(dir, ".", []unix.Timespec{at, at}, 0)
}

func (s *sealer) writeFile(n *node, h *tar.Header) error {
	fd, err := n.openRegular()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	h.Size = n.stat.Size
	err = interrupted(s.out.WriteHeader(h))
	for offset := int64(0); offset < h.Size && err == nil; offset += readSize {
		chunk := s.buffer[:min(readSize, h.Size-offset)]
		if err = readAt(fd, chunk, offset); err == nil {
			_, err = s.out.Write(chunk)
			err = interrupted(err)
		}
	}
	return err
}

// retimeBytecode keeps a compiled Python module valid, which records the modification time of its source. Otherwise,
// each process would compile it again.
func (n *node) retimeBytecode() error {
	fd, err := n.open(unix.O_RDWR)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	var header [pycHeader]byte
	if err := readAt(fd, header[:], 0); err != nil || n.stat.Size < pycHeader ||
		string(header[2:8]) != "\r\n\x00\x00\x00\x00" { // the end of the magic number, and no flags
		return err
	}
	return errors.Join(writeAt(fd, binary.LittleEndian.AppendUint32(nil, uint32(SealedTime.Unix())), 8), n.refresh())
}

// DiskUsage returns the space that a tree takes, which can change meanwhile. An empty file counts as a tar block.
func DiskUsage(dir string) (bytes int64, err error) {
	root, err := openRoot(dir)
	if err != nil {
		return 0, err
	}
	defer unix.Close(root.dir)
	w := walker{live: true, progress: new(Progress), visit: func(n *node, earlier string) error {
		if earlier == "" {
			bytes += max(tarBlock, n.stat.Blocks*512)
		}
		return nil
	}}
	err = w.run(root.dir)
	return bytes, err
}
