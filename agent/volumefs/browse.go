package volumefs

import (
	"errors"
	"io"
	"os"
	"strconv"

	"golang.org/x/sys/unix"

	"kiosc/cluster/transfer"
)

// fdPath refers to an open file, even if an app has renamed or replaced it since.
func fdPath(fd int) string { return "/proc/self/fd/" + strconv.Itoa(fd) }

// pin returns a descriptor that refers to the file without opening it, and updates n.stat to that file.
func (n *node) pin() (int, error) {
	fd, err := n.open(unix.O_PATH)
	if err != nil {
		return -1, err
	}
	if err := unix.Fstat(fd, &n.stat); err != nil {
		unix.Close(fd)
		return -1, err
	}
	return fd, nil
}

func (n *node) info() transfer.FileInfo {
	info := transfer.FileInfo{Name: []byte(n.name), Type: transfer.FileSpecial, Modified: n.stat.Mtim.Sec}
	switch n.kind() {
	case unix.S_IFREG:
		info.Type, info.Size = transfer.FileRegular, n.stat.Size
	case unix.S_IFDIR:
		info.Type = transfer.FileFolder
	case unix.S_IFLNK:
		info.Type = transfer.FileLink
	}
	return info
}

// locate is resolve for a path below a directory, or the directory itself. The caller closes the result's dir.
func locate(dir string, path []byte) (node, error) {
	root, err := openRoot(dir)
	if err != nil || len(path) == 0 {
		return root, err
	}
	defer unix.Close(root.dir)
	n, err := resolve(root.dir, string(path))
	return n, asProblem(err)
}

// asProblem translates the errors of resolving a path.
func asProblem(err error) error {
	switch err {
	case unix.ENOENT:
		return transfer.FileNotFound
	case unix.ENOTDIR, unix.ELOOP:
		return transfer.FileNotInFolder
	}
	return err
}

// respond sends a problem as a response, and returns any other error without its path.
func respond(w io.Writer, err error) error {
	if problem, refused := errors.AsType[transfer.FileProblem](err); refused {
		return (&transfer.FileResponse{Problem: problem}).Send(w)
	}
	return withoutPath(err)
}

func withoutPath(err error) error {
	if located, ok := errors.AsType[*pathError](err); ok {
		return located.cause
	}
	return err
}

// Read does the work of transfer.ReadFiles on a directory.
func Read(w io.Writer, dir string, query transfer.FileQuery, content bool, progress *Progress) error {
	n, err := locate(dir, query.Path)
	if err != nil {
		return respond(w, err)
	}
	defer unix.Close(n.dir)
	fd, err := n.pin()
	if err != nil {
		return respond(w, asProblem(err))
	}
	defer unix.Close(fd)
	response := transfer.FileResponse{File: n.info()}
	if n.kind() == unix.S_IFDIR && query.Limit > 0 {
		if response.Entries, response.Total, err = listPage(fd, query); err != nil {
			return err
		}
	}
	if err := response.Send(w); err != nil || !content {
		return err
	}
	switch n.kind() {
	case unix.S_IFDIR:
		_, err = Export(w, fdPath(fd), progress)
	case unix.S_IFREG:
		err = sendFile(w, fd, n.stat.Size)
	}
	return withoutPath(err)
}

// listPage reads the metadata of only one page, and skips entries that have vanished.
func listPage(dir int, query transfer.FileQuery) (page []transfer.FileInfo, total int, err error) {
	fd, names, err := (&node{dir: dir, name: "."}).list()
	if err != nil {
		return nil, 0, err
	}
	defer unix.Close(fd)
	rest := names[min(max(0, query.Offset), len(names)):]
	for _, name := range rest[:min(query.Limit, transfer.MaxFileEntries, len(rest))] {
		n := node{dir: fd, name: name}
		if err := n.refresh(); err == nil {
			page = append(page, n.info())
		} else if !vanished(err) {
			return nil, 0, err
		}
	}
	return page, len(names), nil
}

// sendFile writes the first size bytes of a pinned regular file.
func sendFile(w io.Writer, pinned int, size int64) error {
	fd, err := unix.Open(fdPath(pinned), unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	f := os.NewFile(uintptr(fd), "the file")
	defer f.Close()
	sent, err := io.CopyBuffer(w, io.LimitReader(f, size), make([]byte, readSize))
	if err == nil && sent < size {
		return errChanged
	}
	return err
}
