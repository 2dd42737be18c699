package operation

import (
	"context"
	"iter"
	"sync"
	"time"
)

// Group runs background work by key, and keeps each key's latest result. A reconcile loop calls Ensure for the work
// that it needs and Retain to drop the rest, so it never waits. The executor runs records in a Group. Work that derives
// from other state, such as the image of a pending start, uses one directly and needs no record.
type Group[K comparable, R any] struct {
	ctx     context.Context
	changed func()
	running sync.WaitGroup

	mu      sync.Mutex
	entries map[K]*entry[R]
}

// Attempts is the status of the work for one key.
type Attempts[R any] struct {
	Running bool
	// Finished counts the attempts that have returned. The other fields describe the last of them.
	Finished     int
	Result       R
	Err          error
	Began, Ended time.Time
}

// Work is one attempt. last has the outcome of the previous one. Work must return soon after ctx ends.
type Work[R any] func(ctx context.Context, last Attempts[R]) (R, error)

type entry[R any] struct {
	Attempts[R]
	cancel context.CancelCauseFunc
}

// NewGroup returns a Group whose work ends with ctx. changed is called after each attempt, and must not block.
func NewGroup[K comparable, R any](ctx context.Context, changed func()) *Group[K, R] {
	return &Group[K, R]{ctx: ctx, changed: changed, entries: make(map[K]*entry[R])}
}

// Ensure starts work if the key is new, or if its last attempt has finished and again reports that another is due.
// again is optional and must not use the Group. Ensure returns the status afterwards.
func (g *Group[K, R]) Ensure(key K, again func(Attempts[R]) bool, work Work[R]) Attempts[R] {
	g.mu.Lock()
	defer g.mu.Unlock()
	e := g.entries[key]
	switch {
	case e != nil && (e.Running || again == nil || !again(e.Attempts)):
		return e.Attempts
	case g.ctx.Err() != nil: // Wait may have returned, and no result will come
		return Attempts[R]{Running: true}
	case e == nil:
		e = &entry[R]{}
		g.entries[key] = e
	}
	ctx, cancel := context.WithCancelCause(g.ctx)
	last := e.Attempts
	e.Running, e.cancel = true, cancel
	g.running.Go(func() {
		defer cancel(nil)
		began := time.Now()
		result, err := work(ctx, last)
		if g.ctx.Err() != nil { // the error says nothing about the work
			return
		}
		g.mu.Lock()
		e.Attempts = Attempts[R]{Finished: last.Finished + 1, Result: result, Err: err, Began: began, Ended: time.Now()}
		g.mu.Unlock()
		g.changed()
	})
	return e.Attempts
}

// Get returns the status of a key.
func (g *Group[K, R]) Get(key K) (a Attempts[R], ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e := g.entries[key]; e != nil {
		return e.Attempts, true
	}
	return a, false
}

// All yields the status of every key. The loop must not use the Group.
func (g *Group[K, R]) All() iter.Seq2[K, Attempts[R]] {
	return func(yield func(K, Attempts[R]) bool) {
		g.mu.Lock()
		defer g.mu.Unlock()
		for key, e := range g.entries {
			if !yield(key, e.Attempts) {
				return
			}
		}
	}
}

// Partial replaces a key's result while an attempt runs, so that the work can show its progress.
func (g *Group[K, R]) Partial(key K, result R) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e := g.entries[key]; e != nil && e.Running {
		e.Result = result
	}
}

// Cancel ends the context of a key's running attempt. Its result is kept.
func (g *Group[K, R]) Cancel(key K, cause error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if e := g.entries[key]; e != nil {
		e.cancel(cause)
	}
}

// Retain cancels and forgets the keys that keep rejects. keep must not use the Group.
func (g *Group[K, R]) Retain(keep func(K, Attempts[R]) bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for key, e := range g.entries {
		if !keep(key, e.Attempts) {
			e.cancel(nil)
			delete(g.entries, key)
		}
	}
}

// Wait returns when all attempts have returned. Call it after the Group's context has ended.
func (g *Group[K, R]) Wait() {
	g.Retain(func(K, Attempts[R]) bool { return false }) // also waits for an Ensure that found the context alive
	g.running.Wait()
}
