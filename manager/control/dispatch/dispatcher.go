package dispatch

import (
	"context"
	"log/slog"
	"sync"

	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/control/supply"
	"kiosc/manager/control/volumetransfer"
)

// Node is this manager's part in the Raft cluster; *consensus.Node is one.
type Node interface {
	Propose(ctx context.Context, c state.Command) (any, error)
	Term() uint64
}

// Agents reaches the agents of Docker hosts; *agents.Hub does.
type Agents interface {
	// Routes lists the routes to a node's agent, and returns a channel that is closed when they change.
	Routes(node string) (routes []string, changed <-chan struct{})
	// OpenVia opens a stream to the agent by one of these.
	OpenVia(ctx context.Context, route, node string, kind wire.Kind, header any) (*wire.Stream, error)
	// Visits counts the connections of visitors to a container, through all managers.
	Visits(container string) int
	// Resources lists everything that a host's Docker Engine has.
	Resources(ctx context.Context, node string, sizes bool) (*wire.Resources, error)
}

// Config is what a Dispatcher works with.
type Config struct {
	Node Node
	// Self is this manager's node id.
	Self   string
	Store  *state.Store
	Agents Agents
	// Transfers runs jobs on Docker hosts.
	Transfers transfer.Runner
	// Snapshots restores volumes. It is optional if there are none.
	Snapshots volumetransfer.Snapshots
	// Supply has the images and bundles that no Docker host has.
	Supply supply.Sources
	// Tell sends a message to the other managers, without waiting.
	Tell func(msg any)
	// Key opens what service sealed.
	Key Opener
	// LastSeen is what another leader has last told of a host; the zero value for nothing.
	LastSeen func(node string) LastContact
	// Scarce reports whether a manager is low on disk space. It is optional.
	Scarce func() bool
	// Settings are those to begin with; see Change.
	Settings Settings
	// AppsAtRoot says that each app has a host of its own and is not below Kiosc's address.
	AppsAtRoot bool
	// FileHost is the name by which containers find their project's small files; empty where they get none.
	FileHost string
	Logger   *slog.Logger
}

// Dispatcher is safe for use by many goroutines.
type Dispatcher struct {
	cfg      Config
	node     Node
	store    *state.Store
	logger   *slog.Logger
	settings settings
	progress progresses
	changed  chan struct{} // has a value when the leader should reconcile again
	counts   *counts

	mu      sync.Mutex
	leading *leadership            // nil while this manager doesn't lead
	led     map[string]LastContact // by node id, from when this manager last led
}

// New makes a Dispatcher.
func New(cfg Config) *Dispatcher {
	return &Dispatcher{
		cfg:      cfg,
		node:     cfg.Node,
		store:    cfg.Store,
		logger:   cfg.Logger,
		settings: settings{now: cfg.Settings.orDefaults()},
		progress: progresses{of: make(map[string]progress)},
		changed:  make(chan struct{}, 1),
		counts:   newCounts(),
	}
}

// Run leads until ctx ends: it talks with every agent and brings every container to where and what it should be. It is
// for the leader alone: consensus.Node.Lead calls it.
func (d *Dispatcher) Run(ctx context.Context) {
	l := newLeadership(d)
	d.setLeading(l)
	defer d.endLeading(l)
	l.run(ctx)
}

func (d *Dispatcher) setLeading(l *leadership) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leading = l
}

// leadership is nil where this manager doesn't lead.
func (d *Dispatcher) leadership() *leadership {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.leading
}

// streamOf is nil if this manager doesn't lead, or the node is no Docker host.
func (d *Dispatcher) streamOf(node string) *orderStream {
	if l := d.leadership(); l != nil {
		return l.stream(node)
	}
	return nil
}

// wake has the leader reconcile again.
func (d *Dispatcher) wake() {
	select {
	case d.changed <- struct{}{}:
	default:
	}
}
