package apps

import (
	"context"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Watching reports whether the actor is notified when the app fails and recovers.
func (s *Service) Watching(a auth.Actor, container string) (watching bool, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := ContainerFor(tx, a, container, auth.ViewContainer)
		if err == nil {
			watching, err = tx.Watching(c.ID, a.User.ID)
		}
		return err
	})
	return watching, err
}

// SetWatching makes the actor watch an app, or stop watching it. The choice outlasts the actor's later deployments.
func (s *Service) SetWatching(ctx context.Context, a auth.Actor, container string, watching bool) error {
	c, err := s.container(a, container, auth.ViewContainer)
	switch {
	case err != nil:
		return err
	case !auth.InScope(a.Scope, auth.UpdateNotices):
		return auth.ErrScope
	case a.User.ID == "":
		return fault.New(fault.Forbidden, "Only a user can watch an app. Run \"kiosc login\" first.")
	}
	_, err = timeline.Propose[any](ctx, s.cfg.Timeline,
		&state.WatchSet{Container: c.ID, User: a.User.ID, Watching: watching})
	return err
}
