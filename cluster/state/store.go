package state

import (
	"encoding/binary"
	"fmt"
	"io"
	"iter"
	"slices"
	"sync/atomic"

	"kiosc/cluster/store"
)

// Format is the version of the store's layout. A store with a higher one is refused; a lower one is migrated at Open.
const Format = 3

// buckets are all buckets of the file, as bucket has named them.
var buckets [][]byte

// bucket names a bucket, which Open makes where it isn't there. The buckets of an object are named in its file. Keys of
// ids are their text form; composed keys are joined with a zero byte.
func bucket(name string) []byte {
	buckets = append(buckets, []byte(name))
	return []byte(name)
}

// Store is the replicated state in one file. Reads may run at any time from any goroutine; Apply, Restore and Close are
// for one caller, the Raft FSM.
type Store struct {
	*file
	summaries summaries
	reads     atomic.Int64
}

type file = store.Store

// Watcher is a watch whose topics can be replaced.
type Watcher = store.Watcher

// Open opens or makes the state in path. It fails with store.ErrLocked when another process has it open.
func Open(path string) (*Store, error) {
	f, err := store.Open(path, store.Schema{Format: Format, Buckets: buckets, Check: checkKnown, Migrate: migrate})
	if err != nil {
		return nil, err
	}
	return &Store{file: f}, nil
}

// checkKnown refuses a state of a newer kiosc.
func checkKnown(kv *store.Tx, format uint64) error {
	if format > Format {
		return fmt.Errorf("%w (format %d)", ErrNewer, format)
	}
	if level := (&Tx{kv: kv}).FeatureLevel(); level > KnownLevel {
		return fmt.Errorf("%w (feature level %d)", ErrNewer, level)
	}
	return nil
}

// View calls f with a consistent view of the state. f must not keep tx, and should be short: an open view keeps old
// pages of the file alive.
func (s *Store) View(f func(tx *Tx) error) error {
	return s.file.View(func(kv *store.Tx) error {
		defer func() { s.reads.Add(int64(kv.Reads())) }()
		return f(&Tx{kv, &s.summaries})
	})
}

// Reads returns the number of keys that views have read since Open.
func (s *Store) Reads() int64 { return s.reads.Load() }

// Restore replaces the state with a snapshot. After an error, the old state remains.
func (s *Store) Restore(r io.Reader) error {
	defer s.summaries.userList.Store(nil) // its counter is meaningless in another cluster's snapshot
	return s.file.Restore(r)
}

// Tx is one transaction: a view for queries, or the writing side of a command. Only commands write.
type Tx struct {
	kv        *store.Tx
	summaries *summaries // nil except in views
}

func get[T any](tx *Tx, bucket, key []byte) (v T, ok bool, err error) {
	return store.Get[T](tx.kv, bucket, key)
}

func each[T any](tx *Tx, bucket, prefix []byte, f func(key []byte, v T) bool) error {
	return store.Each(tx.kv, bucket, prefix, f)
}

func (tx *Tx) raw(bucket, key []byte) []byte                       { return tx.kv.Raw(bucket, key) }
func (tx *Tx) all(bucket, prefix []byte) iter.Seq2[[]byte, []byte] { return tx.kv.All(bucket, prefix) }
func (tx *Tx) touch(topic string)                                  { tx.kv.Touch(topic) }

func (tx *Tx) put(bucket, key []byte, v any) error {
	tx.touchWritten(bucket, key, false)
	return tx.kv.Put(bucket, key, v)
}

func (tx *Tx) putRaw(bucket, key, raw []byte) error {
	tx.touchWritten(bucket, key, false)
	return tx.kv.PutRaw(bucket, key, raw)
}

func (tx *Tx) delete(bucket, key []byte) error {
	if tx.raw(bucket, key) != nil {
		tx.touchWritten(bucket, key, true)
	}
	return tx.kv.Delete(bucket, key)
}

// seek returns the first key that is not less than from, or nil.
func (tx *Tx) seek(bucket, from []byte) []byte {
	for k := range tx.kv.From(bucket, nil, from) {
		return k
	}
	return nil
}

// clear deletes every key that begins with prefix.
func (tx *Tx) clear(bucket, prefix []byte) error {
	var keys [][]byte
	for k := range tx.all(bucket, prefix) {
		keys = append(keys, slices.Clone(k))
	}
	for _, k := range keys {
		if err := tx.delete(bucket, k); err != nil {
			return err
		}
	}
	return nil
}

// TopicPending wakes loops that bring containers from what is to what should be.
const TopicPending = "pending"

// TopicContainers is touched when any container changes. It is for control loops; pages use the topics in store_topics.go.
const TopicContainers = "containers"

// TopicEgress is touched when an egress policy, the site's network rules or a Docker host's addresses change.
const TopicEgress = "egress"

// TopicContainer wakes those who look at one container: its record or that of an instance changed.
func TopicContainer(id string) string { return "container/" + id }

// TopicLog wakes those who read a container's log. It is a topic of its own, because visitors who wait for an instance
// look at the container while all others write their lines.
func TopicLog(id string) string { return "log/" + id }

func be64(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n) }

// key joins parts with a zero byte, which no id or title contains.
func key(parts ...string) []byte {
	var k []byte
	for i, p := range parts {
		if i > 0 {
			k = append(k, 0)
		}
		k = append(k, p...)
	}
	return k
}
