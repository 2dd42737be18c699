package projects

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// OffersSignUp reports whether the recipient of a new invitation from this actor can create an account.
func (s *Service) OffersSignUp(a auth.Actor) bool { return s.cfg.LocalUsers() || s.vouches(a) }

// AllowsSignUp reports whether the recipient of an invitation can create an account now.
func (s *Service) AllowsSignUp(i state.Invite) bool {
	return s.cfg.LocalUsers() || i.SignUp && s.cfg.AdminSignUp()
}

// vouches reports whether the actor's invitations include an account. An administrator could create it anyway.
func (s *Service) vouches(a auth.Actor) (ok bool) {
	if !a.Administers() || !s.cfg.AdminSignUp() {
		return false
	}
	err := s.store.View(func(tx *state.Tx) error {
		// Earlier levels cannot store Invite.SignUp.
		ok = tx.FeatureLevel() >= state.ReleaseA3110a68
		return nil
	})
	return err == nil && ok
}
