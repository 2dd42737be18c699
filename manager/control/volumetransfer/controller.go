// Package volumetransfer plans and executes volume transfers on the leader: moves between hosts, restores and imports.
//
// A Planner requests transfers and chooses their targets. The Controller copies the data and advances the phases.
//
// Invariants:
//   - Each phase can be repeated from its beginning, so a new leader resumes any transfer.
//   - A move is committed only after both hosts have reported the same digest, with no instance running.
//   - The current copy changes only in the phase state.TransferReplacing.
package volumetransfer

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

// keepEnded is how long users can see the outcome of a transfer.
const keepEnded = 24 * time.Hour

// Proposer commits commands; *consensus.Node is one.
type Proposer interface {
	Propose(ctx context.Context, c state.Command) (any, error)
}

// Hosts is what the leader knows about the Docker hosts.
type Hosts interface {
	// AwaitVolumes waits until this leader has an inventory of the node that lists the volumes.
	AwaitVolumes(ctx context.Context, node string, volumes []state.VolumeRef) error
	// Provide blocks until the node has the image and the bundles of an instance's next start.
	Provide(ctx context.Context, node string, in *state.Instance, progress func(msg.Text, int)) error
	// HasVisitors reports whether the drain of a host must wait for the visitors of one of the instances.
	HasVisitors(host *state.Node, instances []state.Instance) bool
}

// Snapshots is implemented by *snapshots.Controller.
type Snapshots interface {
	Off() error
	OffOn(node string) error
	AutoRestore() bool
	TakeSafety(ctx context.Context, v state.VolumeRef) error
	Restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
		progress func(transfer.Progress)) error
}

// Config holds the dependencies of a Controller.
type Config struct {
	Node      Proposer
	Store     *state.Store
	Runner    transfer.Runner
	Hosts     Hosts
	Snapshots Snapshots
	Logger    *slog.Logger
}

// Controller executes transfers for one term of a leader.
type Controller struct {
	cfg   Config
	began time.Time
	// nextDrainPass is used only by Planners.
	nextDrainPass time.Time

	mu      sync.Mutex
	running map[string]*execution // by transfer ID
}

// New returns a Controller that does nothing until Run.
func New(cfg Config) *Controller {
	return &Controller{cfg: cfg, began: time.Now(), running: make(map[string]*execution)}
}

// Run executes the transfers that have left the queue, until ctx ends.
func (c *Controller) Run(ctx context.Context) {
	var executing sync.WaitGroup
	defer executing.Wait()
	changed, stop := c.cfg.Store.Watch(state.TopicTransfers)
	defer stop()
	tick := time.NewTicker(time.Minute)
	defer tick.Stop()
	for {
		err := c.reconcile(ctx, &executing)
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick.C:
			if err == nil {
				err = c.prune(ctx)
			}
		}
		if err != nil && ctx.Err() == nil {
			c.cfg.Logger.Error("volume transfers could not be reconciled", "error", err)
		}
	}
}

func (c *Controller) reconcile(ctx context.Context, executing *sync.WaitGroup) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	var active []state.VolumeTransfer
	err := c.cfg.Store.View(func(tx *state.Tx) (err error) {
		active, err = tx.ActiveTransfers()
		return err
	})
	if err != nil {
		return err
	}
	for id, e := range c.running {
		if !slices.ContainsFunc(active, func(t state.VolumeTransfer) bool { return t.ID == id }) {
			e.cancel()
		}
	}
	for _, t := range active {
		if t.Phase == state.TransferQueued || c.running[t.ID] != nil {
			continue
		}
		own, cancel := context.WithCancel(ctx)
		e := &execution{Config: c.cfg, t: t, cancel: cancel}
		c.running[t.ID] = e
		executing.Go(func() {
			e.run(own)
			cancel()
			c.mu.Lock()
			delete(c.running, t.ID)
			c.mu.Unlock()
			e.removeStaging(ctx)
		})
	}
	return nil
}

// Writes reports whether a job may still write to a node's copy of a volume, which a deletion must then wait for.
func (c *Controller) Writes(node string, r state.VolumeRef) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.running {
		if e.t.To == node && e.t.Project == r.Project && slices.Contains(e.t.Names, r.Name) {
			return true
		}
	}
	return false
}

func (c *Controller) prune(ctx context.Context) error {
	before := time.Now().UTC().Add(-keepEnded)
	var expired []state.VolumeTransfer
	err := c.cfg.Store.View(func(tx *state.Tx) (err error) {
		expired, err = tx.ExpiredTransfers(before)
		return err
	})
	if err == nil && len(expired) > 0 {
		_, err = c.cfg.Node.Propose(ctx, &state.VolumeTransfersPruned{Before: before})
	}
	return err
}
