package consensus

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"

	"kiosc/cluster/state"
)

const (
	// heartbeat is also the election timeout. A dead leader is replaced in one to three of these. leaderLease is how
	// long a leader stays one without hearing from a majority: a busy machine stands still for some hundred
	// milliseconds. Both are multiplied by Config.Multiplier.
	heartbeat   = 600 * time.Millisecond
	leaderLease = 550 * time.Millisecond

	// commitTimeout is how soon followers hear of a commit from Raft itself when nothing else is sent to them, and what
	// counts where the message of commits was lost. Each of them gets a small message so often.
	commitTimeout = 50 * time.Millisecond

	// Raft takes a snapshot after snapshotThreshold entries, and keeps trailingLogs entries for lagging followers. The
	// compactor adds limits in bytes.
	snapshotThreshold = 4096
	trailingLogs      = 2048
	// An older snapshot is useless, because the log does not reach back to it.
	keptSnapshots = 1

	// maxAppendEntries go to a follower in one message, and to the disk in one write.
	maxAppendEntries = 512

	// cachedEntries of the log stay in memory, so that they are not read back to be sent and applied. An entry has 256
	// KiB at most.
	cachedEntries = 256

	// barrierTimeout bounds how long a new leader waits to have applied what its predecessor committed.
	barrierTimeout = 30 * time.Second
)

// Config tells where a node keeps its log and how it reaches the others.
type Config struct {
	Dir    string // the Raft log and the snapshots
	NodeID string
	Store  *state.Store // empty; the node fills it from its snapshot and log
	Layer  Layer
	// Where is the newest address of a node, where known is the one that the cluster has agreed on; nil for always
	// that.
	Where  func(node, known string) string
	Logger *slog.Logger
	// Bootstrap makes a cluster of this one node if Dir has none yet. Any other new Dir needs PrepareJoin.
	Bootstrap bool
	// Log is the kind of log store of a new Dir, LogBolt where empty.
	Log LogKind
	// Room fails where the disk of Dir hasn't so many bytes for something new and leaves what the node needs to go on;
	// nil for a disk that is never full. It must be quick.
	Room func(bytes int64) error
	// Forward hands commands to the leader from other nodes; nil in a cluster of one.
	Forward Forwarder
	// Multiplier slows down Raft's clock for slow machines and networks, up to MaxMultiplier; 0 for 1. It must be the
	// same on all nodes.
	Multiplier int
	// NoCommitHints leaves it to Raft to inform followers of commits, up to 100 ms later.
	NoCommitHints bool

	// For tests.
	tune       func(*raft.Config)
	compaction compaction
}

// MaxMultiplier makes a dead leader's replacement take 6 to 18 seconds.
const MaxMultiplier = 10

// Node is this manager's part in the Raft cluster. Its methods may be called from any goroutine.
type Node struct {
	raft      *raft.Raft
	id        string
	log       *guardedLog
	snapshots guardedSnapshots
	mark      *mark
	transport *transport
	store     *state.Store
	logger    *slog.Logger
	forward   Forwarder
	patience  time.Duration // see leaderPatience
	proposals chan struct{}
	caughtUp  atomic.Bool
	alone     atomic.Bool // has begun to serve without a leader; see Serviceable
	sure      bool        // the state had all that this node had applied when it was opened
	waiting   *waiting
	commits   *commits
	compactor *compactor
	failure   *failure
	leaders   leaders
	proposed  *prometheus.HistogramVec
	committed prometheus.Histogram

	shutdown sync.Once
}

// Open starts the node. It returns before there is a leader, with the state as this node last had it, as far as its
// disk knows; see Serviceable. The error is ErrLost where the disk has lost what the node had confirmed.
func Open(cfg Config) (_ *Node, err error) {
	if cfg.Room == nil {
		cfg.Room = func(int64) error { return nil }
	}
	logger := newLogger(cfg.Logger)
	n := &Node{
		id:        cfg.NodeID,
		store:     cfg.Store,
		logger:    cfg.Logger,
		forward:   cfg.Forward,
		proposals: make(chan struct{}, maxProposals),
		patience:  min(leaderPatience*time.Duration(max(cfg.Multiplier, 1)), ProposeTimeout),
		waiting:   newWaiting(),
		commits:   newCommits(),
		failure:   newFailure(),
		proposed:  newProposed(),
		committed: newCommitted(),
		leaders:   leaders{changes: newLeaderChanges()},
	}
	d, err := openDisk(cfg.Dir, cfg.Log, cfg.Store, n.failure, cfg.Logger)
	if err != nil {
		return nil, err
	}
	n.log, n.snapshots, n.mark = d.log, d.snapshots, d.mark
	n.log.room = cfg.Room
	n.transport = newTransport(cfg.Layer, cfg.Where, logger)
	rc := raftConfig(cfg.NodeID, cfg.Multiplier, logger)
	if cfg.tune != nil {
		cfg.tune(rc)
	}
	if err := n.start(cfg, rc, d); err != nil {
		return nil, errors.Join(err, n.transport.Close(), d.close())
	}
	return n, nil
}

func (n *Node) start(cfg Config, rc *raft.Config, d *disk) error {
	fresh, err := d.check()
	if err != nil {
		return err
	}
	if fresh && cfg.Bootstrap {
		servers := raft.Configuration{Servers: []raft.Server{{ID: rc.LocalID, Address: n.transport.LocalAddr()}}}
		if err := raft.BootstrapCluster(rc, d.log, d.log, d.snapshots, n.transport, servers); err != nil {
			return fmt.Errorf("bootstrapping a single-node cluster: %w", err)
		}
	} else if fresh && !exists(filepath.Join(cfg.Dir, joiningFile)) {
		return fmt.Errorf("%s has no Raft log, although this manager is part of a cluster; %w", cfg.Dir, ErrLost)
	}
	fsm := &fsm{
		store:   cfg.Store,
		waiting: n.waiting,
		commits: n.commits,
		failure: n.failure,
		mark:    n.mark,
		writes:  n.log.writes,
		room:    cfg.Room,
		logger:  cfg.Logger,
		backlog: new(backlog),
	}
	if n.sure, err = d.resume(fsm, n.id); err != nil {
		return err
	}
	fsm.resumed = cfg.Store.AppliedIndex()
	n.mark.known = n.mark.known && n.sure // else it begins again once the node has caught up
	rc.NoSnapshotRestoreOnStart = true    // resume has done that
	cached, err := raft.NewLogCache(cachedEntries, d.log)
	if err != nil {
		return fmt.Errorf("caching the Raft log: %w", err)
	}
	if n.raft, err = raft.NewRaft(rc, fsm, cached, d.log, d.snapshots, n.transport); err != nil {
		return fmt.Errorf("starting Raft: %w", cmp.Or(n.failure.err(), err))
	}
	d.log.raft.Store(true)
	n.transport.started(n.raft)
	n.leaders.observe(n.raft)
	if err := n.leadAlone(rc); err != nil {
		n.logger.Warn("cannot speed up the single-node election", "error", err)
	}
	if cfg.NoCommitHints {
		close(n.commits.done)
	} else {
		go n.commits.run(n.raft, n.transport, n.id)
	}
	n.compactor = startCompactor(n, cached, fsm.backlog, cmp.Or(cfg.compaction, standardCompaction))
	return nil
}

// leadAlone has the only voter lead at once. Raft would have it wait for another leader first, for up to two election
// timeouts.
func (n *Node) leadAlone(rc *raft.Config) error {
	members, err := n.Members()
	if err != nil || len(members) == 0 {
		return err
	}
	for _, m := range members {
		if m.Voter != (m.ID == n.id) {
			return nil
		}
	}
	// A shorter timeout has Raft look at once whether there is a leader.
	reloadable := n.raft.ReloadableConfig()
	for _, longer := range []time.Duration{time.Millisecond, 0} {
		reloadable.HeartbeatTimeout, reloadable.ElectionTimeout = rc.HeartbeatTimeout+longer, rc.ElectionTimeout+longer
		if err := n.raft.ReloadConfig(reloadable); err != nil {
			return fmt.Errorf("changing Raft's timeout: %w", err)
		}
	}
	return nil
}

func raftConfig(id string, multiplier int, logger *hclogLogger) *raft.Config {
	slower := time.Duration(max(multiplier, 1))
	rc := raft.DefaultConfig()
	rc.LocalID = raft.ServerID(id)
	rc.HeartbeatTimeout, rc.ElectionTimeout, rc.LeaderLeaseTimeout = slower*heartbeat, slower*heartbeat,
		slower*leaderLease
	rc.CommitTimeout = commitTimeout
	rc.SnapshotThreshold, rc.TrailingLogs = snapshotThreshold, trailingLogs
	rc.MaxAppendEntries = maxAppendEntries
	// Commands of other managers come one after the other from one stream; here they gather for the next write.
	rc.BatchApplyCh = true
	rc.Logger = logger
	return rc
}

// Store is the state as this node has applied it.
func (n *Node) Store() *state.Store { return n.store }

// Snapshot takes a snapshot now.
func (n *Node) Snapshot() error {
	if err := n.failure.await(n.raft.Snapshot()); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("taking a snapshot: %w", err)
	}
	return nil
}

// Close stops the node. The store is the caller's to close afterwards.
func (n *Node) Close() (err error) {
	n.shutdown.Do(func() {
		n.compactor.cancel()
		n.leaders.stop(n.raft)
		n.commits.stop()
		n.transport.stop()
		close(n.log.writes.ended)
		err = errors.Join(n.failure.awaitShutdown(n.raft.Shutdown()), n.transport.Close())
		<-n.commits.done
		<-n.compactor.done
		err = errors.Join(err, n.mark.close(), n.log.Close())
	})
	return err
}
