package agent

import (
	"context"
	"sync"
	"time"
)

// leaseLook is how often the lease's end is looked for. A container is placed elsewhere later than that after it.
const leaseLook = 250 * time.Millisecond

// lease says whether this host may serve its containers to visitors.
//
// A leader has confirmed what the host has, and nobody else starts its containers before the lease has run out. After
// that they may run elsewhere, so a host that hears of no manager at all serves nothing until a leader has looked at
// what it has. A host that hears of managers, but of no leader, goes on: that is how apps survive the loss of the
// quorum. Where it was without any before, it serves only visitors of managers that have no leader either.
type lease struct {
	mu        sync.Mutex
	until     time.Time
	confirmed bool
	tolerated bool            // not confirmed, and serving visitors of managers without a leader
	serving   context.Context // ends when serving must
	stop      context.CancelFunc
}

func newLease() *lease {
	l := &lease{}
	l.serving, l.stop = context.WithCancel(context.Background())
	l.stop()
	return l
}

// extend confirms what the host has, until then.
func (l *lease) extend(until time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.until = until
	if !l.confirmed && !l.tolerated {
		l.serving, l.stop = context.WithCancel(context.Background())
	}
	l.confirmed, l.tolerated = true, false // what doesn't belong here was removed before, with its visitors
}

// hold returns the context for serving a visitor, whose manager may be leaderless; ok is false where the visitor may
// not be served.
func (l *lease) hold(leaderless bool) (ctx context.Context, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if leaderless && !l.confirmed && !l.tolerated {
		l.tolerated = true
		l.serving, l.stop = context.WithCancel(context.Background())
	}
	return l.serving, l.confirmed || leaderless
}

// lapse ends serving if the lease has run out, and tells whether it did.
func (l *lease) lapse(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.confirmed && !l.tolerated || now.Before(l.until) {
		return false
	}
	l.confirmed, l.tolerated = false, false
	l.stop()
	return true
}

// mindLease ends serving when the lease has run out while no manager is in sight.
func (a *Agent) mindLease(ctx context.Context) {
	tick := time.NewTicker(leaseLook)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			if !a.conns.any() && a.lease.lapse(now) {
				a.logger.Warn("the lease expired without contact to any manager; containers keep running, but are " +
					"not served until a leader confirms this host's inventory")
			}
		case <-ctx.Done():
			a.lease.mu.Lock()
			a.lease.stop()
			a.lease.mu.Unlock()
			return
		}
	}
}
