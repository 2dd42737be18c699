package notices

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// MaxAnnouncementDays is how many days an announcement with an end can be shown.
const MaxAnnouncementDays = 365

func announcementOf(a state.Announcement) client.Announcement {
	out := client.Announcement{ID: a.ID, Message: a.Text, Public: a.Public, Modified: a.At, User: a.User}
	if !a.Until.IsZero() {
		out.Expires = &a.Until
	}
	return out
}

// Announcements lists those that are not over, the newest first, for administrators.
func (s *Service) Announcements(a auth.Actor) ([]client.Announcement, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	return s.announcements(func(*state.Tx, *state.Announcement) bool { return true })
}

// Announced are those that the actor is shown. Who isn't logged in is the zero Actor.
func (s *Service) Announced(a auth.Actor) ([]client.Announcement, error) {
	return s.announcements(func(tx *state.Tx, one *state.Announcement) bool {
		if a.User.ID == "" || a.App != "" {
			return one.Public
		}
		return !tx.Dismissed(one.ID, a.User.ID)
	})
}

func (s *Service) announcements(which func(tx *state.Tx,
	a *state.Announcement) bool) (list []client.Announcement, err error) {
	now := time.Now()
	err = s.cfg.Store.View(func(tx *state.Tx) error {
		all, err := tx.Announcements()
		for i := range all {
			if !all[i].Over(now) && which(tx, &all[i]) {
				list = append(list, announcementOf(all[i]))
			}
		}
		return err
	})
	return list, err
}

var errNoAnnouncement = fault.New(fault.NotFound, "There is no such announcement.")

// Announcement returns one by its id, for administrators.
func (s *Service) Announcement(a auth.Actor, id string) (client.Announcement, error) {
	all, err := s.Announcements(a)
	for _, one := range all {
		if one.ID == id {
			return one, nil
		}
	}
	return client.Announcement{}, cmp.Or(err, error(errNoAnnouncement))
}

// Announce adds an announcement, or changes that of an id, for administrators.
func (s *Service) Announce(ctx context.Context, a auth.Actor, id string,
	in client.AnnouncementInput) (client.Announcement, error) {
	err, event := a.CheckAdmin(), announcementEvent(a, "announcement_create", "create an announcement",
		in.Message)
	if id != "" {
		_, err = s.Announcement(a, id)
		event = announcementEvent(a, "announcement_update", "update an announcement", in.Message)
	}
	if err != nil {
		return client.Announcement{}, err
	}
	if in.Days < 0 || in.Days > MaxAnnouncementDays {
		return client.Announcement{}, fault.Field("days", "Enter 1 to 365 days, or 0 for no expiration.")
	}
	now := timeline.Now()
	c := &state.AnnouncementSet{Mail: in.Mail, Announcement: state.Announcement{
		ID:     cmp.Or(id, uuid.NewString()),
		Text:   strings.TrimSpace(in.Message),
		Public: in.Public,
		User:   a.User.Name,
		At:     now,
	}}
	if in.Days > 0 {
		c.Announcement.Until = now.AddDate(0, 0, in.Days)
	}
	made, err := timeline.Act[state.Announcement](ctx, s.cfg.Timeline, c, event)
	return announcementOf(made), err
}

func announcementEvent(a auth.Actor, name string, tale msg.Text, message string) state.Event {
	e := timeline.NewEvent(a, timeline.AppAdmin, "", name, tale)
	e.Extra = map[string]string{"message": message}
	return e
}

// RemoveAnnouncement takes an announcement from all pages, for administrators.
func (s *Service) RemoveAnnouncement(ctx context.Context, a auth.Actor, id string) error {
	old, err := s.Announcement(a, id)
	if err != nil {
		return err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, &state.AnnouncementRemoved{ID: id},
		announcementEvent(a, "announcement_delete", "remove an announcement", old.Message))
	return err
}

// Dismiss no longer shows an announcement to the actor.
func (s *Service) Dismiss(ctx context.Context, a auth.Actor, id string) error {
	if !a.Within("", auth.UpdateNotices) {
		return auth.ErrScope
	}
	_, err := timeline.Propose[any](ctx, s.cfg.Timeline, &state.AnnouncementDismissed{ID: id, User: a.User.ID})
	return err
}
