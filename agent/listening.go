package agent

import (
	"context"
	"errors"
	"net/netip"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

const (
	// maxPortHelpers bounds the concurrent helper containers that look for listening ports.
	maxPortHelpers = 2
	// The first helper starts firstLookAfter after the app, so that fast apps need none. The pause between two helpers
	// is half of the app's age, within minLookPause and maxLookPause.
	firstLookAfter = time.Second
	minLookPause   = 5 * time.Second
	maxLookPause   = 2 * time.Minute
	// firstLookWait is how long a refused visitor waits for the first result.
	firstLookWait = 3 * time.Second
)

// hiddenPorts caches the ports of an app whose processes the agent cannot see. readiness.mu guards it.
type hiddenPorts struct {
	found []netip.AddrPort
	known bool
	busy  bool
	next  time.Time     // of the next helper, at the earliest
	first chan struct{} // closed when the first helper has finished; nil before it starts
}

// listening is where an app listens that doesn't accept connections at its port. It is empty if visitors will reach
// the app in a moment, because it has just begun to listen. It waits for a helper container for at most wait.
func (r *readiness) listening(ctx context.Context, to wire.ProxyHeader,
	wait time.Duration) (all []string, unknown bool) {
	found, err := r.agent.engine.Listening(ctx, to.DockerID)
	known := err == nil
	if errors.Is(err, engine.ErrHidden) {
		found, known = r.hiddenListening(ctx, to, wait)
	} else if err != nil {
		r.agent.logger.Debug("cannot determine an app's listening ports", "container", to.Container, "error", err)
	}
	for _, at := range found {
		if at.Addr().IsUnspecified() && int(at.Port()) == to.Port {
			return nil, false
		}
		if len(all) < wire.MaxListening {
			all = append(all, at.String())
		}
	}
	return all, !known
}

// hiddenListening returns the last result, and starts a helper in the background if one is due.
func (r *readiness) hiddenListening(ctx context.Context, to wire.ProxyHeader,
	wait time.Duration) (found []netip.AddrPort, known bool) {
	r.mu.Lock()
	p := r.probes[to.DockerID]
	if p == nil {
		r.mu.Unlock()
		return nil, false
	}
	r.lookIfDue(p, to)
	first := p.ports.first
	r.mu.Unlock()
	if first != nil {
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		select {
		case <-first:
		case <-ctx.Done():
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return p.ports.found, p.ports.known
}

// lookIfDue needs r.mu. If no slot is free, a later call starts the helper.
func (r *readiness) lookIfDue(p *probe, to wire.ProxyHeader) {
	ports := &p.ports
	if ports.busy || time.Now().Before(ports.next) || time.Since(p.started).Abs() < firstLookAfter ||
		r.ctx.Err() != nil {
		return
	}
	select {
	case r.asking <- struct{}{}:
	default:
		return
	}
	done := make(chan struct{})
	if ports.busy = true; ports.first == nil {
		ports.first = done
	}
	r.all.Go(func() {
		defer close(done)
		found, err := r.ask(r.ctx, to.DockerID)
		<-r.asking
		if err != nil && r.ctx.Err() == nil { // no warning, because the app may just have exited
			r.agent.logger.Info("cannot determine an app's listening ports", "container", to.Container, "error", err)
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		ports.found, ports.known, ports.busy = found, err == nil, false
		ports.next = time.Now().Add(min(max(time.Since(p.started)/2, minLookPause), maxLookPause))
	})
}
