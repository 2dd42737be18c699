package state

import (
	"bytes"
	"hash/maphash"
	"iter"
	"sync/atomic"
)

// summaries are a store's caches for lists of the whole site. Decoding is most of the cost of such a list.
type summaries struct {
	projects   summaryCache[Project]
	containers summaryCache[ContainerSummary]
	images     summaryCache[ImageSource]
	templates  summaryCache[TemplateSummary]
	users      summaryCache[User]
	userList   atomic.Pointer[userList]
}

// summaryCache holds a value derived from each record of a bucket. An entry is used only if the hash of the stored
// bytes still matches, so commands, migrations and restores need not invalidate anything.
type summaryCache[T any] struct {
	entries atomic.Pointer[[]cachedSummary[T]] // in key order
}

type cachedSummary[T any] struct {
	id    string
	hash  [2]uint64
	value *T
}

var summarySeed = maphash.MakeSeed()

// scan returns the values for a bucket in key order. They are shared and must not be changed. A value may depend on
// its record and on the one with the same key in companion, which is optional.
func (c *summaryCache[T]) scan(tx *Tx, bucket, companion []byte, load func(id string) (T, error)) ([]*T, error) {
	var old []cachedSummary[T]
	if cached := c.entries.Load(); cached != nil {
		old = *cached
	}
	entries, values := make([]cachedSummary[T], 0, len(old)+1), make([]*T, 0, len(old)+1)
	var otherID, other []byte
	more, next := false, func() (_, _ []byte, _ bool) { return }
	if companion != nil { // a second cursor is cheaper than a lookup for each record
		var stop func()
		next, stop = iter.Pull2(tx.all(companion, nil))
		defer stop()
		otherID, other, more = next()
	}
	for id, raw := range tx.all(bucket, nil) {
		hash := [2]uint64{maphash.Bytes(summarySeed, raw)}
		for more && bytes.Compare(otherID, id) < 0 {
			otherID, other, more = next()
		}
		if bytes.Equal(otherID, id) {
			hash[1] = maphash.Bytes(summarySeed, other)
		}
		for len(old) > 0 && old[0].id < string(id) {
			old = old[1:]
		}
		if len(old) > 0 && old[0].id == string(id) && old[0].hash == hash {
			entries, values = append(entries, old[0]), append(values, old[0].value)
			continue
		}
		value, err := load(string(id))
		if err != nil {
			return nil, err
		}
		entries, values = append(entries, cachedSummary[T]{string(id), hash, &value}), append(values, &value)
	}
	c.entries.Store(&entries)
	return values, nil
}

// caches returns empty ones to commands, whose writes may be rolled back.
func (tx *Tx) caches() *summaries {
	if tx.summaries == nil {
		return &summaries{}
	}
	return tx.summaries
}
