package volumefs

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
)

// entry is the name and metadata of a file of any type.
type entry struct {
	_            struct{} `cbor:",toarray"`
	Name         string   // one component; "." for the top directory
	Mode         uint32   // with the type; 0 for a further link to an earlier entry
	UID, GID     uint32
	Mtime, Atime timestamp
	Size         int64  // of a regular file
	Target       string // of a symbolic link, or the earlier entry's path
	Xattrs       []xattr
}

type timestamp struct {
	_         struct{} `cbor:",toarray"`
	Sec, Nsec int64
}

type xattr struct {
	_           struct{} `cbor:",toarray"`
	Name, Value string
}

const hardLink = 0

func (e *entry) kind() uint32 { return e.Mode & unix.S_IFMT }

func timestampOf(t unix.Timespec) timestamp { return timestamp{Sec: t.Sec, Nsec: t.Nsec} }

// node is a name in an open directory.
type node struct {
	dir  int
	name string
	stat unix.Stat_t
}

func (n *node) kind() uint32 { return n.stat.Mode & unix.S_IFMT }

func (n *node) refresh() error { return unix.Fstatat(n.dir, n.name, &n.stat, unix.AT_SYMLINK_NOFOLLOW) }

// open never blocks, even if the file has become a FIFO.
func (n *node) open(flags int) (int, error) {
	return unix.Openat(n.dir, n.name, flags|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0o600)
}

// procPath is for the xattr calls, which have no variants that take a directory before Linux 6.13.
func (n *node) procPath() string { return fdPath(n.dir) + "/" + n.name }

// describe returns the entry for n.stat.
func (n *node) describe() (e entry, err error) {
	e = entry{
		Name:  n.name,
		Mode:  n.stat.Mode,
		UID:   n.stat.Uid,
		GID:   n.stat.Gid,
		Mtime: timestampOf(n.stat.Mtim),
		Atime: timestampOf(n.stat.Atim),
	}
	switch n.kind() {
	case unix.S_IFREG:
		e.Size = n.stat.Size
	case unix.S_IFLNK:
		e.Target, err = n.readLink()
		return e, err
	}
	e.Xattrs, err = n.xattrs()
	return e, err
}

func (n *node) readLink() (string, error) {
	target := make([]byte, unix.PathMax)
	size, err := unix.Readlinkat(n.dir, n.name, target)
	if errors.Is(err, unix.EINVAL) {
		err = errChanged
	}
	return string(target[:max(0, size)]), err
}

// portable excludes attributes that belong to the host, such as SELinux labels.
func portable(attribute string) bool {
	return strings.HasPrefix(attribute, "user.") || attribute == "security.capability" ||
		attribute == "system.posix_acl_access" || attribute == "system.posix_acl_default"
}

// maxXattr is the kernel's limit for a value and for the list of names.
const maxXattr = 64 << 10

// xattrs returns the portable attributes, sorted by name.
func (n *node) xattrs() (list []xattr, err error) {
	path := n.procPath()
	size, err := unix.Llistxattr(path, nil)
	if errors.Is(err, unix.ENOTSUP) || err == nil && size == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	buffer := make([]byte, maxXattr)
	if size, err = unix.Llistxattr(path, buffer); err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(strings.SplitSeq(string(buffer[:size]), "\x00")) {
		if !portable(name) {
			continue
		}
		switch size, err := unix.Lgetxattr(path, name, buffer); {
		case err == nil:
			list = append(list, xattr{Name: name, Value: string(buffer[:size])})
		case !errors.Is(err, unix.ENODATA):
			return nil, err
		}
	}
	return list, nil
}

// apply gives a file of the entry's type its metadata, and refreshes n.stat, which must be current. The order matters:
// chown clears setuid bits and capabilities, and an ACL changes the mode.
func (n *node) apply(e *entry) error {
	changed := n.stat.Uid != e.UID || n.stat.Gid != e.GID
	if changed {
		if err := unix.Fchownat(n.dir, n.name, int(e.UID), int(e.GID), unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return fmt.Errorf("setting the owner: %w", err)
		}
	}
	if n.kind() != unix.S_IFLNK {
		replaced, err := n.setXattrs(e.Xattrs)
		if err != nil {
			return fmt.Errorf("setting extended attributes: %w", err)
		}
		if changed = changed || replaced || n.stat.Mode != e.Mode; changed {
			if err := n.chmod(e.Mode & 0o7777); err != nil {
				return fmt.Errorf("setting the mode: %w", err)
			}
		}
	}
	if !changed && timestampOf(n.stat.Mtim) == e.Mtime {
		return nil
	}
	times := []unix.Timespec{{Sec: e.Atime.Sec, Nsec: e.Atime.Nsec}, {Sec: e.Mtime.Sec, Nsec: e.Mtime.Nsec}}
	if err := unix.UtimesNanoAt(n.dir, n.name, times, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return fmt.Errorf("setting the times: %w", err)
	}
	return n.refresh()
}

// chmod never follows a symbolic link, for which fchmodat has no flag before Linux 6.6.
func (n *node) chmod(mode uint32) error {
	fd, err := n.open(unix.O_PATH)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return unix.Chmod(fdPath(fd), mode)
}

func (n *node) setXattrs(want []xattr) (changed bool, err error) {
	have, err := n.xattrs()
	if err != nil || slices.Equal(have, want) {
		return false, err
	}
	for _, a := range have {
		if err := unix.Lremovexattr(n.procPath(), a.Name); err != nil {
			return false, err
		}
	}
	for _, a := range want {
		if !portable(a.Name) {
			return false, errInvalid
		}
		if err := unix.Lsetxattr(n.procPath(), a.Name, []byte(a.Value), 0); err != nil {
			return false, err
		}
	}
	return true, nil
}

// create creates a directory, symbolic link, FIFO or socket, and refreshes n.stat.
func (n *node) create(e *entry) (err error) {
	switch e.kind() {
	case unix.S_IFDIR:
		err = unix.Mkdirat(n.dir, n.name, 0o700)
	case unix.S_IFLNK:
		err = unix.Symlinkat(e.Target, n.dir, n.name)
	case unix.S_IFIFO, unix.S_IFSOCK:
		err = unix.Mknodat(n.dir, n.name, e.kind()|0o600, 0)
	default:
		err = errInvalid
	}
	if err != nil {
		return err
	}
	return n.refresh()
}

// validName reports whether a name refers to a child of a directory.
func validName(name string) bool {
	return name != "" && name != "." && name != ".." && !strings.ContainsAny(name, "/\x00")
}

// pathError is a failure at a path in the volume.
type pathError struct {
	text  msg.Text
	cause error
}

func (e *pathError) Error() string  { return e.text.String() }
func (e *pathError) Text() msg.Text { return e.text }
func (e *pathError) Unwrap() error  { return e.cause }

// at adds a path to an error, unless that has one already or does not concern the file.
func at(path []byte, err error) error {
	var located *pathError
	switch {
	case err == nil, errors.As(err, &located), errors.Is(err, errInterrupted), errors.Is(err, ErrDiskFull):
		return err
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT):
		return ErrDiskFull
	}
	const shown = 200
	if len(path) > shown {
		path = slices.Concat([]byte("..."), path[len(path)-shown:])
	}
	name := strconv.Quote(string(bytes.TrimPrefix(path, []byte("./"))))
	return &pathError{msg.Join(": ", msg.Verbatim(name), msg.OfError(err)), err}
}
