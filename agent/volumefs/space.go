package volumefs

import (
	"cmp"
	"fmt"
	"sync"

	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
)

// ErrDiskFull means that the files do not fit, or would leave too little disk space for the host's other apps.
var ErrDiskFull = msg.Error("the Docker host does not have enough free disk space")

// The bytes that are written between two checks of the free space, and between two syncs.
const checkEvery, syncEvery = 4 << 20, 64 << 20

// space keeps a reserve free: the default of KIOSC_DOCKER_MIN_FREE_DISK.
type space struct {
	root int
	// useReserve is for work that must not stop halfway.
	useReserve          bool
	unchecked, unsynced int64

	syncing sync.Mutex
	syncErr error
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
	if s.unsynced += bytes; s.unsynced >= syncEvery {
		s.syncEarly()
	}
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

// syncEarly writes to the disk in the background, so that little is left for sync.
func (s *space) syncEarly() {
	if !s.syncing.TryLock() {
		return
	}
	s.unsynced = 0
	go func() {
		defer s.syncing.Unlock()
		s.syncErr = cmp.Or(s.syncErr, unix.Syncfs(s.root)) // the kernel reports an error only once
	}()
}

func (s *space) sync() error {
	err := unix.Syncfs(s.root)
	if err = cmp.Or(s.wait(), err); err != nil {
		return at([]byte("."), fmt.Errorf("writing to the disk: %w", err))
	}
	return nil
}

// wait returns the result of syncEarly.
func (s *space) wait() error {
	s.syncing.Lock()
	defer s.syncing.Unlock()
	return s.syncErr
}
