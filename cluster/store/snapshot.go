package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"

	bolt "go.etcd.io/bbolt"
)

// Snapshot is a consistent copy of the store at Index, taken in no time and written while the store goes on.
type Snapshot struct {
	Index uint64
	btx   *bolt.Tx
}

// Snapshot begins one. The caller must Close it.
func (s *Store) Snapshot() (*Snapshot, error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	btx, err := s.db.Begin(false)
	if err != nil {
		return nil, fmt.Errorf("starting a snapshot: %w", err)
	}
	return &Snapshot{Index: (&Tx{btx: btx}).index(), btx: btx}, nil
}

// Size is how many bytes WriteTo writes.
func (s *Snapshot) Size() int64 { return s.btx.Size() }

// WriteTo streams the snapshot.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) { return s.btx.WriteTo(w) }

// Close ends the snapshot. It is safe to call twice.
func (s *Snapshot) Close() error {
	if s.btx == nil {
		return nil
	}
	err := s.btx.Rollback()
	s.btx = nil
	return err
}

// Restore replaces the whole store by a snapshot read from r. On an error the old one stays.
func (s *Store) Restore(r io.Reader) error {
	incoming := s.path + ".restore"
	if err := writeFile(incoming, r); err != nil {
		return err
	}
	defer os.Remove(incoming)
	check, err := openDB(incoming, s.schema)
	if err != nil {
		return fmt.Errorf("reading the snapshot: %w", err)
	}
	index, err := readIndex(check)
	if err := errors.Join(err, check.Sync(), check.Close()); err != nil {
		return fmt.Errorf("reading the snapshot: %w", err)
	}
	if err := compact(incoming); err != nil && !IsFull(err) {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.db.Close(); err != nil {
		return fmt.Errorf("closing the old state: %w", err)
	}
	if err := os.Rename(incoming, s.path); err != nil {
		return fmt.Errorf("replacing the state: %w", err)
	}
	db, err := openDB(s.path, s.schema)
	if err != nil {
		return err
	}
	s.db = db
	s.stamps.restored.Store(index)
	s.setIndex(index)
	s.watches.notifyAll()
	return nil
}

func writeFile(path string, r io.Reader) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return fmt.Errorf("creating the snapshot file: %w", err)
	}
	_, err = io.Copy(f, r)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		os.Remove(path)
		return fmt.Errorf("receiving the snapshot: %w", err)
	}
	return nil
}

const (
	// A file is copied without its gaps where these are so many bytes, and half of it.
	gapsFrom = 16 << 20
	// compactBytes go into one transaction of the copy.
	compactBytes = 64 << 20
)

// IsFull tells whether an error says that there is no room on the disk. That passes.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// compact replaces a closed file by a copy without the gaps of what was deleted, if there are many: bbolt fills them
// again, but never gives them back to the disk, and each snapshot has them.
func compact(path string) error {
	from, err := openFile(path)
	if err != nil {
		return err
	}
	defer from.Close()
	gaps := int64(from.Stats().FreePageN) * int64(from.Info().PageSize)
	if info, err := os.Stat(path); err != nil || gaps < gapsFrom || gaps < info.Size()/2 {
		return err
	}
	copied := path + ".compact"
	defer os.Remove(copied) // is gone where all went well
	to, err := openFile(copied)
	if err != nil {
		return err
	}
	err = bolt.Compact(to, from, compactBytes)
	if err := errors.Join(err, to.Sync(), to.Close()); err != nil {
		return fmt.Errorf("compacting the state: %w", err)
	}
	return os.Rename(copied, path)
}
