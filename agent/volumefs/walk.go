package volumefs

import (
	"errors"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/zeebo/xxh3"
	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
)

var errChanged = msg.Error("the file was changed during the transfer")

// Progress counts the work of an operation. Other goroutines can read it.
type Progress struct {
	// Done and Total are bytes. Total is 0 if it is unknown.
	Done, Total atomic.Int64
	// Steps also increases during work that Done omits.
	Steps atomic.Int64
}

func openRoot(dir string) (node, error) {
	fd, err := unix.Open(dir, unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return node{}, at([]byte(dir), err)
	}
	root := node{dir: fd, name: "."}
	return root, root.refresh()
}

// list opens a directory, and returns its names in order.
func (n *node) list() (fd int, names []string, err error) {
	if fd, err = n.open(unix.O_DIRECTORY); err != nil {
		return -1, nil, err
	}
	for buffer := make([]byte, 16<<10); ; {
		size, err := unix.ReadDirent(fd, buffer)
		if err != nil {
			unix.Close(fd)
			return -1, nil, err
		}
		if size == 0 {
			slices.Sort(names)
			return fd, slices.Compact(names), nil // a concurrent rename can show a name twice
		}
		_, _, names = unix.ParseDirent(buffer[:size], -1, names)
	}
}

// remove removes a file or a tree, if it exists.
func (n *node) remove(p *Progress) error {
	p.Steps.Add(1)
	err := unix.Unlinkat(n.dir, n.name, 0)
	if errors.Is(err, unix.EISDIR) {
		if err = n.empty(p); err == nil {
			err = unix.Unlinkat(n.dir, n.name, unix.AT_REMOVEDIR)
		}
	}
	if errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}

// empty removes the content of a directory.
func (n *node) empty(p *Progress) error {
	fd, names, err := n.list()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	for _, name := range names {
		if err := (&node{dir: fd, name: name}).remove(p); err != nil {
			return err
		}
	}
	return nil
}

// resolve finds a relative path below a directory. The caller closes the result's dir.
func resolve(root int, path string) (n node, err error) {
	n = node{dir: root, name: "."}
	for name := range strings.SplitSeq(path, "/") {
		fd := -1
		if err = errInvalid; validName(name) {
			fd, err = n.open(unix.O_DIRECTORY)
		}
		if n.dir != root {
			unix.Close(n.dir)
		}
		if err != nil {
			return node{}, err
		}
		n = node{dir: fd, name: name}
	}
	if err := n.refresh(); err != nil {
		unix.Close(n.dir)
		return node{}, err
	}
	return n, nil
}

type inode struct{ dev, ino uint64 }

func (n *node) inode() inode { return inode{n.stat.Dev, n.stat.Ino} }

// walker visits a tree in the order of names, each directory before its content.
type walker struct {
	// live skips files that vanish or change their type. visit must detect that before it has any effect.
	live     bool
	progress *Progress
	// visit gets the path of an earlier link to the same file, if there is one.
	visit func(n *node, earlier string) error
	// leave, if set, is called at the end of each directory.
	leave func() error

	path []byte // starts with "."
	// links is keyed by stamp, because a live tree can reuse an inode.
	links map[xxh3.Uint128]string
}

func (w *walker) run(root int) error { return w.runAt(&node{dir: root, name: "."}, ".") }

// runAt visits a file or a tree as if it had a path.
func (w *walker) runAt(n *node, path string) error {
	w.path, w.links = []byte(path), make(map[xxh3.Uint128]string)
	return at([]byte(path), w.walk(n))
}

func (w *walker) walk(n *node) error {
	w.progress.Steps.Add(1)
	if err := n.refresh(); err != nil {
		return err
	}
	switch n.kind() {
	case unix.S_IFDIR:
		return w.walkDirectory(n)
	case unix.S_IFBLK, unix.S_IFCHR:
		return nil
	}
	if n.stat.Nlink < 2 || n.kind() == unix.S_IFSOCK {
		return w.visit(n, "")
	}
	earlier := w.links[n.stamp(nil)]
	err := w.visit(n, earlier)
	if err == nil && earlier == "" {
		w.links[n.stamp(nil)] = string(w.path[len("./"):])
	}
	return err
}

func (w *walker) walkDirectory(n *node) error {
	fd, names, err := n.list()
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := w.visit(n, ""); err != nil {
		return err
	}
	parent := len(w.path)
	for _, name := range names {
		w.path = append(append(w.path[:parent], '/'), name...)
		if err := w.walk(&node{dir: fd, name: name}); err != nil && !(w.live && vanished(err)) {
			return at(w.path, err)
		}
	}
	if w.path = w.path[:parent]; w.leave == nil {
		return nil
	}
	return w.leave()
}

// vanished reports whether an app has removed or replaced a file, or holds a lease on it.
func vanished(err error) bool {
	return err == errChanged || err == unix.ENOENT || err == unix.ENOTDIR || err == unix.ELOOP || err == unix.ENXIO ||
		err == unix.EAGAIN
}

// openRegular opens a regular file for reading, and updates n.stat to what it has opened.
func (n *node) openRegular() (int, error) {
	fd, err := n.open(unix.O_RDONLY)
	if err != nil {
		return -1, err
	}
	if err = unix.Fstat(fd, &n.stat); err == nil && n.kind() != unix.S_IFREG {
		err = errChanged
	}
	if err != nil {
		unix.Close(fd)
	}
	return fd, err
}

// usage is the size of a tree.
type usage struct {
	Bytes     int64 // of regular files, including holes
	Allocated int64
}

func measure(root int, p *Progress) (u usage, err error) {
	w := walker{live: true, progress: p, visit: func(n *node, earlier string) error {
		if earlier == "" && n.kind() == unix.S_IFREG {
			u.Bytes += n.stat.Size
			u.Allocated += min(n.stat.Blocks*512, n.stat.Size+pageSize)
		}
		return nil
	}}
	err = w.run(root)
	return u, err
}
