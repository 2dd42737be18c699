package store

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	bolt "go.etcd.io/bbolt"
)

// bbolt keeps at least two keys in a leaf, splits none with fewer than five, and rewrites a leaf for every insert, so
// it writes a large value about 4.5 times. Spacers are keys with empty values that directly follow the large one. They
// push it into a leaf that later inserts do not reach. The constants are part of the stored format.
const (
	LargeValue = 8 << 10
	Spacers    = 4
)

// Tx is one transaction: a view, or the writing side of a Change. Bytes that it returns are valid until it ends.
type Tx struct {
	btx   *bolt.Tx
	store *Store // set by Apply only
	// dirty is set by the first write of the change being made.
	dirty bool
	// touched are the topics of the watches to wake once the transaction stands.
	touched map[string]struct{}
	undo    *[]written // by the innermost Try; nil outside of any
	// buckets are those that a view has found. The library itself keeps them only while it writes.
	buckets []found
	reads   int
}

// Reads returns the number of keys that the transaction has looked up or iterated over.
func (tx *Tx) Reads() int { return tx.reads }

type found struct {
	name   []byte
	bucket *bolt.Bucket
}

func (tx *Tx) bucket(name []byte) *bolt.Bucket {
	for _, f := range tx.buckets {
		if bytes.Equal(f.name, name) {
			return f.bucket
		}
	}
	b := tx.btx.Bucket(name)
	if !tx.btx.Writable() {
		tx.buckets = append(tx.buckets, found{name, b})
	}
	return b
}

// Get decodes the value at key and tells whether there was one. An undecodable value is an error: the file is damaged.
func Get[T any](tx *Tx, bucket, key []byte) (v T, ok bool, err error) {
	raw := tx.Raw(bucket, key)
	if raw == nil {
		return v, false, nil
	}
	if err := Unmarshal(raw, &v); err != nil {
		return v, false, fmt.Errorf("decoding %s %q: %w", bucket, key, err)
	}
	return v, true, nil
}

// Each calls f for every value whose key begins with prefix, in key order, until f returns false.
func Each[T any](tx *Tx, bucket, prefix []byte, f func(key []byte, v T) bool) error {
	for k, raw := range tx.All(bucket, prefix) {
		var v T
		if err := Unmarshal(raw, &v); err != nil {
			return fmt.Errorf("decoding %s %q: %w", bucket, k, err)
		}
		if !f(k, v) {
			return nil
		}
	}
	return nil
}

// Raw is the value at key as it is stored, nil for none.
func (tx *Tx) Raw(bucket, key []byte) []byte {
	tx.reads++
	return tx.bucket(bucket).Get(key)
}

// All are the keys that begin with prefix and their values as they are stored, in key order. The bucket must not be
// written to meanwhile.
func (tx *Tx) All(bucket, prefix []byte) iter.Seq2[[]byte, []byte] {
	return tx.From(bucket, prefix, prefix)
}

// From is All from a key on.
func (tx *Tx) From(bucket, prefix, first []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := tx.bucket(bucket).Cursor()
		for k, v := c.Seek(first); k != nil && bytes.HasPrefix(k, prefix); k, v = c.Next() {
			if tx.reads++; !yield(k, v) {
				return
			}
		}
	}
}

// Before are the keys that begin with prefix and stand before end, and their values, the last first.
func (tx *Tx) Before(bucket, prefix, end []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(k, v []byte) bool) {
		c := tx.bucket(bucket).Cursor()
		first := c.Prev
		if at, _ := c.Seek(end); at == nil {
			first = c.Last
		}
		for k, v := first(); k != nil && bytes.HasPrefix(k, prefix); k, v = c.Prev() {
			if tx.reads++; !yield(k, v) {
				return
			}
		}
	}
}

// Put stores a value, or fails with ErrUnstorable.
func (tx *Tx) Put(bucket, key []byte, v any) error {
	raw, err := Marshal(v)
	if err != nil {
		return fmt.Errorf("encoding %s %q: %w", bucket, key, err)
	}
	return tx.PutRaw(bucket, key, raw)
}

// PutRaw stores bytes as they are, and none as well. It fails with ErrUnstorable if the key is empty or too long.
func (tx *Tx) PutRaw(bucket, key, raw []byte) error {
	if len(key) == 0 || len(key) > bolt.MaxKeySize {
		return fmt.Errorf("%w: a key of %d bytes in %s", ErrUnstorable, len(key), bucket)
	}
	if raw == nil {
		raw = []byte{} // which Raw tells from no key at all
	}
	tx.keep(bucket, key)
	return tx.bucket(bucket).Put(key, raw)
}

// Delete removes a key. It is no error if there is none.
func (tx *Tx) Delete(bucket, key []byte) error {
	tx.keep(bucket, key)
	return tx.bucket(bucket).Delete(key)
}

// Touch wakes those who watch a topic, once the transaction stands.
func (tx *Tx) Touch(topic string) {
	if tx.touched == nil {
		tx.touched = make(map[string]struct{})
	}
	tx.touched[topic] = struct{}{}
}

func (tx *Tx) index() uint64 {
	if v := tx.Raw(Meta, metaIndex); v != nil {
		return binary.BigEndian.Uint64(v)
	}
	return 0
}

func (tx *Tx) setIndex(index uint64) error {
	return tx.PutRaw(Meta, metaIndex, binary.BigEndian.AppendUint64(nil, index))
}

// written is what was at a key before it was written to; nil for nothing.
type written struct{ bucket, key, before []byte }

// Try calls f and undoes what f has written if it returns an error, which Try returns then. So a change can be made of
// parts of which each is made whole or not at all. Topics that f has touched stay so.
func (tx *Tx) Try(f func() error) error {
	outer := tx.undo
	tx.undo = &[]written{}
	err := f()
	made := *tx.undo
	if tx.undo = outer; err == nil {
		if outer != nil {
			*outer = append(*outer, made...)
		}
		return nil
	}
	for _, w := range slices.Backward(made) {
		b := tx.bucket(w.bucket)
		again := b.Delete(w.key)
		if w.before != nil {
			again = b.Put(w.key, w.before)
		}
		if again != nil {
			return fmt.Errorf("rolling back a change: %w", again)
		}
	}
	return err
}

// keep precedes every write. It records the key for a running compaction, and its value for Try.
func (tx *Tx) keep(bucket, key []byte) {
	tx.dirty = true
	if s := tx.store; s != nil {
		s.writes.Add(1)
		if s.written != nil {
			s.written[bucketKey{string(bucket), string(key)}] = struct{}{}
		}
	}
	if tx.undo != nil {
		*tx.undo = append(*tx.undo, written{bucket, bytes.Clone(key), bytes.Clone(tx.Raw(bucket, key))})
	}
}
