package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

const (
	// The interval between probes is a hundredth of the time waited so far, within these bounds. A refused connection
	// costs microseconds, and users wait for half an interval on average.
	minProbeInterval = 5 * time.Millisecond
	maxProbeInterval = 5 * time.Second
	// diagnoseInterval is the minimum time between searches for the ports that an app listens on instead.
	diagnoseInterval = 2 * time.Second
	// overdueAfter is when a closed port is worth a warning, even if the app listens nowhere else.
	overdueAfter = time.Minute
)

// readiness probes the port of each running app until it accepts a TCP connection. It sends no data, so it works with
// every protocol, unless the order has asked for wire.Spec.Probe.
type readiness struct {
	agent  *Agent
	ctx    context.Context
	cancel context.CancelFunc
	all    sync.WaitGroup
	// ask is Engine.AskListening, except in tests. asking has a slot for each call.
	ask    func(ctx context.Context, dockerID string) ([]netip.AddrPort, error)
	asking chan struct{}

	mu     sync.Mutex
	probes map[string]*probe // by Docker ID
}

type probe struct {
	cancel context.CancelFunc
	ended  <-chan struct{}  // nil if it never ran
	closed *wire.ClosedPort // nil once the port is open; replaced, never modified
	// findings are the result of wire.Spec.Check.
	findings []wire.Finding
	started  time.Time // of the process
	ports    hiddenPorts
}

func newReadiness(a *Agent) *readiness {
	r := &readiness{agent: a, probes: make(map[string]*probe)}
	r.ask, r.asking = a.engine.AskListening, make(chan struct{}, maxPortHelpers)
	r.ctx, r.cancel = context.WithCancel(context.Background())
	return r
}

// stop cancels all probes and waits for them.
func (r *readiness) stop() {
	r.mu.Lock()
	r.cancel()
	r.mu.Unlock()
	r.all.Wait()
}

// annotate sets o.Closed and o.Findings, and starts or cancels the Docker container's probe.
func (r *readiness) annotate(o *wire.Observed) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if o.Port != 0 { // also for a process that has exited immediately, because its start is reported as running
		o.Closed = &wire.ClosedPort{Port: o.Port}
	}
	switch p := r.probes[o.DockerID]; {
	case p != nil && isRunning(*o):
		o.Closed, o.Findings = p.closed, p.findings
	case p != nil:
		p.cancel()
		delete(r.probes, o.DockerID)
	case isRunning(*o) && r.agent.suspender.Suspended(o.DockerID): // by an earlier process; a probe would resume it
		r.probes[o.DockerID], o.Closed = &probe{cancel: func() {}}, nil
	case isRunning(*o) && o.Port != 0 && r.ctx.Err() == nil:
		ctx, cancel := context.WithCancel(r.ctx)
		p, app := &probe{cancel: cancel, ended: ctx.Done(), closed: o.Closed, started: o.StartedAt}, *o
		r.probes[o.DockerID] = p
		r.all.Go(func() {
			defer cancel()
			r.await(ctx, p, app)
		})
	}
}

// wait returns once a Docker container is no longer being probed, or ctx has ended.
func (r *readiness) wait(ctx context.Context, dockerID string) {
	r.mu.Lock()
	p := r.probes[dockerID]
	r.mu.Unlock()
	if p != nil && p.ended != nil {
		select {
		case <-p.ended:
		case <-ctx.Done():
		}
	}
}

func (r *readiness) await(ctx context.Context, p *probe, o wire.Observed) {
	if addr, err := netip.ParseAddr(o.IP); err == nil && r.agent.cfg.Firewall != nil {
		firewall.ForgetNeighbor(addr)
	}
	began, diagnosed, last := time.Now(), time.Now(), o.Closed
	for {
		switch open, err := r.agent.engine.Accepts(ctx, o.DockerID, o.Port); {
		case open:
			if o.Probe != "" && !r.awaitResponse(ctx, p, o) {
				return
			}
			r.report(ctx, p, o, nil)
			r.agent.hearts.askNow(o.DockerID)
			return
		case errors.Is(err, engine.ErrNotFound): // no event reports a removal while Docker is unavailable
			r.annotate(&wire.Observed{DockerID: o.DockerID})
			return
		case time.Since(diagnosed) >= diagnoseInterval:
			diagnosed = time.Now()
			to := wire.ProxyHeader{Container: o.Container, DockerID: o.DockerID, Port: o.Port}
			listening, unknown := r.listening(ctx, to, 0)
			now := &wire.ClosedPort{Port: o.Port, Listening: listening}
			now.Overdue = time.Since(o.StartedAt) >= overdueAfter
			now.Unknown = unknown && now.Overdue // nobody sees it earlier, so it is not worth a report
			if now.Overdue != last.Overdue || now.Unknown != last.Unknown ||
				!slices.Equal(now.Listening, last.Listening) {
				last = now
				r.report(ctx, p, o, now)
				// Back off, so that an app that keeps changing its ports cannot flood the Raft log.
				diagnosed = diagnosed.Add(time.Since(began))
			}
		}
		if backoff.Sleep(ctx, min(max(time.Since(began)/100, minProbeInterval), maxProbeInterval)) != nil {
			return
		}
	}
}

// report sends a probe's result to the leader. If that fails, the next inventory carries it.
func (r *readiness) report(ctx context.Context, p *probe, o wire.Observed, closed *wire.ClosedPort) {
	r.mu.Lock()
	p.closed = closed
	r.mu.Unlock()
	if err := r.agent.observe(ctx, o.Container, o.DockerID); err != nil && ctx.Err() == nil {
		r.agent.logger.Warn("an app's readiness could not be reported", "container", o.Container, "error", err)
	}
}
