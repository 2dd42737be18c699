// Package notices delivers notifications in the web UI, by email and to the site's webhook.
//
// It owns their text, visibility, timing and retries. Notifications originate in state commands and in the leader's
// check for problems that administrators must know about.
//
// Invariants:
//   - A user who has lost access to a project receives no notifications about it.
//   - A watcher who may not read an app's log is told that the app has failed, but not why.
//   - An address that a user has entered gets only confirmation codes until it is confirmed.
//   - Delivery is at least once. A duplicate occurs only if a leader stops between sending and recording a
//     notification, and has the same ID.
package notices

import (
	"context"
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Config is what a Service works with.
type Config struct {
	Store    *state.Store
	Timeline *timeline.Timeline
	// Address is that at which people open Kiosc, without a slash at its end; empty where it isn't known.
	Address string
	// Mail sends confirmation codes; nil if the site has no mail server.
	Mail Mailer
}

// Service has the notices of single people. It is safe for use by many goroutines.
type Service struct{ cfg Config }

// New makes a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// Received is a notice as the user has it who got it.
type Received struct {
	View
	Read bool
	// HasSettings means that the user can choose how the project's notifications are sent, which a guest cannot.
	HasSettings bool
}

// List returns the actor's notices, the newest first.
func (s *Service) List(a auth.Actor) (list []Received, err error) {
	if !a.Within("", auth.ViewNotices) {
		return nil, auth.ErrScope
	}
	err = s.each(a, func(tx *state.Tx, n *state.Notice) error {
		view, err := viewFor(tx, a, n, s.cfg.Address)
		forGuests := n.Watched || accessRights[n.Kind] != "" // sees has checked ViewLogs for all others
		hasSettings := n.Project != "" && (!forGuests || a.Check(tx, n.Project, auth.ViewLogs) == nil)
		list = append(list, Received{view, n.Read, hasSettings})
		return err
	})
	slices.Reverse(list)
	return list, err
}

// Unread counts the actor's notices that are unread.
func (s *Service) Unread(a auth.Actor) (count int, err error) {
	err = s.each(a, func(_ *state.Tx, n *state.Notice) error {
		if !n.Read {
			count++
		}
		return nil
	})
	return count, err
}

// each calls f with the notices that the actor may see, the oldest first. Operators are no users and have none.
func (s *Service) each(a auth.Actor, f func(tx *state.Tx, n *state.Notice) error) error {
	if a.User.ID == "" {
		return nil
	}
	return s.cfg.Store.View(func(tx *state.Tx) error {
		all, err := tx.NoticesOf(a.User.ID)
		may := make(map[string]bool) // by project and permission
		for i := range all {
			n := &all[i]
			key := n.Project + string(accessRights[n.Kind])
			if n.Watched {
				key = n.Project + "/watched"
			}
			if _, known := may[key]; !known || n.Project == "" {
				may[key] = sees(tx, a, n)
			}
			if err == nil && may[key] {
				err = f(tx, n)
			}
		}
		return err
	})
}

// sees tells whether somebody may know what a notice tells of.
func sees(tx *state.Tx, a auth.Actor, n *state.Notice) bool {
	switch {
	case accessRights[n.Kind] != "":
		return a.Check(tx, n.Project, accessRights[n.Kind]) == nil
	case n.Watched:
		return a.Check(tx, n.Project, auth.ViewContainer) == nil
	case n.Project != "":
		return a.Check(tx, n.Project, auth.ViewLogs) == nil
	case n.Kind == state.NoticeConcern || n.Kind == state.NoticeConcernOver:
		return a.Administers()
	}
	return true
}

// MarkRead notes that the actor has read notices, by their ids. Those that aren't there any more are passed over.
func (s *Service) MarkRead(ctx context.Context, a auth.Actor, ids []string) error {
	if !a.Within("", auth.UpdateNotices) {
		return auth.ErrScope
	}
	c := &state.NoticesRead{User: a.User.ID}
	err := s.each(a, func(_ *state.Tx, n *state.Notice) error {
		if !n.Read && slices.Contains(ids, n.ID) {
			c.Numbers = append(c.Numbers, n.Number)
		}
		return nil
	})
	if err != nil || len(c.Numbers) == 0 {
		return err
	}
	_, err = timeline.Propose[any](ctx, s.cfg.Timeline, c)
	return err
}

// Mails is how the actor has chosen to be sent notices of a project, or of all with ""; empty for no choice.
func (s *Service) Mails(a auth.Actor, project string) (mails state.Mails, err error) {
	err = s.cfg.Store.View(func(tx *state.Tx) error {
		if err := checkChoice(tx, a, project, auth.ViewNotices); err != nil {
			return err
		}
		mails, err = tx.MailsOf(a.User.ID, project)
		return err
	})
	return mails, err
}

// SetMails chooses how the actor is sent notices of a project, or of all with "". Who chooses something for a project
// gets its notices also without being its owner or delegate.
func (s *Service) SetMails(ctx context.Context, a auth.Actor, project string, mails state.Mails) error {
	err := s.cfg.Store.View(func(tx *state.Tx) error { return checkChoice(tx, a, project, auth.UpdateNotices) })
	if err != nil {
		return err
	}
	_, err = timeline.Propose[any](ctx, s.cfg.Timeline,
		&state.MailsSet{User: a.User.ID, Project: project, Mails: mails})
	return err
}

// checkChoice refuses who can't have notices of a project. API tokens for a project alone can choose for it.
func checkChoice(tx *state.Tx, a auth.Actor, project string, right auth.Right) error {
	may := a.Within("", right)
	if project != "" {
		if err := a.Check(tx, project, auth.ViewLogs); err != nil {
			return err
		}
		may = auth.InScope(a.Scope, right)
	}
	if !may {
		return auth.ErrScope
	}
	return nil
}

// Test sends a notice that tells of nothing to the actor, and to the site's webhook, for administrators.
func (s *Service) Test(ctx context.Context, a auth.Actor) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "notice_test", "send a test notification")
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.TestNoticeGiven{User: a.User.ID, At: timeline.Now()}, e)
	return err
}
