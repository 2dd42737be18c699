// Package health decides whether a manager is ready for requests and whether its data may be stale, so that load
// balancers, pages, operators and metrics agree. It is passive: the status of other managers is reported to it.
//
// Invariant: a manager that can serve apps and pages is ready even without a quorum, unless other managers can serve
// them better.
package health

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/msg"
	"kiosc/cluster/store"
	"kiosc/cluster/wire"
)

const (
	// staleAfter is how long a manager may be without a leader, or behind the others, before it says so. An election
	// takes less.
	staleAfter = 3 * time.Second
	// stuckAfter is how long it may be so while others go on, before no more requests should be sent to it.
	stuckAfter = 10 * time.Second
	// contact is how old another manager's last word may be to count.
	contact = 4 * time.Second
)

// Why a manager is not ready.
const (
	stopping = "This manager is shutting down."
	noDisk   = "This manager cannot write to its disk."
	fullDisk = "This manager's disk is full."
	behind   = "This manager has fallen behind the others."
	cutOff   = "The other managers have a leader, but this manager cannot reach it."
)

// Node is this manager's part in the Raft cluster.
type Node interface {
	// CaughtUp tells whether the node has applied what was confirmed before it was opened.
	CaughtUp() bool
	// Serviceable is nil where apps and pages can be served from the node's state, and says in a sentence why not.
	Serviceable() error
	// LeaderlessFor tells for how long the node has known of no leader; 0 while it knows one.
	LeaderlessFor() time.Duration
	// Applied is how far the node has applied the Raft log.
	Applied() uint64
	// LogError is why the last write to the Raft log has failed; nil where it has not.
	LogError() error
}

// Health is safe for use by many goroutines.
type Health struct {
	node     Node
	stopping atomic.Bool

	mu  sync.Mutex
	lag lag
	led time.Time // when another manager has last said that it follows a leader
}

// New makes the Health of a node that has heard of no other.
func New(node Node) *Health { return &Health{node: node} }

// Heard takes what another manager says of itself.
func (h *Health) Heard(s *wire.PeerStatus) { h.heard(s, time.Now()) }

func (h *Health) heard(s *wire.PeerStatus, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.lag.reached(s.Applied, now)
	if s.Leader != "" {
		h.led = now
	}
}

// Stop says that the manager is about to stop. It can still serve, but nobody new should come.
func (h *Health) Stop() { h.stopping.Store(true) }

// Unready says in a sentence why no requests should be sent to this manager; empty where it can serve.
func (h *Health) Unready() msg.Text {
	if h.stopping.Load() {
		return stopping
	}
	if err := h.node.Serviceable(); err != nil {
		return msg.OfError(err)
	}
	return h.Stuck()
}

// Stuck says in a sentence why this manager can't go on while others do; empty where it can. What is written through it
// is not confirmed, or late.
func (h *Health) Stuck() msg.Text { return h.stuck(time.Now()) }

func (h *Health) stuck(now time.Time) msg.Text {
	leaderless, late, led := h.compare(now)
	switch {
	case leaderless > stuckAfter && led:
		return cutOff
	case leaderless > 0:
		return "" // as all that are left, for all it knows
	case store.IsFull(h.node.LogError()):
		return fullDisk
	case h.node.LogError() != nil:
		return noDisk
	case late > stuckAfter:
		return behind
	}
	return ""
}

// compare tells for how long this manager has been without a leader, and behind the others, and whether one of them has
// a leader.
func (h *Health) compare(now time.Time) (leaderless, late time.Duration, led bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.node.LeaderlessFor(), h.lag.of(h.node.Applied(), now), now.Sub(h.led) < contact
}

// Leaderless tells whether this manager has had no leader for a while, and knows of no other that has one.
func (h *Health) Leaderless() bool {
	leaderless, _, led := h.compare(time.Now())
	return leaderless > staleAfter && !led
}

// Stale tells whether what this manager shows may be out of date.
func (h *Health) Stale() bool { return h.stale(time.Now()) }

func (h *Health) stale(now time.Time) bool {
	leaderless, late, _ := h.compare(now)
	return leaderless > staleAfter || late > staleAfter || !h.node.CaughtUp()
}

// Collectors are the manager's metrics, for a registry of Prometheus.
func (h *Health) Collectors() []prometheus.Collector {
	gauge := func(name, help string, is func() bool) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			if is() {
				return 1
			}
			return 0
		})
	}
	return []prometheus.Collector{
		gauge("kiosc_ready", "1 if this manager is ready for requests, as reported by /readyz.", func() bool {
			return h.Unready() == ""
		}),
		gauge("kiosc_stale", "1 if this manager's data may be stale.", h.Stale),
	}
}
