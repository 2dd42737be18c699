package sizes

import (
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

const (
	// minFileSize is charged for empty files too, so that a size limit also limits inodes.
	minFileSize = 4 << 10
	// maxDepth bounds the open directories of a walk, and maxLinked its memory. Further hard links count repeatedly.
	maxDepth  = 10_000
	maxLinked = 1 << 20
)

// walk sums up the allocated blocks below a directory, while apps may be changing it.
type walk struct {
	ctx    context.Context
	device uint64
	linked map[uint64]struct{}
	bytes  int64
}

func allocated(ctx context.Context, dir string) (int64, error) {
	root, err := os.Open(dir)
	if err != nil {
		return 0, err
	}
	defer root.Close()
	var stat unix.Stat_t
	if err := unix.Fstat(int(root.Fd()), &stat); err != nil {
		return 0, err
	}
	w := walk{ctx: ctx, device: stat.Dev, linked: make(map[uint64]struct{})}
	err = w.dir(root, 0)
	return w.bytes, err
}

// dir uses file descriptors, so neither long paths nor a directory that turns into a link can mislead it.
func (w *walk) dir(dir *os.File, depth int) error {
	for w.ctx.Err() == nil {
		names, err := dir.Readdirnames(256)
		for _, name := range names {
			if err := w.entry(int(dir.Fd()), name, depth); err != nil && !changed(err) {
				return err
			}
		}
		if errors.Is(err, io.EOF) || changed(err) {
			return nil
		} else if err != nil {
			return err
		}
	}
	return w.ctx.Err()
}

func (w *walk) entry(parent int, name string, depth int) error {
	var stat unix.Stat_t
	if err := unix.Fstatat(parent, name, &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil || stat.Dev != w.device {
		return err
	}
	isDir := stat.Mode&unix.S_IFMT == unix.S_IFDIR
	if !isDir && stat.Nlink > 1 {
		if _, counted := w.linked[stat.Ino]; counted {
			return nil
		}
		if len(w.linked) < maxLinked {
			w.linked[stat.Ino] = struct{}{}
		}
	}
	w.bytes += max(stat.Blocks*512, minFileSize)
	if !isDir || depth >= maxDepth {
		return nil
	}
	fd, err := unix.Openat(parent, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return err
	}
	child := os.NewFile(uintptr(fd), name)
	defer child.Close()
	return w.dir(child, depth+1)
}

// changed reports whether an entry was removed or replaced during the walk.
func changed(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP)
}
