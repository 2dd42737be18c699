package volumefs_test

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// tree is a directory that tests write to.
type tree struct {
	*testing.T
	dir string
}

func newTree(t *testing.T) tree { return tree{t, t.TempDir()} }

// newDisk returns a tree with a file system of its own.
func newDisk(t *testing.T, options string) tree {
	needRoot(t)
	d := newTree(t)
	d.must(unix.Mount("tmpfs", d.dir, "tmpfs", 0, options))
	t.Cleanup(func() { d.must(unix.Unmount(d.dir, unix.MNT_DETACH)) })
	return d
}

// newExt4 returns a tree whose dirty pages no other test flushes.
func newExt4(t *testing.T) tree {
	d, image := newTree(t), filepath.Join(t.TempDir(), "image")
	if err := errors.Join(exec.Command("mkfs.ext4", "-q", "-I", "256", image, "8M").Run(),
		exec.Command("mount", "-o", "loop", image, d.dir).Run()); err != nil {
		t.Log("using the temporary directory instead of a loop device:", err)
		return d
	}
	t.Cleanup(func() { d.must(unix.Unmount(d.dir, unix.MNT_DETACH)) })
	return d
}

func needRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("owners and mounts need root")
	}
}

func (d tree) must(err error) {
	d.Helper()
	require.NoError(d, err)
}

func (d tree) path(name string) string { return filepath.Join(d.dir, name) }

func (d tree) write(name, content string) {
	d.Helper()
	d.must(os.MkdirAll(filepath.Dir(d.path(name)), 0o755))
	d.must(os.WriteFile(d.path(name), []byte(content), 0o644))
}

func (d tree) writeAt(name, content string, offset int64) {
	d.Helper()
	f, err := os.OpenFile(d.path(name), os.O_WRONLY|os.O_CREATE, 0o644)
	d.must(err)
	defer f.Close()
	_, err = f.WriteAt([]byte(content), offset)
	d.must(err)
}

func (d tree) stat(name string) (s unix.Stat_t) {
	d.Helper()
	d.must(unix.Lstat(d.path(name), &s))
	return s
}

func random(size int) string {
	b := make([]byte, size)
	rand.Read(b)
	return string(b)
}

// acl grants a user read access, in the kernel's encoding.
func acl(user uint32) []byte {
	encoded := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][2]uint32{{7<<16 | 0x01, 0}, {4<<16 | 0x02, user}, {0x04, 0}, {4<<16 | 0x10, 0}, {0x20, 0}} {
		encoded = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(encoded, e[0]), e[1])
	}
	return encoded
}

// fillAwkward creates every kind of file and metadata that both copies and exports preserve.
func (d tree) fillAwkward() {
	needRoot(d.T)
	for _, name := range []string{"plain", "a/b/c", "a.b", "not utf-8 \xff\xfe", "new\nline", "-", `back\slash`,
		strings.Repeat("n", 255), "shared/inherits-nothing", "setuid", "capable"} {
		d.write(name, name)
	}
	d.write("empty", "")
	d.write("large", random(700_001))
	d.writeAt("sparse", "start", 0)
	d.writeAt("sparse", random(5000), 9<<20+100)
	d.must(os.Truncate(d.path("sparse"), 16<<20+1))
	d.write("only a hole", "")
	d.must(os.Truncate(d.path("only a hole"), 1<<20))
	d.must(os.Mkdir(d.path("locked"), 0))
	d.must(os.Symlink("/etc/passwd", d.path("absolute")))
	d.must(os.Symlink("../..\xff", d.path("a/dangling")))
	d.must(unix.Mkfifo(d.path("fifo"), 0o620))
	for link, first := range map[string]string{"a/link": "large", "z": "large", "f2": "fifo", "s2": "absolute"} {
		d.must(os.Link(d.path(first), d.path(link)))
	}
	for i, name := range []string{".", "a", "setuid", "capable", "absolute", "fifo"} {
		d.must(os.Lchown(d.path(name), 1000+i, 3_000_000+i))
	}
	for name, mode := range map[string]uint32{".": 0o2770, "setuid": 0o6755, "a": 0o1777, "plain": 0} {
		d.must(unix.Chmod(d.path(name), mode))
	}
	d.must(unix.Setxattr(d.dir, "user.top", []byte("\x00\xff"), 0))
	d.must(unix.Setxattr(d.path("plain"), "user.a=%3D", nil, 0))
	d.must(unix.Setxattr(d.path("a.b"), "system.posix_acl_access", acl(7), 0))
	d.must(unix.Setxattr(d.path("shared"), "system.posix_acl_default", acl(8), 0))
	bindService := [20]byte{1, 0, 0, 2, 0, 4}
	d.must(unix.Setxattr(d.path("capable"), "security.capability", bindService[:], 0))
	for i, name := range []string{".", "a", "plain", "absolute", "fifo"} {
		at := unix.Timespec{Sec: int64(i-1) * 1e9, Nsec: 123456789}
		d.must(unix.UtimesNanoAt(unix.AT_FDCWD, d.path(name), []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
	}
}

// fillDeep creates a path that is longer than PATH_MAX, with a hard link to its file.
func (d tree) fillDeep() {
	root, err := os.OpenRoot(d.dir)
	d.must(err)
	defer root.Close()
	deep := strings.Repeat("deep-directory-name/", 220)
	d.must(root.MkdirAll(deep, 0o750))
	d.must(root.WriteFile(deep+"file", []byte("deep"), 0o600))
	d.must(root.Link(deep+"file", "link-to-deep"))
}

// describe lists everything that must be preserved, independently of the package.
func (d tree) describe() (lines []string) {
	d.Helper()
	firstLinks := make(map[uint64]int)
	var visit func(path, name string, depth int)
	visit = func(path, name string, depth int) {
		info, err := os.Lstat(path)
		d.must(err)
		s := info.Sys().(*syscall.Stat_t)
		if firstLinks[s.Ino] == 0 {
			firstLinks[s.Ino] = len(lines) + 1
		}
		target, _ := os.Readlink(path)
		line := fmt.Sprintf("%d %q %o %d:%d %v #%d %q", depth, name, s.Mode, s.Uid, s.Gid, s.Mtim,
			firstLinks[s.Ino], target)
		buffer := make([]byte, 1024)
		size, _ := unix.Llistxattr(path, buffer)
		for _, attribute := range slices.Sorted(strings.SplitSeq(string(buffer[:max(0, size)]), "\x00")) {
			if size, err := unix.Lgetxattr(path, attribute, buffer); err == nil && attribute != "security.selinux" {
				line += fmt.Sprintf(" %s=%q", attribute, buffer[:size])
			}
		}
		if lines = append(lines, line); !info.IsDir() && !info.Mode().IsRegular() {
			return
		}
		f, err := os.Open(path)
		d.must(err)
		defer f.Close()
		if !info.IsDir() {
			sum := sha256.New()
			_, err := io.Copy(sum, f)
			d.must(err)
			lines = append(lines, fmt.Sprintf("%d %x", s.Size, sum.Sum(nil)))
			return
		}
		names, err := f.Readdirnames(0)
		d.must(err)
		slices.Sort(names)
		for _, name := range names {
			visit(fmt.Sprintf("/proc/self/fd/%d/%s", f.Fd(), name), name, depth+1)
		}
	}
	visit(d.dir, ".", 0)
	return lines
}

func (d tree) requireEqual(want tree) {
	d.Helper()
	require.Equal(d, want.describe(), d.describe())
}

func (d tree) requireSparse() {
	d.Helper()
	require.Less(d, d.stat("sparse").Blocks*512, int64(64<<10))
}
