// Package store keeps buckets of keys and values in one bbolt file, together with the index of the last change of a log
// that it has. It knows nothing of what the values mean.
//
// What must always hold:
//   - A change is made whole or not at all, and the index moves on with it in the same transaction.
//   - Put writes only values that Get can read.
//   - Reading never waits for writing, nor for a snapshot or a compaction.
//
// The file isn't synced on each write: the log is the durable copy, and AppliedIndex tells how far the file has come.
package store

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
)

// Meta is the bucket that every store has. Its keys "format" and "index" are the store's own.
var Meta = []byte("meta")

var (
	metaFormat = []byte("format")
	metaIndex  = []byte("index")
)

// ErrLocked says that another process has the store open.
var ErrLocked = errors.New("the state file is in use by another process")

// Schema is what a file is brought to when it is opened.
type Schema struct {
	Format  uint64   // the version of the layout
	Buckets [][]byte // besides Meta
	// Check refuses files that this program must not touch, such as those of a newer one.
	Check func(tx *Tx, format uint64) error
	// Migrate brings a file of an older format to the next one.
	Migrate func(tx *Tx, format uint64) error
}

// Store is one file. Reads and Compact may run from any goroutine; Apply, Restore and Close are for one caller.
type Store struct {
	path   string
	schema Schema

	// Replacing db takes both locks, writing first. Readers hold mu only to begin their transaction.
	writing sync.Mutex
	mu      sync.RWMutex
	db      *bolt.DB
	readers *sync.RWMutex // read-locked by each open read transaction of db
	written keySet        // guarded by writing; nil unless Compact runs

	compacting sync.Mutex
	retiring   sync.WaitGroup // closes replaced files
	writes     atomic.Int64

	indexMu sync.Mutex
	index   uint64        // of the last applied change
	indexCh chan struct{} // closed and replaced when index moves

	watches watches
	stamps  stamps
}

// Open opens or makes the store in path. It fails with ErrLocked when another process has it open.
func Open(path string, schema Schema) (*Store, error) {
	db, err := openDB(path, schema)
	if err != nil {
		return nil, err
	}
	s := &Store{path: path, schema: schema, db: db, readers: new(sync.RWMutex), indexCh: make(chan struct{})}
	s.watches.init()
	s.index, err = readIndex(db)
	// A crash may have left these behind.
	if err := errors.Join(err, removeIfExists(path+compactSuffix), removeIfExists(path+restoreSuffix)); err != nil {
		db.Close()
		return nil, err
	}
	return s, nil
}

// mapped is how much of the address space the file gets at once, far more than it needs: growing the mapping would wait
// for open views and snapshots, and keep all writers waiting meanwhile. It costs no memory.
const mapped = 16 << 30

func openFile(path string) (*bolt.DB, error) {
	return bolt.Open(path, 0o600, &bolt.Options{
		Timeout:         time.Second,
		NoSync:          true,
		NoFreelistSync:  true,
		NoGrowSync:      true, // a sync writes pages that the next transactions overwrite
		FreelistType:    bolt.FreelistMapType,
		InitialMmapSize: mapped,
	})
}

func openDB(path string, schema Schema) (*bolt.DB, error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, fmt.Errorf("creating the state directory: %w", err)
	}
	db, err := openFile(path)
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, ErrLocked
	}
	if err != nil {
		return nil, fmt.Errorf("opening the state file: %w", err)
	}
	if err := db.Update(schema.prepare); err != nil {
		db.Close()
		return nil, fmt.Errorf("preparing the state file: %w", err)
	}
	return db, nil
}

// prepare makes the buckets that are missing and brings the file to the schema's format.
func (s *Schema) prepare(btx *bolt.Tx) error {
	for _, name := range append([][]byte{Meta}, s.Buckets...) {
		if _, err := btx.CreateBucketIfNotExists(name); err != nil {
			return err
		}
	}
	tx, at := &Tx{btx: btx}, s.Format
	if v := tx.Raw(Meta, metaFormat); v != nil {
		at = binary.BigEndian.Uint64(v)
	}
	if err := s.Check(tx, at); err != nil {
		return err
	}
	for ; at < s.Format; at++ {
		if err := s.Migrate(tx, at); err != nil {
			return fmt.Errorf("migrating the state from format %d: %w", at, err)
		}
	}
	return tx.PutRaw(Meta, metaFormat, binary.BigEndian.AppendUint64(nil, s.Format))
}

// Close writes everything to disk and closes the file.
func (s *Store) Close() error {
	s.compacting.Lock()
	defer s.compacting.Unlock()
	s.writing.Lock()
	defer s.writing.Unlock()
	s.retiring.Wait()
	return errors.Join(s.db.Sync(), s.db.Close())
}

// Size is how large the file is, in bytes, and so a snapshot of it.
func (s *Store) Size() (size int64, err error) {
	err = s.View(func(tx *Tx) error {
		size = tx.btx.Size()
		return nil
	})
	return size, err
}

// View calls f with a consistent view of the store. f must not keep tx, and should be short: an open view keeps old
// pages of the file alive.
func (s *Store) View(f func(tx *Tx) error) error {
	btx, readers, err := s.begin()
	if err != nil {
		return err
	}
	defer readers.RUnlock()
	defer btx.Rollback()
	return f(&Tx{btx: btx})
}

// begin starts a read transaction, which keeps its file open even if the store replaces it. The caller calls
// readers.RUnlock after the rollback.
func (s *Store) begin() (btx *bolt.Tx, readers *sync.RWMutex, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if btx, err = s.db.Begin(false); err == nil {
		s.readers.RLock()
	}
	return btx, s.readers, err
}

// Writes is the number of records that Apply has written or deleted since Open.
func (s *Store) Writes() int64 { return s.writes.Load() }

// AppliedIndex is the index of the last applied change.
func (s *Store) AppliedIndex() uint64 {
	s.indexMu.Lock()
	defer s.indexMu.Unlock()
	return s.index
}

// WaitIndex returns once the change at index has been applied here, or with ctx's error.
func (s *Store) WaitIndex(ctx context.Context, index uint64) error {
	for {
		s.indexMu.Lock()
		at, moved := s.index, s.indexCh
		s.indexMu.Unlock()
		if at >= index {
			return nil
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("waiting for index %d, at %d: %w", index, at, ctx.Err())
		}
	}
}

func (s *Store) setIndex(index uint64) {
	s.indexMu.Lock()
	defer s.indexMu.Unlock()
	s.index = index
	close(s.indexCh)
	s.indexCh = make(chan struct{})
}

func readIndex(db *bolt.DB) (index uint64, err error) {
	err = db.View(func(btx *bolt.Tx) error {
		index = (&Tx{btx: btx}).index()
		return nil
	})
	return index, err
}
