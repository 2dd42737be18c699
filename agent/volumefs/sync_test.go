package volumefs_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/agent/volumefs"
	"kiosc/cluster/transfer"
)

// move runs passes from one tree to another.
type move struct {
	source, target tree
	sender         *volumefs.Sender
	receiver       *volumefs.Receiver
	progress       volumefs.Progress
	// tamper, if set, changes what the sender writes.
	tamper func([]byte) []byte
	sent   int // in the last pass
	result transfer.VolumeResult
}

func newMove(source, target tree) *move {
	m := &move{source: source, target: target}
	m.restartSender()
	m.restartReceiver()
	return m
}

func (m *move) restartSender() {
	sender, err := volumefs.NewSender(m.source.dir, &m.progress)
	m.source.must(err)
	m.source.Cleanup(func() { sender.Close() })
	m.sender = sender
}

func (m *move) restartReceiver() {
	receiver, err := volumefs.NewReceiver(m.target.dir, new(volumefs.Progress))
	m.target.must(err)
	m.target.Cleanup(func() { receiver.Close() })
	m.receiver = receiver
}

type senderConn struct {
	io.ReadWriter
	move *move
}

func (c senderConn) Write(p []byte) (int, error) {
	size := len(p)
	if c.move.sent += size; c.move.tamper != nil {
		p = c.move.tamper(bytes.Clone(p))
	}
	_, err := c.ReadWriter.Write(p)
	return size, err
}

func (m *move) try(final bool) (sendErr, receiveErr error) {
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	m.source.must(err)
	var sending sync.WaitGroup
	m.sent = 0
	sending.Go(func() {
		conn := os.NewFile(uintptr(pair[0]), "sender")
		defer conn.Close()
		m.result, sendErr = m.sender.Send(senderConn{conn, m}, final)
	})
	conn := os.NewFile(uintptr(pair[1]), "receiver")
	received, receiveErr := m.receiver.Receive(conn, final)
	conn.Close()
	if sending.Wait(); sendErr == nil && receiveErr == nil {
		require.Equal(m.source, m.result, received)
		require.Equal(m.source, final, received.Digest != "")
	}
	return sendErr, receiveErr
}

func (m *move) pass() {
	m.source.Helper()
	m.source.must(errors.Join(m.try(false)))
}

func (m *move) finish() {
	m.source.Helper()
	m.source.must(errors.Join(m.try(true)))
	m.target.requireEqual(m.source)
}

// settle waits until the sender can rely on the ctimes of all existing files.
func (d tree) settle() {
	d.Helper()
	var fs unix.Statfs_t
	d.must(unix.Statfs(d.dir, &fs))
	if fs.Type != unix.EXT4_SUPER_MAGIC && fs.Type != unix.XFS_SUPER_MAGIC && fs.Type != unix.BTRFS_SUPER_MAGIC {
		d.Skip("the temporary directory's file system has no reliable ctime")
	}
	<-time.After(volumefs.SettleTime + 50*time.Millisecond)
}

func TestSync_PreservesEverything(t *testing.T) {
	t.Parallel()
	source, target := newTree(t), newTree(t)
	source.fillAwkward()
	source.fillDeep()
	source.must(unix.Mknod(source.path("socket"), unix.S_IFSOCK|0o660, 0))
	m := newMove(source, target)
	accessed := source.stat("plain").Atim
	m.pass()
	require.Equal(t, accessed, target.stat("plain").Atim)
	m.finish()
	target.requireSparse()
	require.Equal(t, m.result.Bytes, m.progress.Done.Load())
	require.Equal(t, m.result.Bytes, m.progress.Total.Load())
}

func TestSync_SendsOnlyChanges(t *testing.T) {
	t.Parallel()
	source, target := newTree(t), newTree(t)
	for i := range 50 {
		source.write(fmt.Sprint("small/", i), random(100<<10))
	}
	source.write("log", random(2<<20+17))
	source.write("database", random(34<<20)) // more than one response of hashes
	source.settle()
	m := newMove(source, target)
	m.pass()
	require.Greater(t, m.sent, 40<<20)

	source.writeAt("log", "appended", 2<<20+17)
	source.writeAt("database", "changed", 33<<20)
	source.writeAt("database", string(make([]byte, 128<<10)), 1<<20)
	source.write("small/7", "changed")
	m.finish()
	require.Less(t, m.sent, 100<<10)

	// New processes compare large files instead of sending them.
	m = newMove(source, target)
	m.finish()
	require.Less(t, m.sent, 6<<20)
}

func TestSync_MissesNoChange(t *testing.T) {
	t.Parallel()
	// tmpfs never updates the times for a page that is already mapped.
	for name, newSource := range map[string]func(*testing.T) tree{
		"ext4":  newExt4,
		"tmpfs": func(t *testing.T) tree { return newDisk(t, "size=8m") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			source := newSource(t)
			for _, name := range []string{"mtime", "mapped", "x/file", "y/file", "linked", "unlinked", "mode"} {
				source.write(name, random(4096))
			}
			source.must(os.Link(source.path("unlinked"), source.path("unlinked2")))
			past := time.Unix(1e9, 0)
			for _, name := range []string{"mtime", "x/file", "y/file"} {
				source.must(os.Chtimes(source.path(name), past, past))
			}
			f, err := os.OpenFile(source.path("mapped"), os.O_RDWR, 0)
			source.must(err)
			defer f.Close()
			mapped, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
			source.must(err)
			mapped[0]++ // the page is dirty during the first pass
			newTree(t).settle()
			source.write("racy", "1")
			m := newMove(source, newTree(t))
			m.pass()

			source.write("racy", "2")
			mapped[0]++
			source.must(unix.Munmap(mapped))
			source.writeAt("mtime", "same size", 0)
			source.must(os.Chtimes(source.path("mtime"), past, past))
			source.must(unix.Renameat2(unix.AT_FDCWD, source.path("x"), unix.AT_FDCWD, source.path("y"),
				unix.RENAME_EXCHANGE))
			source.must(os.Link(source.path("linked"), source.path("a-new-link")))
			source.must(os.Remove(source.path("unlinked2")))
			source.write("unlinked2", random(4096))
			source.must(os.Chmod(source.path("mode"), 0o400))
			m.finish()
		})
	}
}

func TestSync_RecoversFromALostReceiver(t *testing.T) {
	t.Parallel()
	source, target := newTree(t), newTree(t)
	for _, name := range []string{"damaged", "lost", "intact"} {
		source.write(name, random(1000))
	}
	source.must(os.Link(source.path("lost"), source.path("lost2")))
	source.settle()
	m := newMove(source, target)
	m.pass()
	m.restartReceiver()
	target.write("damaged", random(1000))
	target.must(os.Remove(target.path("lost")))
	m.finish()
}

// change makes a random change among a few names, so that files often change their type. Most attempts may fail.
func (d tree) change(r *rand.Rand) {
	name := func() string {
		path := d.dir
		for range 1 + r.IntN(2) {
			path += "/" + string(rune('a'+r.IntN(4)))
		}
		return path
	}
	switch path := name(); r.IntN(12) {
	case 0:
		if _, err := os.Lstat(path); err == nil { // otherwise, it can open a FIFO as the parent
			_ = os.RemoveAll(path)
		}
	case 1, 2:
		_ = os.Mkdir(path, 0o755)
	case 3:
		_ = os.Rename(name(), path)
	case 4:
		_ = os.Link(name(), path)
	case 5:
		_ = os.Symlink(string(rune('a'+r.IntN(4))), path)
	case 6:
		_ = unix.Mkfifo(path, 0o600)
	case 7:
		_ = os.Truncate(path, r.Int64N(1<<20))
	case 8:
		_ = unix.Lsetxattr(path, "user.x", []byte(random(3)), 0)
	default:
		if f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|unix.O_NONBLOCK, 0o644); err == nil {
			content := []byte(random(r.IntN(200_000)))
			if r.IntN(3) == 0 {
				clear(content)
			}
			_, _ = f.WriteAt(content, r.Int64N(600_000))
			f.Close()
		}
	}
}

func TestSync_WhileTheAppWrites(t *testing.T) {
	t.Parallel()
	// On tmpfs, a pass does not wait for the machine's disk.
	source, target := newDisk(t, "size=256m"), newDisk(t, "size=256m")
	r := rand.New(rand.NewPCG(1, 1))
	for range 30 {
		m := newMove(source, target)
		changed := make(chan struct{})
		go func() {
			defer close(changed)
			for range 60 {
				source.change(r)
			}
		}()
		for writing := true; writing; {
			m.pass()
			select {
			case <-changed:
				writing = false
			default:
			}
		}
		for range 8 {
			source.change(r)
		}
		m.finish()
	}
}

func TestReceive_DoesNotFollowPlantedLinks(t *testing.T) {
	t.Parallel()
	source, target, outside := newTree(t), newTree(t), newTree(t)
	outside.write("file", "untouched")
	before := outside.describe()
	source.write("dir/file", "new")
	source.write("file", random(300<<10))
	for link, to := range map[string]string{"dir": outside.dir, "file": outside.path("file"), "extra": outside.dir} {
		target.must(os.Symlink(to, target.path(link)))
	}
	newMove(source, target).finish()
	require.Equal(t, before, outside.describe())
}

func TestReceive_RejectsBadInput(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ old, new, want string }{
		"parent":            {"\x42aa", "\x42..", "invalid data"},
		"slash":             {"bbbbbb", "b/../c", "invalid data"},
		"order":             {"\x44link", "\x44aaaa", "invalid data"},
		"link to outside":   {"aa/file", "../file", "invalid data"},
		"link via symlink":  {"aa/file", "cc/file", "not a directory"},
		"device":            {"\x19\x11\x80", "\x19\x61\x80", "invalid data"},
		"host attribute":    {"user.abcd", "trusted.a", "invalid data"},
		"corrupted content": {"content", "CONTENT", "differs from the original"},
		"corrupted name":    {"bbbbbb", "bbbbbc", "differs from the original"},
	} {
		t.Run(name, func(t *testing.T) {
			source, parent := newTree(t), newTree(t)
			parent.write("file", "outside")
			parent.must(os.Mkdir(parent.path("volume"), 0o755))
			source.write("aa/file", "content")
			source.write("bbbbbb", "")
			source.must(unix.Setxattr(source.path("bbbbbb"), "user.abcd", nil, 0))
			source.must(os.Symlink("..", source.path("cc")))
			source.must(unix.Mkfifo(source.path("fifo"), 0o600))
			source.must(os.Link(source.path("aa/file"), source.path("link")))
			before := parent.stat("file")
			m := newMove(source, tree{t, parent.path("volume")})
			m.tamper = func(p []byte) []byte { return bytes.Replace(p, []byte(c.old), []byte(c.new), 1) }
			sendErr, receiveErr := m.try(true)
			require.Error(t, sendErr)
			require.ErrorContains(t, receiveErr, c.want)
			require.Equal(t, before, parent.stat("file"))
		})
	}
}

func TestReceive_RefusesItsOwnSource(t *testing.T) {
	t.Parallel()
	source := newTree(t)
	_, err := newMove(source, source).try(false)
	require.ErrorContains(t, err, "same Docker Engine")
}

func TestReceive_LeavesTheReserve(t *testing.T) {
	t.Parallel()
	source, target := newTree(t), newDisk(t, "size=50m")
	source.write("first", "fits")
	m := newMove(source, target)
	m.pass()

	chunk := random(1 << 20)
	for i := range 48 {
		source.write(fmt.Sprint("grown", i), chunk)
	}
	_, err := m.try(true)
	require.ErrorIs(t, err, volumefs.ErrDiskFull)
	var fs unix.Statfs_t
	target.must(unix.Statfs(target.dir, &fs))
	require.Greater(t, int64(fs.Bavail)*fs.Bsize, int64(1<<20))

	empty := newDisk(t, "size=50m")
	_, err = newMove(source, empty).try(false)
	require.ErrorContains(t, err, "the volume needs 48")
	require.Len(t, empty.describe(), 1)

	_, err = newMove(source, newDisk(t, "size=200m,nr_inodes=10")).try(false)
	require.ErrorIs(t, err, volumefs.ErrDiskFull)
}

func TestReplace(t *testing.T) {
	t.Parallel()
	source, target := newTree(t), newTree(t)
	source.fillAwkward()
	target.write("old/file", "old")
	target.write("plain/was a directory", "old")
	for range 2 {
		result, err := volumefs.Replace(target.dir, source.dir, new(volumefs.Progress))
		require.NoError(t, err)
		require.NotEmpty(t, result.Digest)
		target.requireEqual(source)
	}

	small := newDisk(t, "size=256k")
	small.write("old", "old")
	before := small.describe()
	_, err := volumefs.Replace(small.dir, source.dir, new(volumefs.Progress))
	require.ErrorIs(t, err, volumefs.ErrDiskFull)
	require.Equal(t, before, small.describe())
}
