package agent

import (
	"context"
	"crypto/rand"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"kiosc/agent/bundles"
	"kiosc/agent/content"
	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/agent/sizes"
	"kiosc/agent/suspend"
	"kiosc/agent/volumejobs"
	"kiosc/cluster/backoff"
	"kiosc/cluster/pki"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// retries is the backoff for reaching a manager or Docker.
var retries = backoff.Policy{First: 200 * time.Millisecond, Max: 10 * time.Second}

// goodSession is how long a session must last to reset the backoff.
const goodSession = 10 * time.Second

// Config says who the agent is and what it works with.
type Config struct {
	Credentials *pki.Credentials
	// Dir has the certificate, the list of managers, cached bundles, and small files for as long as the agent runs.
	Dir string
	// Managers are the cluster ports, host:port, that are tried beside those that the agent remembers.
	Managers []string
	// Token is the join token of the settings, by which an agent comes back whose certificate counts no longer; empty
	// for none.
	Token  string
	Name   string // what people call this node
	Labels map[string]string
	Build  string // kiosc's version
	Engine *engine.Engine
	// Firewall keeps containers from the host and the managers; nil to leave the packet filter alone. Allowed they may
	// reach.
	Firewall *firewall.Firewall
	Allowed  []firewall.Endpoint
	// Binary is the file from which the agent builds the images of spec.BuiltOnEachHost; empty for none.
	Binary string
	// ShutdownTimeout is how long visitors may wait for the rest of an app's answer when Run is to end.
	ShutdownTimeout time.Duration
	Logger          *slog.Logger
}

// Agent connects one Docker host with a cluster.
type Agent struct {
	cfg     Config
	process string        // other for each Agent
	removed chan struct{} // has a value when a manager has said that this node was removed
	engine  *engine.Engine
	logger  *slog.Logger

	reports   *outbox
	workers   *workers
	followers *followers
	watch     *watch
	conns     *managerConns
	lease     *lease
	hearts    *heartbeats
	readiness *readiness
	pauses    *pauses
	suspender *suspend.Suspender
	trust     trust
	rejoined  rejoined
	sampler   usageSampler
	traffic   traffic
	files     *content.Server
	firewall  *firewallSync
	disk      diskSpace
	volumes   *volumejobs.Jobs
	sizes     *sizes.Meter
	bundles   *bundles.Cache

	resticCheck transfer.ResticCheck

	stopping chan struct{} // closed when the shutdown begins

	mu         sync.Mutex
	term       uint64          // highest Raft term seen
	inTerm     context.Context // ends with that term
	endTerm    context.CancelFunc
	orders     *orders           // the stream that orders come on; nil for none
	placements map[string]uint64 // container → highest number of a placement seen
	placedBy   string            // the leader that has sent them
}

// New makes an agent that does nothing until Run.
func New(cfg Config) *Agent {
	a := &Agent{
		cfg:        cfg,
		process:    rand.Text(),
		removed:    make(chan struct{}, 1),
		stopping:   make(chan struct{}),
		engine:     cfg.Engine,
		logger:     cfg.Logger,
		reports:    newOutbox(),
		placements: make(map[string]uint64),
	}
	a.inTerm, a.endTerm = context.WithCancel(context.Background())
	a.followers = newFollowers(cfg.Engine, cfg.Logger)
	a.workers = newWorkers(a)
	a.watch = newWatch(a)
	a.conns = newManagerConns(a)
	a.lease = newLease()
	a.sizes = sizes.New(cfg.Engine, cfg.Logger)
	a.hearts = newHeartbeats(a)
	a.readiness = newReadiness(a)
	a.pauses = newPauses(a)
	a.suspender = suspend.New(suspend.Config{
		Engine: cfg.Engine,
		Dir:    filepath.Join(cfg.Dir, "suspended"),
		Logger: cfg.Logger,
	})
	a.trust.changed = make(chan struct{}, 1)
	a.sampler.engine, a.sampler.traffic = cfg.Engine, &a.traffic
	a.files = content.New(content.Config{
		CacheDir: filepath.Join(cfg.Dir, "files"),
		Engine:   cfg.Engine,
		Managers: a.conns.sessions,
		Logger:   cfg.Logger,
	})
	a.volumes = volumejobs.New(cfg.Engine)
	a.volumes.Pause = a.pauses.during
	a.bundles = bundles.New(filepath.Join(cfg.Dir, "bundles"), cfg.Engine, cfg.Logger)
	a.firewall = newFirewallSync(a)
	return a
}

// Run keeps a session with every manager until ctx ends, and no visitor waits for an app. It fails with
// wire.ErrRemoved once the node no longer belongs to the cluster. It returns after everything it started has. Docker
// containers are left as they are.
func (a *Agent) Run(stopped context.Context) error {
	ctx, stop := context.WithCancel(context.WithoutCancel(stopped))
	defer a.volumes.Close()
	defer a.readiness.stop()
	defer a.workers.stop()
	defer a.followers.stop()
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	for _, part := range []func(context.Context){
		a.watch.run, a.renew, a.conns.run, a.mindLease, a.hearts.run, a.files.Run, a.firewall.run,
		a.measureDisk, a.tellHealth, a.sweepHelpers, a.pauses.run, a.watchRestic, a.sizes.Run, a.suspender.Run} {
		running.Add(1)
		go func() {
			defer running.Done()
			part(ctx)
		}()
	}
	select {
	case <-a.removed:
		return wire.ErrRemoved
	case <-stopped.Done():
	}
	a.drain()
	return nil
}

// accepts tells whether a leader of this term may be followed, and remembers the term.
func (a *Agent) accepts(term uint64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if term < a.term {
		return false
	}
	if term > a.term {
		a.endTerm()
		a.inTerm, a.endTerm = context.WithCancel(context.Background())
	}
	a.term = term
	return true
}

// during returns a context that ends once a later Raft term is seen.
func (a *Agent) during(term uint64) context.Context {
	a.accepts(term)
	a.mu.Lock()
	defer a.mu.Unlock()
	if term == a.term {
		return a.inTerm
	}
	over, cancel := context.WithCancel(context.Background())
	cancel()
	return over
}

// follow forgets the placements of another leader. A cluster that is restored from a backup has a new leader and lower
// numbers, and the term already fences former leaders.
func (a *Agent) follow(leader string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if leader != a.placedBy {
		a.placedBy = leader
		clear(a.placements)
	}
}

// current tells whether an order is of no older placement than others seen for the container, and remembers it.
func (a *Agent) current(o *wire.Order) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if o.Placement < a.placements[o.Container] {
		return false
	}
	a.placements[o.Container] = o.Placement
	return true
}

// progress tells people who wait what happens now. It is dropped when nobody gives orders.
func (a *Agent) progress(p *wire.Progress) { a.reports.setProgress(p) }
