package agents

import (
	"context"
	"time"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// silenceCheck is how often sessions are checked for silence.
	silenceCheck = 250 * time.Millisecond
	// relaySilence is how long a manager's list of agents is trusted after its last message. It sends one per second.
	relaySilence = 3 * time.Second
	// drainCheck is how often the requests to a stopping agent are counted.
	drainCheck = 100 * time.Millisecond
)

// reachability is a node's ability to serve visitors, from best to worst.
type reachability int

const (
	serving reachability = iota
	stopping
	unreachable
)

// relay is what another manager has reported about its sessions.
type relay struct {
	impaired map[string]reachability // by node ID
	heard    time.Time
	silent   bool
}

// Reachable reports whether a node responds, and if so, whether its agent is shutting down. The result is only advice
// for routing: Dial tries the node regardless.
func (h *Hub) Reachable(node string) (reachable, shuttingDown bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.sessions[node]; s != nil {
		return !s.silent, !s.silent && s.stopping
	}
	best := unreachable
	for manager := range h.routes[node] {
		if r := h.relayed[manager]; !r.silent {
			best = min(best, r.impaired[node])
		}
	}
	return best != unreachable, best == stopping
}

// Epoch increases whenever a result of Reachable may have changed.
func (h *Hub) Epoch() uint64 { return h.epoch.Load() }

// watchSilence tracks which agents and relaying managers have stopped responding, until ctx ends.
func (h *Hub) watchSilence(ctx context.Context) {
	tick := time.NewTicker(silenceCheck)
	defer tick.Stop()
	var notified uint64
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		changed := false
		for _, s := range h.allSessions() {
			if silent := s.tunnel.Silent(); h.mark(&s.silent, silent) {
				changed = true
				s.logger.Info("the reachability of a Docker host changed", "name", s.hello.Name, "reachable", !silent)
			}
		}
		if changed {
			h.announce()
		}
		h.checkRelays()
		if epoch := h.Epoch(); epoch != notified {
			notified = epoch
			h.store.Notify(state.TopicReachability)
		}
	}
}

// mark sets a flag of a session and reports whether it changed.
func (h *Hub) mark(flag *bool, value bool) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if *flag == value {
		return false
	}
	*flag = value
	h.epoch.Add(1)
	return true
}

func (h *Hub) checkRelays() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, r := range h.relayed {
		if silent := time.Since(r.heard) > relaySilence; silent != r.silent {
			r.silent = silent
			h.epoch.Add(1)
		}
	}
}

func (h *Hub) heardFrom(manager string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.relayed[manager]; r != nil {
		r.heard = time.Now()
	}
}

func newRelay(agents *wire.PeerAgents) *relay {
	r := &relay{impaired: make(map[string]reachability), heard: time.Now()}
	for _, node := range agents.Stopping {
		r.impaired[node] = stopping
	}
	for _, node := range agents.Silent {
		r.impaired[node] = unreachable
	}
	return r
}

// drain serves a stream of kind wire.Shutdown.
func (s *session) drain(ctx context.Context, stream *wire.Stream) error {
	defer stream.Close()
	if s.hub.mark(&s.stopping, true) {
		s.hub.announce()
	}
	tick := time.NewTicker(drainCheck)
	defer tick.Stop()
	for {
		select {
		case <-tick.C: // before the first count, so that requests that were just routed here are included
		case <-ctx.Done():
			return ctx.Err()
		}
		if s.hub.visits.addRequests(&s.requests, 0) == 0 {
			return nil
		}
	}
}
