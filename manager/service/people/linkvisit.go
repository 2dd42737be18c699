package people

import (
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Visitor tells who has a session, or has opened a link to an app, with this secret. It is for what leads to apps:
// everywhere else somebody who has come by a link is nobody, as BySession says.
func (s *Service) Visitor(secret string) (auth.Actor, error) {
	a, _, err := s.VisitorByHash(HashOf(secret), false)
	return a, err
}

// HashLinkPassword is what is stored of the password of a new link; empty for none.
func HashLinkPassword(label, password string) (string, error) {
	if password == "" {
		return "", nil
	}
	if err := checkPassword("password", label, password); err != nil {
		return "", err
	}
	return auth.HashPassword(password)
}

// CheckLinkPassword refuses a wrong password of a link. Who guesses has to wait, by the link and by the address.
func (s *Service) CheckLinkPassword(ctx context.Context, l *state.Link, address, password string) error {
	if l.PasswordHash == "" {
		return nil
	}
	right, err := s.rightPassword(ctx, l.PasswordHash, "link "+l.ID, address, password)
	if err == nil && !right {
		err = fault.New(fault.Unauthenticated, "The password is incorrect.")
	}
	return err
}

// VisitorByHash is ByHash with those who have come by a link.
func (s *Service) VisitorByHash(hash []byte, api bool) (a auth.Actor, until time.Time, err error) {
	a, until, err = s.ByHash(hash, api)
	if api || len(hash) == 0 || fault.CodeOf(err) != fault.Unauthenticated {
		return a, until, err
	}
	links, public := s.cfg.ShareLinks(), s.cfg.PublicVersions()
	if !links && !public {
		return a, until, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		v, ok, err := tx.LinkVisit(hash)
		if err != nil {
			return err
		}
		l, there, err := tx.LinkOf(v.Container, v.Link)
		if err != nil {
			return err
		}
		until = s.idleEnd(hash, grant{until: v.ExpiresAt, used: v.LastUse()})
		if !ok || !there || l.Public && !public || !l.Public && !links || !until.After(time.Now()) {
			return ErrNotLoggedIn
		}
		s.uses.Note(credential{string(hash), false}, "")
		a = auth.Actor{User: state.User{ID: v.User(), Name: l.UserName(v.Place), Active: true}, App: v.Container}
		return nil
	})
	return a, until, err
}
