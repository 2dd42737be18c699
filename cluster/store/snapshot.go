package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"sync"
	"syscall"

	bolt "go.etcd.io/bbolt"
)

// Snapshot is a consistent copy of the store at Index, taken in no time and written while the store goes on.
type Snapshot struct {
	Index   uint64
	btx     *bolt.Tx
	readers *sync.RWMutex
}

// Snapshot begins one. The caller must Close it.
func (s *Store) Snapshot() (*Snapshot, error) {
	btx, readers, err := s.begin()
	if err != nil {
		return nil, fmt.Errorf("starting a snapshot: %w", err)
	}
	return &Snapshot{Index: (&Tx{btx: btx}).index(), btx: btx, readers: readers}, nil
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
	s.readers.RUnlock()
	return err
}

const restoreSuffix = ".restore"

// Restore replaces the whole store by a snapshot read from r. On an error the old one stays.
func (s *Store) Restore(r io.Reader) error {
	incoming := s.path + restoreSuffix
	if err := writeFile(incoming, r); err != nil {
		return err
	}
	defer os.Remove(incoming)
	db, err := openDB(incoming, s.schema)
	if err != nil {
		return fmt.Errorf("reading the snapshot: %w", err)
	}
	index, err := readIndex(db)
	if err != nil {
		return errors.Join(fmt.Errorf("reading the snapshot: %w", err), db.Close())
	}
	s.writing.Lock()
	defer s.writing.Unlock()
	if err := s.replace(db); err != nil {
		return errors.Join(err, db.Close())
	}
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

// IsFull tells whether an error says that there is no room on the disk. That passes.
func IsFull(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }
