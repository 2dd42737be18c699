package site

// Branding is what the institute shows on the pages. The zero value shows nothing but the default name.
type Branding struct {
	Name string
	// LoginText is shown at the login.
	LoginText string
	// Support, Imprint and Privacy are addresses; empty for none.
	Support, Imprint, Privacy string
}

// DefaultName is what a site is called that has no name of its own.
const DefaultName = "Kiosc"

// Branding returns what is shown to everybody.
func (s *Service) Branding() Branding {
	look := s.cfg.Branding()
	if look.Name == "" {
		look.Name = DefaultName
	}
	return look
}
