package people

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Session is a browser login, as its owner sees it.
type Session struct {
	// ID identifies the session, but cannot be used to authenticate.
	ID                           string
	CreatedAt, UsedAt, ExpiresAt time.Time
	Current                      bool

	hash []byte
}

// Sessions lists the actor's valid sessions, newest first. current is the secret of the caller's session, if any.
func (s *Service) Sessions(a auth.Actor, current string) (list []Session, err error) {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		stored, err := tx.SessionsOf(a.User.ID)
		for _, one := range stored {
			expires := s.idleEnd(one.Hash, grant{until: one.ExpiresAt, used: one.LastUse()})
			if expires.After(time.Now()) {
				list = append(list, Session{
					ID:        uuid.NewSHA1(uuid.Nil, one.Hash).String(),
					CreatedAt: one.CreatedAt,
					UsedAt:    one.LastUse(),
					ExpiresAt: expires,
					Current:   bytes.Equal(one.Hash, HashOf(current)),
					hash:      one.Hash,
				})
			}
		}
		return err
	})
	slices.SortStableFunc(list, func(a, b Session) int { return b.CreatedAt.Compare(a.CreatedAt) })
	return list, err
}

// EndSession logs the actor out of one session.
func (s *Service) EndSession(ctx context.Context, a auth.Actor, id string) error {
	list, err := s.Sessions(a, "")
	if err != nil {
		return err
	}
	at := slices.IndexFunc(list, func(one Session) bool { return one.ID == id })
	if at < 0 {
		return fault.New(fault.NotFound, "The session does not exist.")
	}
	return s.closeSession(ctx, a, list[at].hash)
}

// LogOut ends a session. An unknown one is no error.
func (s *Service) LogOut(ctx context.Context, secret string) error {
	a, err := s.BySession(secret)
	if err != nil {
		return nil
	}
	return s.closeSession(ctx, a, auth.HashSecret(secret))
}

func (s *Service) closeSession(ctx context.Context, a auth.Actor, hash []byte) error {
	closed := &state.SessionClosed{Hash: hash}
	e := timeline.NewEvent(a, timeline.AppUsers, "", "logout", "{user} logged out", timeline.UserObject(a.User))
	if err := s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() >= state.Release090 {
			closed.At = e.Time
		}
		return nil
	}); err != nil {
		return err
	}
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, closed, e)
	return err
}

// LogOutElsewhere ends all logins of the actor's but the one of this session.
func (s *Service) LogOutElsewhere(ctx context.Context, a auth.Actor, session string) error {
	if err := a.CheckOwn(auth.ManageAccount); err != nil {
		return err
	}
	_, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.SessionsClosed{User: a.User.ID, Keep: HashOf(session)},
		timeline.NewEvent(a, timeline.AppUsers, "", "logout_everywhere", "{user} logged out of all other sessions",
			timeline.UserObject(a.User)))
	return err
}
