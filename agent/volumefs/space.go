package volumefs

import (
	"fmt"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
)

// ErrDiskFull means that the files do not fit, or would leave too little disk space for the host's other apps.
var ErrDiskFull = msg.Error("the Docker host does not have enough free disk space")

// checkEvery is how many bytes are written between two checks of the free space.
const checkEvery = 4 << 20

// space keeps a reserve free: the default of KIOSC_DOCKER_MIN_FREE_DISK.
type space struct {
	root int
	// useReserve is for work that must not stop halfway.
	useReserve bool
	unchecked  int64
}

// available returns how much can be written.
func (s *space) available() (int64, error) {
	var fs unix.Statfs_t
	if err := unix.Fstatfs(s.root, &fs); err != nil {
		return 0, fmt.Errorf("measuring the free disk space: %w", err)
	}
	free, reserve := int64(fs.Bavail)*fs.Bsize, min(int64(fs.Blocks)*fs.Bsize/10, 1<<30)
	switch {
	case s.useReserve:
		return free, nil
	case fs.Files > 0 && fs.Ffree < min(fs.Files/10, 10_000):
		return 0, nil
	}
	return max(0, free-reserve), nil
}

func (s *space) require(bytes int64) error {
	available, err := s.available()
	if err == nil && bytes > available {
		return msg.Error(msg.New("the Docker host does not have enough free disk space: the volume needs %s, but only "+
			"%s can be used", msg.Bytes(bytes), msg.Bytes(available)), ErrDiskFull)
	}
	return err
}

// use accounts for written bytes.
func (s *space) use(bytes int64) error {
	if s.unchecked += bytes; s.unchecked < checkEvery {
		return nil
	}
	s.unchecked = 0
	available, err := s.available()
	if err == nil && available == 0 {
		return ErrDiskFull
	}
	return err
}

func (s *space) sync() error {
	if err := unix.Syncfs(s.root); err != nil {
		return at([]byte("."), fmt.Errorf("writing to the disk: %w", err))
	}
	return nil
}

// writeback starts writing a large file to the disk early, so that dirty pages neither pile up nor delay the last sync.
type writeback struct{ dirty int64 }

func (w *writeback) wrote(fd int, bytes int64) {
	if w.dirty += bytes; w.dirty >= 16<<20 {
		w.dirty = 0
		_ = unix.SyncFileRange(fd, 0, 0, unix.SYNC_FILE_RANGE_WRITE) // sync reports errors
	}
}
