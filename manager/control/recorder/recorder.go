// Package recorder buffers frequent events, such as visits to apps, and commits them in batches. Its keys are opaque.
//
// Invariants:
//   - Recording never blocks the caller, and memory use is bounded.
//   - New activity is reported on the next tick, and continuing activity every few minutes.
//   - A batch that cannot be committed, for lack of a leader, is retried.
package recorder

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// repeatAfter is how much later it is reported that something goes on.
	repeatAfter = 5 * time.Minute
	// forgetAfter is when something that has ended is forgotten.
	forgetAfter = 10 * time.Minute
	// reportTimeout bounds one attempt, and so the wait for it when the manager ends.
	reportTimeout = 5 * time.Second
)

// Span is the time in which something went on that the state doesn't know of yet.
type Span[K comparable] struct {
	Key         K
	Detail      string // what was noted with the first
	First, Last time.Time
	Repeated    bool // an earlier span of this key was reported
	// Marked is the time of the latest call of Mark in the span, or zero.
	Marked time.Time
}

// Config is what a Recorder works with.
type Config[K comparable] struct {
	// Of says what is recorded, for the log.
	Of string
	// Max is how many keys are remembered. Notes of others are dropped.
	Max int
	// Owner is optional. One owner has at most MaxOwned of the keys, so that it cannot displace all others.
	Owner    func(K) string
	MaxOwned int
	// Every is how soon something new is reported.
	Every time.Duration
	// Pause is the time without a note after which the next one counts as new; 0 for never.
	Pause time.Duration
	// MarkLead is optional. A new key is then reported within half of this time if it is marked, and otherwise not
	// before this time. The state thus gets a mark before the notes that follow it on other managers.
	MarkLead time.Duration
	// Report makes up to Batch spans, the earliest first, part of the state.
	Report func(ctx context.Context, batch []Span[K]) error
	Batch  int
	Logger *slog.Logger
}

// Recorder remembers when the things of one kind happened. Its methods may be called by many goroutines at once.
type Recorder[K comparable] struct {
	cfg Config[K]

	mu      sync.Mutex
	of      map[K]*entry
	owned   map[string]int
	dropped int // notes that found no room

	newMark atomic.Bool // a key that was never reported has a mark
}

// entry has zero times for what there isn't.
type entry struct {
	detail   string
	first    time.Time // of what wasn't reported yet
	last     time.Time
	marked   time.Time
	reported time.Time // the last that the state knows of
}

// New makes a Recorder that Run lets report.
func New[K comparable](cfg Config[K]) *Recorder[K] {
	return &Recorder[K]{cfg: cfg, of: make(map[K]*entry), owned: make(map[string]int)}
}

// Note says that something happens now. It returns false if there is no space for the key.
func (r *Recorder[K]) Note(key K, detail string) bool { return r.note(key, detail, false) }

// Mark is Note for an event whose time the span must keep.
func (r *Recorder[K]) Mark(key K, detail string) bool { return r.note(key, detail, true) }

func (r *Recorder[K]) note(key K, detail string, mark bool) bool {
	now := time.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.of[key]
	if e == nil {
		if len(r.of) >= r.cfg.Max || r.cfg.Owner != nil && r.owned[r.cfg.Owner(key)] >= r.cfg.MaxOwned {
			r.dropped++
			return false
		}
		r.countOwned(key, 1)
		e = &entry{}
		r.of[key] = e
	}
	if e.first.IsZero() {
		e.first, e.detail = now, detail
	}
	if e.last = now; mark {
		e.marked = now
		r.newMark.CompareAndSwap(false, e.reported.IsZero())
	}
	return true
}

func (r *Recorder[K]) countOwned(key K, change int) {
	if r.cfg.Owner == nil {
		return
	}
	owner := r.cfg.Owner(key)
	if r.owned[owner] += change; r.owned[owner] == 0 {
		delete(r.owned, owner)
	}
}

// Last is when something happened last; zero where that isn't remembered.
func (r *Recorder[K]) Last(key K) time.Time {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.of[key]; e != nil {
		return e.last
	}
	return time.Time{}
}

// Run reports what was noted until ctx ends, and then the rest.
func (r *Recorder[K]) Run(ctx context.Context) error {
	tick := time.NewTicker(r.cfg.Every)
	defer tick.Stop()
	marks := time.Tick(r.cfg.MarkLead / 2) // nil for 0
	for {
		select {
		case <-marks:
			if r.newMark.Swap(false) {
				r.report(ctx, repeatAfter)
			}
		case <-tick.C:
			r.report(ctx, repeatAfter)
		case <-ctx.Done():
			r.report(context.WithoutCancel(ctx), 0)
			return nil
		}
	}
}

func (r *Recorder[K]) report(ctx context.Context, repeat time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	for batch := range slices.Chunk(r.due(repeat), r.cfg.Batch) {
		if err := r.cfg.Report(ctx, batch); err != nil {
			r.cfg.Logger.Debug("cannot store a report yet; will retry", "of", r.cfg.Of, "number", len(batch),
				"error", err)
			return
		}
		r.settle(batch)
	}
}

// due lists what is to be reported and forgets what has ended.
func (r *Recorder[K]) due(repeat time.Duration) (list []Span[K]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for key, e := range r.of {
		switch {
		case r.isDue(e, repeat):
			list = append(list, Span[K]{key, e.detail, e.first.UTC().Round(0), e.last.UTC().Round(0),
				!e.reported.IsZero(), e.marked.UTC().Round(0)})
		case e.first.IsZero() && time.Since(e.last) >= forgetAfter:
			delete(r.of, key)
			r.countOwned(key, -1)
		}
	}
	if r.dropped > 0 {
		r.cfg.Logger.Warn("the report buffer is full; dropped some entries", "of", r.cfg.Of, "number", r.dropped)
		r.dropped = 0
	}
	slices.SortFunc(list, func(a, b Span[K]) int { return a.First.Compare(b.First) })
	return list
}

func (r *Recorder[K]) isDue(e *entry, repeat time.Duration) bool {
	if repeat > 0 && e.reported.IsZero() && e.marked.IsZero() && time.Since(e.first) < r.cfg.MarkLead {
		return false
	}
	return !e.first.IsZero() && (e.reported.IsZero() || time.Since(e.reported) >= repeat ||
		r.cfg.Pause > 0 && e.first.Sub(e.reported) > r.cfg.Pause)
}

// settle notes that the state knows these. There may have been more meanwhile.
func (r *Recorder[K]) settle(batch []Span[K]) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, s := range batch {
		e := r.of[s.Key]
		e.reported, e.first = s.Last, time.Time{}
		if e.marked.Equal(s.Marked) {
			e.marked = time.Time{}
		}
		if e.last.After(s.Last) {
			e.first = e.last
		}
	}
}
