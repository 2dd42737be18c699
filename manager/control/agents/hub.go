package agents

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/cluster/handoff"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// Node is this manager's part in the Raft cluster; *consensus.Node is one.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
	Sync(ctx context.Context) error
	Leading() bool
	Leader() string
}

// Mesh reaches other managers, and agents through them; *peers.Peers does.
type Mesh interface {
	Relay(ctx context.Context, through, node string, kind wire.Kind, header any) (*wire.Stream, error)
	Call(ctx context.Context, manager, method string, in, out any) error
	Tell(msg any)
}

// Config is what a Hub works with.
type Config struct {
	Node  Node
	Store *state.Store
	Mesh  Mesh
	// Managers lists all managers of the cluster.
	Managers func() []wire.ManagerAddress
	// Renew makes a new certificate for an agent.
	Renew func(peer pki.Peer, csr []byte) ([]byte, error)
	// Grace is how long an agent that is gone keeps its identity from another one with a copy of its data directory.
	Grace func() time.Duration
	// FileHost is the name by which containers find their project's small files; empty where they get none.
	FileHost string
	// FileRead records that an instance is fetching a small file, which is sent only if that succeeds; optional.
	FileRead func(instance string, f *state.File) error
	// Scarce tells whether managers have too little room on their disks for the lines of containers; nil for never.
	Scarce func() bool
	// Handoff is where agents on this machine hand connections to apps over; nil for nowhere, and then NoHandoff says
	// why, in a clause for people.
	Handoff   *handoff.Listener
	NoHandoff string
	// Self is this manager's node ID.
	Self string
	// Limiter limits the bandwidth of transfers. It is optional.
	Limiter *transfer.Limiter
	Logger  *slog.Logger
}

// Hub has this manager's sessions with agents. Its methods may be called from any goroutine.
type Hub struct {
	cfg    Config
	node   Node
	store  *state.Store
	logger *slog.Logger

	started time.Time

	mu        sync.Mutex
	sessions  map[string]*session          // by node id
	conflicts map[string]conflict          // by node id
	routes    map[string]map[string]string // node id → managers that have a session with it → the agent's process
	routed    chan struct{}                // closed and replaced when sessions or routes change
	doubted   map[string]time.Time         // node id → until when this manager's own session with it is tried last
	relayed   map[string]*relay            // by the ID of each manager in routes

	epoch      atomic.Uint64
	announcing sync.Mutex // keeps the announcements in order

	invitations sync.Map // ticket → invitation

	visits connTracker
	lines  lineCounts
}

// New makes a Hub without sessions.
func New(cfg Config) *Hub {
	if cfg.Scarce == nil {
		cfg.Scarce = func() bool { return false }
	}
	return &Hub{
		cfg:       cfg,
		node:      cfg.Node,
		store:     cfg.Store,
		logger:    cfg.Logger,
		started:   time.Now(),
		sessions:  make(map[string]*session),
		conflicts: make(map[string]conflict),
		routes:    make(map[string]map[string]string),
		routed:    make(chan struct{}),
		doubted:   make(map[string]time.Time),
		relayed:   make(map[string]*relay),
		visits:    newConnTracker(),
		lines:     newLineCounts(),
	}
}

// Serve runs one agent's session on an authenticated connection until either side ends it. A node that connects again
// replaces its older session.
func (h *Hub) Serve(ctx context.Context, conn *tls.Conn, peer pki.Peer) {
	logger := h.logger.With("node", peer.NodeID)
	tunnel, err := wire.NewServerSession(conn)
	if err != nil {
		logger.Warn("cannot start an agent session", "error", err)
		return
	}
	defer tunnel.Close()
	s := &session{
		hub:    h,
		tunnel: tunnel,
		peer:   peer,
		key:    pki.KeySum(conn.ConnectionState().PeerCertificates[0]),
		node:   peer.NodeID,
		logger: logger,
		outbox: make(chan any, outboxSize),
	}
	if h.cfg.Handoff != nil {
		s.handoff = h.cfg.Handoff.Invite()
		defer s.handoff.Withdraw()
	}
	defer h.remove(s)
	if err := s.admit(ctx); err != nil {
		if errors.Is(err, errHungUp) || ctx.Err() != nil {
			logger.Debug("an agent's connection closed before its hello", "error", err)
		} else {
			logger.Warn("rejected an agent", "error", err)
		}
		return
	}
	logger.Info("agent connected", "name", s.hello.Name)
	err = s.run(ctx)
	logger.Info("agent disconnected", "name", s.hello.Name, "reason", err)
}

func (h *Hub) remove(s *session) {
	h.mu.Lock()
	if h.sessions[s.node] != s {
		h.mu.Unlock()
		return
	}
	delete(h.sessions, s.node)
	delete(h.doubted, s.node)
	if c, found := h.conflicts[s.node]; found && c.holder.Process == s.hello.Process {
		c.held = time.Now()
		h.conflicts[s.node] = c
	}
	h.routesChanged()
	h.mu.Unlock()
	h.announce()
}

func (h *Hub) session(node string) *session {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.sessions[node]
}

// keepEvery is how often sessions are looked at without a change of the nodes.
const keepEvery = time.Second

// Keep tells agents of new and removed managers, and ends the sessions of removed agents, until ctx ends.
func (h *Hub) Keep(ctx context.Context) error {
	nodes, stop := h.store.Watch(state.TopicNodes)
	defer stop()
	tick := time.NewTicker(keepEvery)
	defer tick.Stop()
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { h.resolveConflicts(ctx) })
	running.Go(func() { h.watchSilence(ctx) })
	var told []wire.ManagerAddress
	for {
		managers := h.cfg.Managers()
		h.keepSessions(managers, !slices.Equal(told, managers))
		told = managers
		select {
		case <-nodes:
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (h *Hub) allSessions() []*session {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Values(h.sessions))
}

func (h *Hub) keepSessions(managers []wire.ManagerAddress, news bool) {
	sessions := h.allSessions()
	var removed []*session
	h.store.View(func(tx *state.Tx) error {
		for _, s := range sessions {
			if tx.Revoked(s.node) {
				removed = append(removed, s)
			}
		}
		return nil
	})
	for _, s := range removed {
		s.logger.Info("closing the session of a removed node", "name", s.hello.Name)
		s.tunnel.Close()
	}
	if news && len(managers) > 0 {
		for _, s := range sessions {
			s.send(&wire.Managers{Managers: managers})
		}
	}
}
