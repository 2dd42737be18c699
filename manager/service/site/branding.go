package site

import "kiosc/cluster/state"

// Branding is what the institute shows on the pages. The zero value shows nothing but the default name.
type Branding struct {
	Name string
	// LoginText is shown at the login.
	LoginText string
	// Support, Imprint and Privacy are addresses; empty for none.
	Support, Imprint, Privacy string
	// Accent is a color as six hexadecimal digits, and Logo the hash of the logo. Both are optional.
	Accent, Logo string
}

// DefaultName is what a site is called that has no name of its own.
const DefaultName = "Kiosc"

// Branding returns what is shown to everybody.
func (s *Service) Branding() Branding {
	look := s.cfg.Branding()
	if look.Name == "" {
		look.Name = DefaultName
	}
	_ = s.store.View(func(tx *state.Tx) error { // a page is usable without it
		look.Logo = tx.LogoHash()
		return nil
	})
	return look
}
