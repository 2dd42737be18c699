// Package apps implements the use cases for containers: settings, actions, instances, logs, resource usage, and the
// decision who may open an app.
//
// It validates a spec and seals its secrets before they enter the state. It never contacts a Docker host: an action is
// stored as desired state, and the leader carries it out.
//
// Invariants:
//   - A container in a project in which the actor has no role is reported as not found.
//   - A secret value never appears in a response, and is stored only sealed.
package apps

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// Progress tells the momentary step of a container's action, for people who wait.
type Progress interface {
	// Progress returns "" when nothing is known; percent is -1 where it can't be told.
	Progress(container string) (text msg.Text, percent int)
}

// Config is what a Service works with.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	People   *people.Service
	Sealer   auth.Sealer
	Progress Progress
	Usage    Usage // nil for none
	Hosts    Hosts // nil if all count as reachable
	// Moved records that a user was diverted to another replica; optional.
	Moved func(state.Access)
	// Screenshot returns how an app looks, as a PNG; nil where the site has no browser for it.
	Screenshot func(ctx context.Context, of ScreenshotTarget) ([]byte, error)
	// MaxInactivityDays is how many days an app may be unused at most; 0 for DefaultMaxInactivity.
	MaxInactivityDays func() int
	// ActionMinDelay is how long after a user's action on a container the next one is refused; 0 for no such delay.
	ActionMinDelay func() time.Duration
	// MaxOwnInstances is how many apps a user can have an own instance of at the same time; 0 for any number.
	MaxOwnInstances func() int
	// ShareLinks and PublicVersions report whether the site allows them.
	ShareLinks, PublicVersions func() bool
	Logger                     *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg      Config
	store    *state.Store
	searches chan struct{} // one taken for each search of a log
	opened   accessCache
}

// New makes a Service.
func New(cfg Config) *Service {
	if cfg.Hosts == nil {
		cfg.Hosts = idleHosts{}
	}
	return &Service{cfg: cfg, store: cfg.Node.Store(), searches: make(chan struct{}, maxSearches)}
}

var errNoContainer = fault.New(fault.NotFound, "The app does not exist, or you do not have access to it.")

// container looks up a container, or an own instance of a visitor, for an actor with a right.
func (s *Service) container(a auth.Actor, id string, right auth.Right) (c state.Container, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err = ContainerFor(tx, a, id, right)
		return err
	})
	return c, err
}

// ContainerFor returns a container if the actor has the right for it. For the ID of an instance, it returns the
// instance's container.
func ContainerFor(tx *state.Tx, a auth.Actor, id string, right auth.Right) (state.Container, error) {
	w, err := workloadFor(tx, a, id, right)
	return w.Container, err
}

func workloadFor(tx *state.Tx, a auth.Actor, id string, right auth.Right) (state.Workload, error) {
	if a.App != "" {
		c, err := linked(tx, a, id, right)
		return c.Workload(), err
	}
	w, ok, err := tx.Workload(id)
	if err != nil {
		return w, err
	}
	if !ok || w.InPool() && (!instanceRights[right] || a.Check(tx, w.Project, auth.ViewLogs) != nil) {
		return w, errNoContainer
	}
	if err = a.Check(tx, w.Project, right); err == nil {
		return w, checkVersion(&w, right)
	}
	if errors.Is(err, auth.ErrBlocked) || errors.Is(err, auth.ErrAddress) {
		return w, err
	}
	if a.Check(tx, w.Project, auth.ViewContainer) != nil {
		err = errNoContainer
	}
	return w, err
}
