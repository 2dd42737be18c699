package proxy

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"
)

const (
	// lossCheck is how often a waiting request checks whether its replica's host is still reachable.
	lossCheck = 100 * time.Millisecond
	// failoverTimeout is how long a request keeps dialing further replicas.
	failoverTimeout = 2 * dialTimeout
)

// Failover links a Target to the other replicas of its app. Its methods are called concurrently and must not block.
type Failover interface {
	// Next returns the best replica that the request has not tried, which has a Failover of its own.
	Next() (Target, bool)
	// Unreachable reports whether the target's host has stopped responding.
	Unreachable() bool
	// Stay is called when a request has connected to the target, so that the visitor's next ones follow it.
	Stay()
}

// lost reports whether to stop waiting for a replica. A slow app is no reason, and neither is an unreachable host
// without an alternative, because it may recover.
func lost(f Failover) bool {
	if !f.Unreachable() {
		return false
	}
	next, ok := f.Next()
	return ok && !next.Failover.Unreachable()
}

// poll calls check every lossCheck until it returns false. stop waits for a call in progress.
func poll(check func() (again bool)) (stop func()) {
	var mu sync.Mutex
	var timer *time.Timer
	mu.Lock()
	defer mu.Unlock()
	timer = time.AfterFunc(lossCheck, func() {
		mu.Lock()
		defer mu.Unlock()
		if timer != nil && check() {
			timer.Reset(lossCheck)
		}
	})
	return func() {
		mu.Lock()
		defer mu.Unlock()
		timer.Stop()
		timer = nil
	}
}

// cancelIfLost cancels a dial once its replica is lost.
func cancelIfLost(f Failover, cancel func()) (stop func()) {
	return poll(func() bool {
		if !lost(f) {
			return true
		}
		cancel()
		return false
	})
}

// connectAny connects to t or, failing that, to another replica, which it stores in t. No part of the request has been
// sent yet, so this is safe for every method.
func (s *Server) connectAny(ctx context.Context, t *Target, reuse bool) (*backend, error) {
	b, err := s.connect(ctx, *t, reuse)
	if err == nil {
		return b, nil
	}
	began := time.Now()
	for err != nil && ctx.Err() == nil && time.Since(began) < failoverTimeout && s.failOver(t, err) {
		b, err = s.connect(ctx, *t, reuse)
	}
	return b, err
}

// failOver replaces t with the next replica that is within its limits, and counts the request there instead.
func (s *Server) failOver(t *Target, cause error) bool {
	for f := t.Failover; f != nil; {
		next, ok := f.Next()
		if !ok {
			break
		}
		// The request has already waited for its turn.
		if status, _ := s.loads.enter(next.Instance, s.cfg.Limits(), time.Now()); status != 0 {
			f = next.Failover
			continue
		}
		s.log.Debug("trying another replica", "container", t.Container, "node", t.Node, "request", t.Request,
			"error", cause)
		s.loads.leave(t.Instance)
		next.Request, next.Cookie, next.CookieLife = t.Request, t.Cookie, t.CookieLife
		*t = next
		return true
	}
	return false
}

// abandonIfLost interrupts a repeatable request whose replica is lost, and reports whether it still awaits a response.
func (x *exchange) abandonIfLost() (waiting bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.answered && !x.abandoned && lost(x.target.Failover) {
		x.abandoned = true
		x.backend.kill()
	}
	return !x.answered
}

// reconnect provides a new connection for a request that got no response. It fails if the request cannot be repeated.
func (x *exchange) reconnect(cause error) error {
	x.mu.Lock()
	gone, abandoned := x.gone, x.abandoned
	x.mu.Unlock()
	if gone || !x.req.isRepeatable() || errors.Is(cause, os.ErrDeadlineExceeded) ||
		!abandoned && !x.backend.untouched() {
		return cause
	}
	t := x.target
	switch {
	case abandoned:
		x.s.failOver(&t, cause)
	case x.backend.reused: // the app may just have closed an idle connection
	case x.repeated || !x.s.failOver(&t, cause):
		return cause
	default:
		x.repeated = true // only once, or a request that crashes the app would take down every replica
	}
	b, err := x.s.connectAny(x.c.run.ctx, &t, false)
	x.mu.Lock()
	x.target = t
	x.mu.Unlock()
	if err == nil {
		x.use(b)
	}
	return err
}
