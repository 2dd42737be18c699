// Package apps has the use cases about what runs in a project: containers, the templates that they are made of, their
// logs and figures, who may open an app, and the logins for registries.
//
// It owns how a definition is checked and its secret values are sealed before they enter the state. It talks to no
// Docker host: a request for an action is stored, and the leader carries it out.
//
// What must always hold:
//   - A container in a project that the actor has no role in answers as if it didn't exist.
//   - A secret value is never in an answer, and never in the state unless it is sealed.
package apps

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/manager/service/timeline"
)

// Progress tells the momentary step of a container's action, for people who wait.
type Progress interface {
	// Progress returns "" when nothing is known; percent is -1 where it can't be told.
	Progress(container string) (text string, percent int)
}

// Config is what a Service works with.
type Config struct {
	Node     *consensus.Node
	Timeline *timeline.Timeline
	People   *people.Service
	Sealer   auth.Sealer
	Progress Progress
	Figures  Figures // nil for none
	Images   Images  // nil where no Docker host can be asked
	// Visits counts the connections of visitors to an instance, through all managers; nil for 0.
	Visits func(instance string) int
	// Photograph returns how an app looks, as a PNG; nil where the site has no browser for it.
	Photograph func(ctx context.Context, of Sight) ([]byte, error)
	// MaxInactivityDays is how many days an app may be unused at most; 0 for DefaultMaxInactivity.
	MaxInactivityDays func() int
	// ActionMinDelay is how long after a user's action on a container the next one is refused; 0 for no such delay.
	ActionMinDelay func() time.Duration
	// MaxOwnInstances is how many apps a user can have an own instance of at the same time; 0 for any number.
	MaxOwnInstances func() int
	// ShareLinks says that apps can be opened by links, and MaxLinkDays how many days a link is valid at most; 0 for
	// DefaultLinkDays.
	ShareLinks  func() bool
	MaxLinkDays func() int
	// Attempts slow the guessing of links.
	Attempts *auth.Attempts
	Logger   *slog.Logger
}

// Service is safe for use by many goroutines.
type Service struct {
	cfg      Config
	store    *state.Store
	searches chan struct{} // one taken for each search of a log
	opened   opened
	images   imageBook
}

// New makes a Service.
func New(cfg Config) *Service {
	return &Service{cfg: cfg, store: cfg.Node.Store(), searches: make(chan struct{}, maxSearches)}
}

var errNoContainer = fault.New(fault.NotFound, "There is no such container, or you have no access to it.")

// container looks up a container, or an own instance of a visitor, for an actor with a right.
func (s *Service) container(a auth.Actor, id string, right auth.Right) (c state.Container, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err = containerFor(tx, a, id, right)
		return err
	})
	return c, err
}

func containerFor(tx *state.Tx, a auth.Actor, id string, right auth.Right) (state.Container, error) {
	if a.App != "" {
		return linked(tx, a, id, right)
	}
	c, ok, err := tx.Instance(id)
	if err != nil {
		return c, err
	}
	if !ok || c.Of != "" && (!instanceRights[right] || a.Check(tx, c.Project, auth.ViewLogs) != nil) {
		return c, errNoContainer
	}
	err = a.Check(tx, c.Project, right)
	if err == nil || errors.Is(err, auth.ErrBlocked) || errors.Is(err, auth.ErrAddress) {
		return c, err
	}
	if a.Check(tx, c.Project, auth.ViewContainer) != nil {
		err = errNoContainer
	}
	return c, err
}

// viewAll is a view of each thing in a list.
func viewAll[T, V any](list []T, view func(T) (V, error)) (views []V, err error) {
	for _, one := range list {
		v, err := view(one)
		if err != nil {
			return nil, err
		}
		views = append(views, v)
	}
	return views, nil
}
