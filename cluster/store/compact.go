package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"sync"

	bolt "go.etcd.io/bbolt"
)

const (
	compactSuffix = ".compact"
	// copyBatch is the number of bytes that a copy writes per transaction, and therefore holds in memory.
	copyBatch = 4 << 20
	// A copy catches up with the writer in at most CatchUpRounds rounds. Once a round has copied less than CaughtUp
	// bytes, the writer waits for the last one.
	CatchUpRounds = 10
	CaughtUp      = 1 << 20
)

// ErrOvertaken reports that a compaction was abandoned because of concurrent writes. It can be retried.
var ErrOvertaken = errors.New("the file changed too much during the compaction")

// Usage divides a bbolt file into bytes in use and free bytes, which bbolt reuses but never returns to the file system.
type Usage struct{ Live, Free int64 }

// UsageOf measures an open file in constant time.
func UsageOf(db *bolt.DB) (u Usage, err error) {
	err = db.View(func(btx *bolt.Tx) error {
		u = usageOf(btx)
		return nil
	})
	return u, err
}

func usageOf(btx *bolt.Tx) Usage {
	free := min(int64(btx.DB().Stats().FreeAlloc), btx.Size())
	return Usage{Live: btx.Size() - free, Free: free}
}

// Usage measures the store's file.
func (s *Store) Usage() (u Usage, err error) {
	err = s.View(func(tx *Tx) error {
		u = usageOf(tx.btx)
		return nil
	})
	return u, err
}

// keySet holds the keys that were written during a compaction.
type keySet map[bucketKey]struct{}

type bucketKey struct{ bucket, key string }

// Compact replaces the file with a copy that has no free pages. Apply continues meanwhile, and waits only while its
// latest changes are copied. Open views and snapshots keep the old file. After an error, the store is unchanged.
func (s *Store) Compact(ctx context.Context) error {
	s.compacting.Lock()
	defer s.compacting.Unlock()
	path := s.path + compactSuffix
	if err := removeIfExists(path); err != nil {
		return err
	}
	defer os.Remove(path)
	to, err := openDB(path, s.schema)
	if err != nil {
		return err
	}
	if err := s.moveTo(ctx, to); err != nil {
		return errors.Join(fmt.Errorf("compacting the state: %w", err), to.Close())
	}
	return nil
}

func (s *Store) moveTo(ctx context.Context, to *bolt.DB) error {
	from, _ := s.track(keySet{})
	defer s.track(nil)
	var buckets [][]byte
	err := from.View(func(btx *bolt.Tx) error {
		return btx.ForEach(func(name []byte, _ *bolt.Bucket) error {
			buckets = append(buckets, bytes.Clone(name))
			return nil
		})
	})
	if err != nil {
		return err
	}
	// The copy spans many transactions. Every key that makes it inconsistent is tracked, and copied again.
	for _, name := range buckets {
		if _, _, err := CopyBucket(ctx, from, to, name, nil); err != nil {
			return err
		}
	}
	for range CatchUpRounds {
		_, written := s.track(keySet{})
		size, err := copyKeys(ctx, from, to, written)
		if err != nil {
			return err
		}
		if size < CaughtUp {
			return s.finishMove(ctx, from, to)
		}
	}
	return ErrOvertaken
}

func (s *Store) finishMove(ctx context.Context, from, to *bolt.DB) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	if s.db != from {
		return ErrOvertaken // by Restore
	}
	if _, err := copyKeys(ctx, from, to, s.written); err != nil {
		return err
	}
	return s.replace(to)
}

// track makes Apply record its keys in next, or in nothing if next is nil. It returns the file and the previous set.
func (s *Store) track(next keySet) (db *bolt.DB, previous keySet) {
	s.writing.Lock()
	defer s.writing.Unlock()
	previous, s.written = s.written, next
	return s.db, previous
}

// copyKeys gives the keys the values that they now have in from, or deletes them. It returns the number of bytes.
func copyKeys(ctx context.Context, from, to *bolt.DB, keys keySet) (total int, err error) {
	for err == nil && len(keys) > 0 {
		err = transfer(ctx, from, to, func(source, target *bolt.Tx) (err error) {
			full := total + copyBatch
			for k := range keys {
				bucket, key := []byte(k.bucket), []byte(k.key)
				value := source.Bucket(bucket).Get(key)
				if value == nil {
					err = target.Bucket(bucket).Delete(key)
				} else {
					err = target.Bucket(bucket).Put(key, value)
				}
				delete(keys, k)
				if total += len(key) + len(value); err != nil || total >= full {
					break
				}
			}
			return err
		})
	}
	return total, err
}

// CopyBucket copies the records whose keys follow after, or all records if after is nil. It uses short transactions,
// which do not hold up the writer of from. It returns the last key that to now has, and the number of bytes.
func CopyBucket(ctx context.Context, from, to *bolt.DB, name, after []byte) (last []byte, total int, err error) {
	last = after
	for more := true; more && err == nil; {
		err = transfer(ctx, from, to, func(source, target *bolt.Tx) error {
			b, err := target.CreateBucketIfNotExists(name)
			if err != nil {
				return err
			}
			b.FillPercent = 1 // the keys arrive in order
			c := source.Bucket(name).Cursor()
			k, v := c.Seek(last)
			if bytes.Equal(k, last) {
				k, v = c.Next()
			}
			for full := total + copyBatch; k != nil && total < full; k, v = c.Next() {
				if err := b.Put(k, v); err != nil {
					return err
				}
				last, total = k, total+len(k)+len(v)
			}
			last, more = bytes.Clone(last), k != nil
			return nil
		})
	}
	return last, total, err
}

// transfer commits the target while the source's values are still valid. It syncs every batch, because one large flush
// would delay the writes of the Raft log.
func transfer(ctx context.Context, from, to *bolt.DB, f func(source, target *bolt.Tx) error) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	err := from.View(func(source *bolt.Tx) error {
		return to.Update(func(target *bolt.Tx) error { return f(source, target) })
	})
	if err == nil && to.NoSync {
		err = to.Sync()
	}
	return err
}

// replace renames an open file to the store's path and switches to it. The caller holds s.writing.
func (s *Store) replace(db *bolt.DB) error {
	if err := os.Rename(db.Path(), s.path); err != nil {
		return fmt.Errorf("replacing the state: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	old, readers := s.db, s.readers
	s.db, s.readers = db, new(sync.RWMutex)
	s.retiring.Go(func() {
		readers.Lock() // Close would wait too, but would make every reader wait for the slowest one
		defer readers.Unlock()
		old.Close() // the file is unlinked, so errors do not matter
	})
	return nil
}

func removeIfExists(path string) error {
	if err := os.Remove(path); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}
