package people

import (
	"context"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// SessionsOf lists a user's valid sessions, newest first, for superusers.
func (s *Service) SessionsOf(a auth.Actor, user string) ([]Session, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	u, err := s.userNamed(user)
	if err != nil {
		return nil, err
	}
	return s.Sessions(auth.Actor{User: u}, "")
}

// LogOutUser ends all browser sessions of a user, and the app connections that were opened with them. API tokens
// remain valid. Only superusers may call it.
func (s *Service) LogOutUser(ctx context.Context, a auth.Actor, user string) (out client.LogoutResult, err error) {
	if err := a.CheckAdmin(); err != nil {
		return out, err
	}
	u, err := s.userNamed(user)
	if err != nil {
		return out, err
	}
	sessions, err := s.SessionsOf(a, u.ID)
	if err != nil {
		return out, err
	}
	out.Sessions = len(sessions)
	e := timeline.NewEvent(a, timeline.AppUsers, "", "user_logout", "log out {user} everywhere", timeline.UserObject(u))
	closed := &state.SessionsClosed{User: u.ID}
	if err := s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() >= state.ReleaseA3110a68 {
			closed.At = e.Time
		}
		tokens, err := tx.TokensOf(u.ID)
		for _, t := range tokens {
			if t.ExpiresAt.IsZero() || t.ExpiresAt.After(e.Time) {
				out.Tokens++
			}
		}
		return err
	}); err != nil {
		return out, err
	}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, closed, e)
	return out, err
}
