package consensus

import "sync"

// recordCost is the size of a snapshot that takes as long to restore as one record takes to write during a replay.
const recordCost = 8 << 10

// work is the size of applied entries, and the number of records that they wrote.
type work struct{ bytes, records int64 }

func (w work) size() int64 { return w.bytes }

// cost is the size of a snapshot that takes about as long to restore as the entries take to replay. Small entries can
// write many records, as those of an import do.
func (w work) cost() int64 { return w.bytes + w.records*recordCost }

// backlog counts the work that the next start would have to replay.
type backlog struct {
	mu               sync.Mutex
	applied, covered work // since the start; covered is the part that the latest snapshot contains
}

func (b *backlog) add(w work) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.applied = work{b.applied.bytes + w.bytes, b.applied.records + w.records}
}

// total is the work since the start.
func (b *backlog) total() work {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.applied
}

// cover records a snapshot that was taken at an earlier total.
func (b *backlog) cover(total work) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.covered = work{max(b.covered.bytes, total.bytes), max(b.covered.records, total.records)}
}

// pending is the work since the latest snapshot.
func (b *backlog) pending() work {
	b.mu.Lock()
	defer b.mu.Unlock()
	return work{b.applied.bytes - b.covered.bytes, b.applied.records - b.covered.records}
}
