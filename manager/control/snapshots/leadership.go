package snapshots

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/operation"
)

const (
	// leaderPatience is how long work waits for a new leader to be ready, and recheckEvery how often it checks.
	leaderPatience = 30 * time.Second
	recheckEvery   = 100 * time.Millisecond
)

// Automatic and on-demand snapshots each have these limits, so neither can starve the other. An owner, which is a
// visitor or a project, gets one of each kind at a time.
const (
	maxSnapshots        = 4
	maxSnapshotsPerHost = 2
)

func newSlots() *limiter.Limiter { return limiter.New(maxSnapshots, maxSnapshotsPerHost, 1) }

// slotKeys returns the host and the owner that a snapshot counts against.
func slotKeys(r *state.SnapshotRepository, source state.SnapshotSource) []string {
	return []string{source.Node, cmp.Or(r.Owner, r.Volume.Project)}
}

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
	purpose    purpose
	repository string
	cancel     context.CancelCauseFunc
}

var (
	errNotLeading = fault.New(fault.Unavailable, "The leader has changed. Try again in a few seconds.")
	errPreempted  = errors.New("another operation needs the repository")
	errErased     = msg.Error("the snapshots of the volume have been erased")
)

// leadership is the state of one term as the leader.
type leadership struct {
	*Controller
	ctx     context.Context
	began   time.Time
	running sync.WaitGroup // is added to only under mu, while ctx is alive
	wake    chan struct{}  // has the scheduler look again
	// described are the descriptors that housekeeping has written, by repository. Only it uses them.
	described map[string]descriptor
	// failingSince is when housekeeping first failed to adopt a repository, by its ID.
	failingSince map[string]time.Time
	// automatic and onDemand have the slots for snapshots; see slotKeys.
	automatic, onDemand *limiter.Limiter
	legacy              *operation.Group[string, state.Snapshot] // the requests of Method, by ID

	mu       sync.Mutex
	claims   map[string]*claim     // by repository
	released chan struct{}         // closed and replaced whenever a claim ends
	retryAt  map[string]time.Time  // by repository
	finalAt  map[string]finalRetry // the same for final snapshots
}

func (c *Controller) newLeadership(ctx context.Context) *leadership {
	return &leadership{
		Controller: c,
		ctx:        ctx,
		began:      time.Now(),
		automatic:  newSlots(),
		onDemand:   newSlots(),
		legacy:     operation.NewGroup[string, state.Snapshot](ctx, func() {}),
		wake:       make(chan struct{}, 1),
		claims:     make(map[string]*claim),
		released:   make(chan struct{}),
		retryAt:    make(map[string]time.Time),
		finalAt:    make(map[string]finalRetry),
		described:  make(map[string]descriptor),
	}
}

// Lead schedules snapshots and maintains the repositories until ctx ends. Snapshots run only meanwhile.
func (c *Controller) Lead(ctx context.Context) {
	l := c.newLeadership(ctx)
	l.running.Go(l.keepHouse)
	l.running.Go(l.repairs)
	c.current.Store(l)
	l.schedule()
	l.mu.Lock() // waits for whoever has just found ctx alive
	c.current.Store(nil)
	l.mu.Unlock()
	l.legacy.Wait()
	l.running.Wait()
}

// awaitLeadership bridges the moment between an election and the start of Lead.
func (c *Controller) awaitLeadership(ctx context.Context) (*leadership, error) {
	for deadline := time.Now().Add(leaderPatience); c.cfg.Node.Leading() && time.Now().Before(deadline); {
		if l := c.current.Load(); l != nil {
			return l, nil
		}
		if err := backoff.Sleep(ctx, recheckEvery); err != nil {
			return nil, err
		}
	}
	return nil, errNotLeading
}

// with waits for a claim, and runs f with a context that also ends with the leadership or a preemption.
func (l *leadership) with(ctx context.Context, c claim, f func(context.Context) error) error {
	for {
		run, released := l.try(ctx, c)
		if run != nil {
			return run(f)
		}
		if err := l.awaitRelease(ctx, released); err != nil {
			return err
		}
	}
}

// awaitRelease waits for a channel that try has returned.
func (l *leadership) awaitRelease(ctx context.Context, released <-chan struct{}) error {
	select {
	case <-released:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-l.ctx.Done():
		return errNotLeading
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
	if l.ctx.Err() != nil {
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
