package store

import (
	"hash/maphash"
	"sync/atomic"
)

// stamps records the index at which each topic was last touched, so that a cache can check an entry without a watch.
// Topics share a fixed number of slots: a collision can only make an entry look outdated.
type stamps struct {
	slots    [1 << 14]atomic.Uint64
	restored atomic.Uint64
}

var stampSeed = maphash.MakeSeed()

func (s *stamps) slot(topic string) *atomic.Uint64 {
	return &s.slots[maphash.String(stampSeed, topic)%uint64(len(s.slots))]
}

// record must be called before AppliedIndex reaches index.
func (s *stamps) record(topics map[string]struct{}, index uint64) {
	for topic := range topics {
		s.slot(topic).Store(index)
	}
}

// UntouchedSince reports whether no change after index, up to AppliedIndex, has touched one of the topics or restored
// a snapshot. It may err towards false. It ignores Notify.
func (s *Store) UntouchedSince(index uint64, topics ...string) bool {
	for _, topic := range topics {
		if s.stamps.slot(topic).Load() > index {
			return false
		}
	}
	return s.stamps.restored.Load() <= index
}
