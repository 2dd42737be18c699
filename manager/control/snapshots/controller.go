package snapshots

import (
	"cmp"
	"context"
	"encoding/hex"
	"log/slog"
	"os/exec"
	"slices"
	"sync/atomic"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/blob"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/operation"
)

// Settings are the site's schedule and retention. All can change at run time.
type Settings struct {
	// Interval is the time between the snapshots of a volume that is in use.
	Interval time.Duration
	// KeepLast applies to automatic and manual snapshots separately.
	KeepLast, KeepHourly, KeepDaily, KeepWeekly int
	// KeepDeleted is how long a deleted volume can be recovered.
	KeepDeleted time.Duration
	// Pause and AutoRestore apply to the containers that do not ignore the site's defaults.
	Pause, AutoRestore bool
}

// Defaults are the default settings.
var Defaults = Settings{
	Interval:    time.Hour,
	KeepLast:    10,
	KeepHourly:  24,
	KeepDaily:   7,
	KeepWeekly:  4,
	KeepDeleted: 30 * 24 * time.Hour,
	Pause:       true,
}

// Hosts runs jobs on Docker hosts; *agents.Hub is one.
type Hosts interface {
	transfer.Runner
	Reachable(node string) (reachable, shuttingDown bool)
}

// Content is the content store; *contentstore.Service is one.
type Content interface {
	Store() (blob.Store, error)
	Await(ctx context.Context) (blob.Store, error)
	Key(purpose string) ([]byte, error)
	ScheduledSnapshots() bool
	Unconfigured() bool
}

// Retention says what must be kept although the state does not refer to it.
type Retention struct {
	// Uploads is the time after which a file may belong to an upload in progress.
	Uploads time.Time
	// InBackup reports whether a retained backup can refer to a snapshot that existed between two times.
	InBackup func(from, until time.Time) bool
}

// Config holds the dependencies of a Controller.
type Config struct {
	Node       *consensus.Node
	Operations *operation.Executor
	Content    Content
	Hosts      Hosts
	// Retention returns what garbage collection must keep now.
	Retention func() (Retention, error)
	// HostWarnings returns the current warnings about a Docker host.
	HostWarnings func(node string) []msg.Text
	// CapableHosts returns, by node ID, whether each Docker host that the leader has heard from can take snapshots. It
	// is optional.
	CapableHosts func() map[string]bool
	// Settings may return the zero value for Defaults.
	Settings func() Settings
	// ClockRight reports whether this manager's clock can be trusted to expire snapshots.
	ClockRight func() bool
	// Call reaches the leader's Serve, below feature level 7.
	Call   func(ctx context.Context, manager, method string, in, out any) error
	Logger *slog.Logger
}

// Controller is a manager's access to snapshots. Its methods return user-facing errors, and do not authorize.
type Controller struct {
	cfg        Config
	store      *state.Store
	operations *operation.Handle[input, state.Snapshot]
	current    atomic.Pointer[leadership] // nil unless this manager leads
	restic     transfer.ResticCheck
}

// New returns a Controller, and registers its kind of operation. Its Verify and Collect must be registered with the
// content store.
func New(cfg Config) *Controller {
	c := &Controller{cfg: cfg, store: cfg.Node.Store()}
	c.operations = operation.Register(cfg.Operations, c.kind())
	return c
}

func (c *Controller) settings() Settings { return cmp.Or(c.cfg.Settings(), Defaults) }

var errNoRestic = fault.New(fault.Unavailable, "Snapshots are disabled, because restic is not installed on the "+
	"manager. Install the restic package.")

func findRestic() (string, error) {
	path, err := exec.LookPath("restic")
	if err != nil {
		return "", errNoRestic
	}
	return path, nil
}

// Off returns the reason why the site cannot take or restore snapshots, or nil.
func (c *Controller) Off() error {
	if _, err := findRestic(); err != nil {
		return err
	}
	_, err := c.cfg.Content.Store()
	return err
}

// OffOn is Off for the volumes of one Docker host.
func (c *Controller) OffOn(node string) error {
	if slices.Contains(msg.Strings(c.cfg.HostWarnings(node)), transfer.ErrNoRestic.Error()) {
		return fault.New(fault.Unavailable, msg.OfError(transfer.ErrNoRestic))
	}
	return c.Off()
}

// KeepDeleted returns how long a deleted volume stays recoverable.
func (c *Controller) KeepDeleted() time.Duration { return c.settings().KeepDeleted }

// Interval returns the time between scheduled snapshots, or 0 if they are disabled.
func (c *Controller) Interval() time.Duration {
	if !c.cfg.Content.ScheduledSnapshots() {
		return 0
	}
	return c.settings().Interval
}

// AutoRestore reports whether the site's default is to restore volumes whose Docker host is down. Defaults
// apply only from feature level 7, because containers cannot ignore them below it.
func (c *Controller) AutoRestore() bool {
	return c.settings().AutoRestore && c.cfg.Operations.Recorded()
}

// Warnings are this manager's, for administrators. The content store reports its own.
func (c *Controller) Warnings() []msg.Text {
	if _, err := findRestic(); err != nil {
		return []msg.Text{msg.OfError(err)}
	}
	if outdated := c.restic.Warning(); outdated != "" {
		return []msg.Text{outdated}
	}
	return nil
}

// WatchRestic keeps the warning about restic's version current until ctx ends.
func (c *Controller) WatchRestic(ctx context.Context) error {
	for ctx.Err() == nil {
		c.restic.Update(ctx)
		_ = backoff.Sleep(ctx, transfer.FindResticEvery)
	}
	return nil
}

// Password returns the restic password of a repository. derive is Content.Key or its equivalent.
func Password(repository string, derive func(purpose string) ([]byte, error)) (string, error) {
	key, err := derive("restic repository " + repository)
	return hex.EncodeToString(key), err
}
