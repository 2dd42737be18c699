package suspend

import (
	"context"
	"errors"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	tick         = 250 * time.Millisecond
	checksAtOnce = 8
	// A running app is sampled four times within its idle time, and at least every maxSampleInterval.
	maxSampleInterval = 15 * time.Second
	// Suspended apps are polled every minPollInterval. If there are many, each takes pollShare, to spare Docker.
	minPollInterval = 2 * time.Second
	pollShare       = 100 * time.Millisecond
	// An app is busy if it uses this many CPUs, or network bytes per second, between two samples.
	busyCPUs    = 0.02
	busyNetwork = 16 << 10
	// The wait after a refused suspension doubles from firstRetry, up to the idle time or longestRetry.
	firstRetry   = 5 * time.Second
	longestRetry = 1024 * firstRetry
)

type sample struct {
	wire.UsageSample
	at time.Time
}

func (b sample) busySince(a sample) bool {
	seconds := b.at.Sub(a.at).Seconds()
	return float64(b.CPU-a.CPU)/1e9 >= busyCPUs*seconds ||
		float64(b.Received-a.Received+b.Sent-a.Sent) >= busyNetwork*seconds
}

// Run suspends and resumes apps until ctx ends. Suspended apps then stay suspended.
func (s *Suspender) Run(ctx context.Context) {
	var checks sync.WaitGroup
	defer checks.Wait()
	slots := make(chan struct{}, checksAtOnce)
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		for _, a := range s.due(cap(slots) - len(slots)) {
			slots <- struct{}{}
			checks.Go(func() {
				defer func() { <-slots }()
				s.check(ctx, a)
			})
		}
	}
}

// due selects up to limit apps to check, and forgets those that no longer run.
func (s *Suspender) due(limit int) (list []*app) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for id, a := range s.apps {
		switch {
		case a.checking:
		case a.record == nil && a.gone:
			delete(s.apps, id)
		case len(list) >= limit || now.Before(a.due):
		case a.record != nil || a.ready && !s.needed(a) && s.after != nil:
			a.checking = true
			list = append(list, a)
		}
	}
	return list
}

func (s *Suspender) check(ctx context.Context, a *app) {
	s.mu.Lock()
	r := a.record
	s.mu.Unlock()
	var err error
	if r == nil {
		err = s.checkRunning(ctx, a)
	} else {
		err = s.checkSuspended(ctx, a, r)
	}
	gone := errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrNotRunning)
	if err != nil && !gone && ctx.Err() == nil && !errors.Is(err, engine.ErrUnavailable) {
		s.cfg.Logger.Warn("cannot suspend or resume an app; retrying", "container", a.instance, "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	a.checking, a.gone = false, a.gone || gone
	a.due = time.Now().Add(s.interval(a))
}

// interval returns the time until an app's next check. The caller holds s.mu.
func (s *Suspender) interval(a *app) time.Duration {
	if a.record == nil {
		return min(s.after[a.instance]/4, maxSampleInterval)
	}
	var suspended time.Duration
	for _, other := range s.apps {
		if other.record != nil {
			suspended++
		}
	}
	return max(minPollInterval, suspended*pollShare)
}

func (s *Suspender) sample(ctx context.Context, a *app) (sample, error) {
	usage, err := s.cfg.Engine.Sample(ctx, a.id)
	return sample{usage, time.Now()}, err
}

// checkRunning suspends an app that has been idle for long enough.
func (s *Suspender) checkRunning(ctx context.Context, a *app) error {
	now, err := s.sample(ctx, a)
	if err != nil {
		return err
	}
	// Time without samples does not count as idle, because the average over a long gap would hide a computation.
	busy := now.at.Sub(a.last.at) > 2*maxSampleInterval || now.busySince(a.last)
	a.last = now
	s.mu.Lock()
	if busy {
		a.used = now.at
	}
	used, after := a.used, s.after[a.instance]
	s.mu.Unlock()
	if now.at.Sub(used) < after {
		a.refusals = 0
		return nil
	}
	if busy || now.at.Before(a.retry) || s.cfg.Engine.Frozen(a.id) {
		return nil
	}
	// Looking for connections takes a helper container, so an app that keeps one open is not asked at each check.
	a.refusals++
	a.retry = now.at.Add(backoff.Policy{First: firstRetry, Max: min(after, longestRetry)}.Delay(a.refusals))
	if connected, err := s.cfg.Engine.Connected(ctx, a.id); err != nil || connected {
		return err
	}
	final, err := s.sample(ctx, a)
	if err != nil || final.Sent != now.Sent || final.busySince(now) {
		return err
	}
	return s.suspend(ctx, a, &record{Instance: a.instance, IdleSince: used, Memory: final.Memory, Sent: final.Sent})
}

// checkSuspended resumes an app for reasons other than a visitor or an order: suspension was turned off, another
// container is connecting, or the Docker container is no longer paused.
func (s *Suspender) checkSuspended(ctx context.Context, a *app, r *record) error {
	s.mu.Lock()
	needed, suspect := s.needed(a) || a.resumes, a.suspect
	a.suspect = false
	s.mu.Unlock()
	if !needed && suspect { // the observation may predate the pause
		o, err := s.cfg.Engine.Inspect(ctx, a.id)
		needed = err != nil || !o.Frozen
	}
	if !needed {
		now, err := s.sample(ctx, a)
		if err != nil || now.Sent == r.Sent {
			return err
		}
	}
	s.mu.Lock()
	claimed := a.claimed
	a.resumes = a.resumes || !claimed && a.record != nil
	s.mu.Unlock()
	if claimed {
		return nil
	}
	return s.resume(ctx, a)
}
