package people

import (
	"context"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// providerSession hashes a session ID, which bounds its size in the state.
func providerSession(issuer, id string) []byte {
	if id == "" {
		return nil
	}
	return auth.HashSecret(issuer + "#" + id)
}

// OpenIDLogoutURL returns the OpenID provider's logout page, or "" if there is none.
func (s *Service) OpenIDLogoutURL() string {
	if s.cfg.OpenID == nil {
		return ""
	}
	return s.cfg.OpenID.LogoutURL()
}

// LogOutByProvider ends the sessions that a back-channel logout token names. The token's signature authorizes this.
func (s *Service) LogOutByProvider(ctx context.Context, token string) error {
	if s.cfg.OpenID == nil {
		return errNoOpenID
	}
	logout, err := s.cfg.OpenID.VerifyLogout(ctx, token)
	if err != nil {
		return err
	}
	// The provider does not repeat a request that succeeded, so a lagging manager must not miss a recent login.
	if err := s.cfg.Node.Sync(ctx); err != nil {
		return err
	}
	var subject string
	if logout.Subject != "" {
		subject = logout.Issuer + "#" + logout.Subject
	}
	var sessions []state.Session
	if err := s.store.View(func(tx *state.Tx) (err error) {
		sessions, err = tx.ProviderLogins(subject, providerSession(logout.Issuer, logout.Session))
		return err
	}); err != nil {
		return err
	}
	for _, session := range sessions {
		if !session.CreatedAt.Before(logout.Before) {
			continue
		}
		var a auth.Actor
		if err := s.store.View(func(tx *state.Tx) (err error) {
			a.User, _, err = tx.User(session.User)
			return err
		}); err != nil {
			return err
		}
		if err := s.closeSession(ctx, a, session.Hash); err != nil {
			return err
		}
	}
	return nil
}
