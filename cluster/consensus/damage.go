package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime/debug"
	"syscall"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// ErrLost says that a node has lost what it had confirmed to others, or can't read it any more. It must not vote: with
// its vote the others could elect a leader that has never heard of confirmed changes.
var ErrLost = errors.New("this manager's data is unusable, and deleting individual files could undo committed " +
	"changes. If other managers remain, run \"kiosc node rm NAME\" on one of them, empty this manager's data " +
	"directory, and join it again. If it was the only manager, restore a backup into an empty directory")

// damaged is ErrLost with the file that can't be read.
func damaged(file string, cause any) error {
	return fmt.Errorf("%s is damaged (%v); %w", file, cause, ErrLost)
}

// catch calls f and returns its panic, also one for a part of a mapped file that isn't there any more. So bbolt tells
// of damage.
func catch(f func() error) (panicked any, err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() { panicked = recover() }()
	return nil, f()
}

// checkBolt reads a bbolt file and tells whether it is damaged. It must come before the file is opened for writing:
// bbolt then looks for free pages in a goroutine of its own, whose panics can't be caught.
func checkBolt(path string) error {
	if info, err := os.Stat(path); errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil // bbolt makes it
	}
	panicked, err := catch(func() error {
		db, err := bolt.Open(path, 0o600, &bolt.Options{Timeout: lockPatience, ReadOnly: true})
		if err != nil {
			return err
		}
		defer db.Close()
		return db.View(checkPages)
	})
	switch {
	case panicked != nil:
		return damaged(path, panicked)
	case errors.Is(err, bolterrors.ErrTimeout):
		return ErrLocked
	case err != nil && passing(err):
		return fmt.Errorf("opening %s: %w", path, err)
	case err != nil:
		return damaged(path, err)
	}
	return nil
}

// passing tells whether an error is not the file's: the system lacks something, such as the right to read it.
func passing(err error) bool {
	var errno syscall.Errno
	return errors.As(err, &errno) && errno != syscall.EIO && errno != syscall.ENOENT
}

var errPages = errors.New("its pages are inconsistent")

// checkPages goes to every key, by the way that a search takes.
func checkPages(tx *bolt.Tx) error {
	if info, err := os.Stat(tx.DB().Path()); err != nil || info.Size() < tx.Size() {
		return errors.Join(errPages, err)
	}
	return tx.ForEach(func(_ []byte, b *bolt.Bucket) error {
		search, last := b.Cursor(), []byte(nil)
		return b.ForEach(func(k, _ []byte) error {
			if found, _ := search.Seek(k); !bytes.Equal(found, k) || last != nil && bytes.Compare(last, k) >= 0 {
				return errPages
			}
			last = k
			return nil
		})
	})
}
