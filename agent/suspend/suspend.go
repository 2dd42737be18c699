// Package suspend pauses idle apps, and resumes them when they are needed. The leader only supplies each instance's idle
// time, so resuming an unclaimed app depends on nothing but the local Docker Engine.
//
// Invariants:
//   - An app is never suspended while it is starting, failing its health check, computing or connected, or while an order
//     for its instance is in progress.
//   - A suspension is on disk before Docker pauses, so a restarted agent never takes it for a user's pause.
//   - A failed resumption is retried.
//   - Either a visitor resumes an app or the leader claims it for a stop, never both.
package suspend

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

// Config is what a Suspender works with.
type Config struct {
	Engine *engine.Engine
	// Dir has a file for each suspended Docker container.
	Dir    string
	Logger *slog.Logger
}

// Suspender tracks the running apps of a Docker host.
type Suspender struct {
	cfg Config

	mu          sync.Mutex
	apps        map[string]*app          // by Docker ID
	after       map[string]time.Duration // by instance; nil until a leader has sent it
	connections map[string]int           // by Docker ID
	orders      map[string]int           // by instance
}

// app is a Docker container that runs or is suspended. Suspender.mu guards its variable fields.
type app struct {
	id, instance string
	// turn is held while the app is being suspended or resumed.
	turn chan struct{}

	ready   bool      // it has started and passes its health check
	gone    bool      // it no longer runs, and remains only until its suspension is cleared
	used    time.Time // the last use or computation
	record  *record   // set from before the pause until after the unpause
	resumes bool      // a resumption has begun or failed
	claimed bool      // the leader is stopping it
	suspect bool      // it was observed unpaused, although it has a record

	checking bool
	due      time.Time
	// Only the current check uses these.
	last     sample
	refusals int
	retry    time.Time
}

func newApp(dockerID, instance string) *app {
	return &app{id: dockerID, instance: instance, turn: make(chan struct{}, 1), used: time.Now()}
}

// New returns a Suspender that continues the suspensions of an earlier process.
func New(cfg Config) *Suspender {
	s := &Suspender{
		cfg:         cfg,
		apps:        make(map[string]*app),
		connections: make(map[string]int),
		orders:      make(map[string]int),
	}
	for id, r := range loadRecords(cfg.Dir) {
		a := newApp(id, r.Instance)
		a.record, a.resumes = r, r.Instance == ""
		s.apps[id] = a
		cfg.Engine.MarkFrozen(id, engine.ForSuspension)
	}
	return s
}

// Configure sets the idle time after which each instance is suspended. All other instances are resumed.
func (s *Suspender) Configure(after map[string]time.Duration) {
	if after == nil {
		after = map[string]time.Duration{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.after = after
}

// Observe follows a Docker container, and sets o.Suspended. Readiness and health must already be in o.
func (s *Suspender) Observe(o *wire.Observed) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a, running := s.apps[o.DockerID], o.State == "running"
	switch {
	case a == nil && !running:
		return
	case a == nil:
		a = newApp(o.DockerID, o.Container)
		s.apps[a.id] = a
	}
	ready := running && o.Closed == nil && !o.Silent
	if ready && !a.ready {
		a.used = time.Now()
	}
	a.ready, a.gone = ready, !running
	switch {
	case a.record == nil:
	case o.Frozen:
		o.Suspended = &wire.Suspension{Idle: max(0, time.Since(a.record.IdleSince)), Memory: a.record.Memory}
	default:
		a.suspect = true
	}
}

// Suspended reports whether a Docker container is suspended, which implies that its app was ready.
func (s *Suspender) Suspended(dockerID string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.apps[dockerID]
	return a != nil && a.record != nil
}

// ErrStopping is the result of Connect for a claimed app.
var ErrStopping = errors.New("the suspended app is being stopped")

// Claim reserves suspended instances for a stop, and releases all others. It returns those that it cannot reserve,
// because they have resumed or are about to.
func (s *Suspender) Claim(instances []string) (resumed []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	claimed := make(map[string]bool)
	for _, a := range s.apps {
		asleep := a.record != nil && !a.resumes && s.connections[a.id] == 0 && s.orders[a.instance] == 0
		if a.claimed = (a.claimed || asleep) && slices.Contains(instances, a.instance); a.claimed {
			claimed[a.instance] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(instances), func(id string) bool { return claimed[id] })
}

// Connect resumes an app if necessary, and keeps it running until done is called, which is required after an error too.
func (s *Suspender) Connect(ctx context.Context, dockerID string) (done func(), err error) {
	s.mu.Lock()
	a := s.apps[dockerID]
	if a != nil && a.claimed {
		s.mu.Unlock()
		return func() {}, ErrStopping
	}
	s.connections[dockerID]++
	suspended := a != nil && a.record != nil
	s.mu.Unlock()
	if suspended {
		err = s.resume(ctx, a)
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		decrement(s.connections, dockerID)
		if a := s.apps[dockerID]; a != nil {
			a.used = time.Now()
		}
	}, err
}

// Yield resumes an instance for an order, and keeps it running until done is called, which is required after an error
// too.
func (s *Suspender) Yield(ctx context.Context, instance string) (done func(), err error) {
	s.mu.Lock()
	s.orders[instance]++
	var suspended []*app
	for _, a := range s.apps {
		if a.instance == instance && a.record != nil {
			suspended = append(suspended, a)
		}
	}
	s.mu.Unlock()
	for _, a := range suspended {
		err = errors.Join(err, s.resume(ctx, a))
	}
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		decrement(s.orders, instance)
	}, err
}

func decrement(counts map[string]int, key string) {
	if counts[key]--; counts[key] == 0 {
		delete(counts, key)
	}
}

// needed reports whether an app must run. The caller holds s.mu.
func (s *Suspender) needed(a *app) bool {
	return a.gone || s.connections[a.id] > 0 || s.orders[a.instance] > 0 || s.after != nil && s.after[a.instance] <= 0
}

// suspend pauses an app, unless it was used after r.IdleSince.
func (s *Suspender) suspend(ctx context.Context, a *app, r *record) error {
	a.turn <- struct{}{} // a resumption holds it for one Docker call at most
	defer func() { <-a.turn }()
	s.mu.Lock()
	idle := !s.needed(a) && a.ready && !a.used.After(r.IdleSince)
	if idle {
		a.record = r
	}
	s.mu.Unlock()
	if !idle {
		return nil
	}
	err := r.save(s.cfg.Dir, a.id)
	if err == nil {
		// After a canceled call, Docker could still pause when the thaw has already found nothing to do.
		err = s.cfg.Engine.Freeze(context.WithoutCancel(ctx), a.id, engine.ForSuspension)
	}
	if err != nil {
		return errors.Join(err, s.thaw(ctx, a))
	}
	return nil
}

func (s *Suspender) resume(ctx context.Context, a *app) error {
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
		return s.thaw(ctx, a)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// thaw ends a suspension. The caller holds a.turn.
func (s *Suspender) thaw(ctx context.Context, a *app) error {
	s.mu.Lock()
	suspended := a.record != nil
	s.mu.Unlock()
	if !suspended {
		return nil
	}
	err := s.cfg.Engine.Thaw(ctx, a.id, engine.ForSuspension)
	if err == nil {
		removeRecord(s.cfg.Dir, a.id)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.resumes = err != nil; err == nil {
		a.record, a.suspect, a.used = nil, false, time.Now()
	}
	return err
}
