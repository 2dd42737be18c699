package snapshots

import (
	"context"
	"errors"
	"sync"
	"time"

	"kiosc/cluster/msg"
)

// Automatic and on-demand snapshots each have these limits, so neither can starve the other. An owner, which is a
// visitor or a project, gets one of each kind at a time.
const (
	maxSnapshots        = 4
	maxSnapshotsPerHost = 2
)

// purpose is what a claim on a repository is for.
type purpose int

const (
	forMaintenance purpose = iota // yields to anything that somebody waits for
	forSchedule
	forDemand
	forRestore
	forErasure // cancels anything
)

// claim is the exclusive use of a repository.
type claim struct {
	purpose     purpose
	repository  string
	node, owner string // of a snapshot
	cancel      context.CancelCauseFunc
}

var (
	errPreempted = errors.New("another operation needs the repository")
	errErased    = msg.Error("the snapshots of the volume have been erased")
)

// leadership is the state of one term as the leader.
type leadership struct {
	*Controller
	ctx     context.Context
	running sync.WaitGroup // is added to only under mu, while ctx is alive
	wake    chan struct{}  // has the scheduler look again
	// described are the descriptors that housekeeping has written, by repository. Only it uses them.
	described map[string]descriptor

	mu        sync.Mutex
	claims    map[string]*claim // by repository
	released  chan struct{}     // closed and replaced whenever a claim ends
	forwarded map[string]*forwarded
	retryAt   map[string]time.Time  // by repository
	finalAt   map[string]finalRetry // the same for final snapshots
	demand    demand
}

func (c *Controller) newLeadership(ctx context.Context) *leadership {
	return &leadership{
		Controller: c,
		ctx:        ctx,
		wake:       make(chan struct{}, 1),
		claims:     make(map[string]*claim),
		released:   make(chan struct{}),
		forwarded:  make(map[string]*forwarded),
		retryAt:    make(map[string]time.Time),
		finalAt:    make(map[string]finalRetry),
		described:  make(map[string]descriptor),
	}
}

// Lead schedules snapshots and serves requests until ctx ends.
func (c *Controller) Lead(ctx context.Context) {
	l := c.newLeadership(ctx)
	l.running.Go(l.keepHouse)
	c.current.Store(l)
	l.schedule()
	l.mu.Lock() // waits for whoever has just found ctx alive
	c.current.Store(nil)
	l.mu.Unlock()
	l.running.Wait()
}

// with waits for a claim, and runs f with a context that also ends with the leadership or a preemption.
func (l *leadership) with(ctx context.Context, c claim, f func(context.Context) error) error {
	for {
		run, released := l.try(ctx, c)
		if run != nil {
			return run(f)
		}
		select {
		case <-released:
		case <-ctx.Done():
			return ctx.Err()
		case <-l.ctx.Done():
			return errNotLeading
		}
	}
}

// try takes a claim, which run must be called to use and release. If that is not possible, run is nil, and released
// says when to try again.
func (l *leadership) try(ctx context.Context, c claim) (run func(func(context.Context) error) error,
	released <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if holder := l.claims[c.repository]; holder != nil {
		if c.purpose == forErasure {
			holder.cancel(errErased)
		} else if holder.purpose == forMaintenance && c.purpose >= forDemand {
			holder.cancel(errPreempted)
		}
		return nil, l.released
	}
	if l.ctx.Err() != nil || !l.hasRoom(&c) {
		return nil, l.released
	}
	ctx, c.cancel = context.WithCancelCause(ctx)
	stop := context.AfterFunc(l.ctx, func() { c.cancel(errNotLeading) })
	l.claims[c.repository] = &c
	l.running.Add(1)
	return func(f func(context.Context) error) error {
		defer l.release(&c)
		defer stop()
		err := f(ctx)
		switch {
		case err != nil && l.ctx.Err() != nil:
			return errNotLeading
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx)
		}
		return err
	}, nil
}

func (l *leadership) hasRoom(c *claim) bool {
	if c.purpose != forSchedule && c.purpose != forDemand {
		return true
	}
	total, onHost := 0, 0
	for _, other := range l.claims {
		if other.purpose != c.purpose {
			continue
		}
		if other.owner == c.owner {
			return false
		}
		if total++; other.node == c.node {
			onHost++
		}
	}
	return total < maxSnapshots && onHost < maxSnapshotsPerHost
}

func (l *leadership) release(c *claim) {
	c.cancel(nil)
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.claims, c.repository)
	close(l.released)
	l.released = make(chan struct{})
	select {
	case l.wake <- struct{}{}:
	default:
	}
	l.running.Done()
}
