package sharing

import (
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

// ExtendLink makes a valid link expire this many days from now. Its URL stays the same.
func (s *Service) ExtendLink(ctx context.Context, a auth.Actor, container, id string, days int) (LinkView, error) {
	c, l, err := s.managedLink(a, container, id)
	if err != nil {
		return LinkView{}, err
	}
	if err := s.checkDays(days); err != nil {
		return LinkView{}, err
	}
	e := linkEvent(a, &c, &l, "link_extend", "extend the link {link} to {container}")
	extended := &state.LinkExtended{Container: container, ID: id, At: e.Time, ExpiresAt: e.Time.AddDate(0, 0, days)}
	e.Extra = map[string]string{"date_expire": extended.ExpiresAt.Format(time.RFC3339)}
	if l, err = timeline.Act[state.Link](ctx, s.cfg.Timeline, extended, e); err != nil {
		return LinkView{}, err
	}
	var view LinkView
	err = s.store.View(func(tx *state.Tx) (err error) {
		view, err = viewOf(tx, l, e.Time)
		return err
	})
	return view, err
}

// managedLink returns a link to an actor who may share its app.
func (s *Service) managedLink(a auth.Actor, container, id string) (c state.Container, l state.Link, err error) {
	err = s.store.View(func(tx *state.Tx) (err error) {
		if c, err = apps.ContainerFor(tx, a, container, auth.ShareApp); err != nil {
			return err
		}
		var ok bool
		if l, ok, err = tx.LinkOf(container, id); err == nil && (!ok || l.Public) {
			err = state.ErrNoActiveLink
		}
		return err
	})
	return c, l, err
}

// checkDays applies the site's limit to a link's lifetime.
func (s *Service) checkDays(days int) error {
	switch most := s.LinkDays(); {
	case most == 0:
		return errNoLinks
	case days < 1:
		return fault.Field("days", msg.New("Enter a number from 1 to %d.", most))
	case days > most:
		return fault.Field("days", msg.Join(" ", msg.New("Enter a number from 1 to %d.", most),
			"An administrator can raise this limit (KIOSC_SHARE_LINK_DAYS)."))
	}
	return nil
}
