package consensus

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	bolt "go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"

	"kiosc/cluster/store"
)

// The buckets of raft-boltdb: entries by their big-endian index, and the term and vote.
var logsBucket, confBucket = []byte("logs"), []byte("conf")

// compactSuffix names the copy until it replaces the log. It is never read after a crash.
const compactSuffix = ".compact"

// boltLog is raft-boltdb's log, with cheaper appends of large entries and with online compaction.
type boltLog struct {
	path string

	// Replacing file takes both locks, writing first.
	writing sync.Mutex
	mu      sync.RWMutex
	file    boltDB

	// Guarded by writing.
	appended  uint64 // the highest index that was written
	rewritten bool   // an entry was deleted or overwritten since the compaction began
	renamed   bool   // the directory has not been synced since file was replaced
}

type boltDB struct {
	*raftboltdb.BoltStore
	db *bolt.DB
}

func openBolt(path string) (logStore, error) {
	if err := checkBolt(path); err != nil {
		return nil, err
	}
	file, err := openBoltFile(path)
	if errors.Is(err, bolterrors.ErrTimeout) {
		return nil, ErrLocked
	}
	if err != nil {
		return nil, fmt.Errorf("opening the Raft log: %w", err)
	}
	last, err := file.LastIndex()
	if err := errors.Join(err, os.RemoveAll(path+compactSuffix)); err != nil {
		return nil, errors.Join(fmt.Errorf("opening the Raft log: %w", err), file.Close())
	}
	return &boltLog{path: path, file: file, appended: last}, nil
}

func openBoltFile(path string) (boltDB, error) {
	log, err := raftboltdb.New(raftboltdb.Options{
		Path:        path,
		BoltOptions: &bolt.Options{Timeout: lockPatience, NoFreelistSync: true, FreelistType: bolt.FreelistMapType},
	})
	if err != nil {
		return boltDB{}, err
	}
	// raft-boltdb does not export its database. If an update changes the field, every test of this package fails.
	field := reflect.ValueOf(log).Elem().FieldByName("conn")
	if !field.IsValid() || field.Type() != reflect.TypeFor[*bolt.DB]() {
		return boltDB{}, errors.Join(errors.New("this version of raft-boltdb is not supported"), log.Close())
	}
	return boltDB{log, (*bolt.DB)(field.UnsafePointer())}, nil
}

func (l *boltLog) FirstIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.file.FirstIndex()
}

func (l *boltLog) LastIndex() (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.file.LastIndex()
}

func (l *boltLog) GetLog(index uint64, entry *raft.Log) error {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.file.GetLog(index, entry)
}

func (l *boltLog) Get(key []byte) ([]byte, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.file.Get(key)
}

func (l *boltLog) GetUint64(key []byte) (uint64, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return l.file.GetUint64(key)
}

func (l *boltLog) usage() (store.Usage, error) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	return store.UsageOf(l.file.db)
}

// write calls f once the file's name is durable. Before that, a power loss could bring back the previous file.
func (l *boltLog) write(f func() error) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := l.syncName(); err != nil {
		return err
	}
	return f()
}

func (l *boltLog) syncName() (err error) {
	if l.renamed {
		err = syncPath(filepath.Dir(l.path))
		l.renamed = err != nil
	}
	return err
}

func (l *boltLog) Set(key, value []byte) error {
	return l.write(func() error { return l.file.Set(key, value) })
}

func (l *boltLog) SetUint64(key []byte, value uint64) error {
	return l.write(func() error { return l.file.SetUint64(key, value) })
}

func (l *boltLog) DeleteRange(first, last uint64) error {
	return l.write(func() error {
		l.rewritten = true
		if err := l.file.DeleteRange(first, last); err != nil {
			return err
		}
		end, err := l.file.LastIndex()
		if err == nil {
			l.appended = end
		}
		return err
	})
}

func (l *boltLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

func (l *boltLog) StoreLogs(entries []*raft.Log) error {
	return l.write(func() error {
		for _, entry := range entries {
			l.rewritten = l.rewritten || entry.Index <= l.appended
			l.appended = max(l.appended, entry.Index)
		}
		if !slices.ContainsFunc(entries, isLarge) {
			return l.file.StoreLogs(entries)
		}
		return l.file.db.Update(func(tx *bolt.Tx) error {
			for _, entry := range entries {
				if err := putEntry(tx.Bucket(logsBucket), entry); err != nil {
					return err
				}
			}
			return nil
		})
	})
}

func isLarge(entry *raft.Log) bool { return len(entry.Data) >= store.LargeValue }

// entryEncoding is that of raft-boltdb.
var entryEncoding = func() *codec.MsgpackHandle {
	h := new(codec.MsgpackHandle)
	h.TimeNotBuiltin = true
	return h
}()

// putEntry stores an entry, and store.Spacers after a large one. Their keys are the entry's and one more byte.
// raft-boltdb reads only the first eight bytes of a key, so it treats them as part of the entry, in every release.
func putEntry(logs *bolt.Bucket, entry *raft.Log) error {
	var value []byte
	if err := codec.NewEncoderBytes(&value, entryEncoding).Encode(entry); err != nil {
		return err
	}
	key := binary.BigEndian.AppendUint64(nil, entry.Index)
	err := logs.Put(key, value)
	for i := byte(0); err == nil && isLarge(entry) && i < store.Spacers; i++ {
		err = logs.Put(append(key, i), []byte{})
	}
	return err
}

func (l *boltLog) Close() error {
	l.writing.Lock()
	defer l.writing.Unlock()
	return l.file.Close()
}

// compact replaces the file with a copy that has no free pages. Raft continues to append, and waits only while its
// latest entries are copied. The copy is complete and synced before the rename, so after a crash at any point the log's
// path has every confirmed entry, the term and the vote. compact is for one goroutine, and must end before Close.
func (l *boltLog) compact(ctx context.Context) error {
	path := l.path + compactSuffix
	if err := os.RemoveAll(path); err != nil {
		return err
	}
	defer os.Remove(path)
	to, err := openBoltFile(path)
	if err != nil {
		return err
	}
	l.writing.Lock()
	from := l.file
	l.rewritten = false
	l.writing.Unlock()
	if err := l.moveTo(ctx, from, to); err != nil {
		return errors.Join(err, to.Close())
	}
	// Freeing a large file takes time, so Raft does not wait for it.
	return errors.Join(l.write(l.syncName), from.Close())
}

func (l *boltLog) moveTo(ctx context.Context, from, to boltDB) (err error) {
	var copied []byte
	for range store.CatchUpRounds {
		var size int
		if copied, size, err = store.CopyBucket(ctx, from.db, to.db, logsBucket, copied); err != nil {
			return err
		}
		if size < store.CaughtUp {
			return l.write(func() error { return l.finishMove(ctx, to, copied) })
		}
	}
	return store.ErrOvertaken
}

func (l *boltLog) finishMove(ctx context.Context, to boltDB, copied []byte) error {
	if l.rewritten {
		return store.ErrOvertaken
	}
	if _, _, err := store.CopyBucket(ctx, l.file.db, to.db, logsBucket, copied); err != nil {
		return err
	}
	// Every commit syncs the copy.
	if _, _, err := store.CopyBucket(ctx, l.file.db, to.db, confBucket, nil); err != nil {
		return err
	}
	if err := os.Rename(to.db.Path(), l.path); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.file, l.renamed = to, true
	return nil
}
