package site

// Look is what the institute shows on the pages. The zero value shows nothing but the default name.
type Look struct {
	Name string
	// LoginText is shown at the login.
	LoginText string
	// Support, Imprint and Privacy are addresses; empty for none.
	Support, Imprint, Privacy string
}

// DefaultName is what a site is called that has no name of its own.
const DefaultName = "Kiosc"

// Look returns what is shown to everybody.
func (s *Service) Look() Look {
	look := s.cfg.Look()
	if look.Name == "" {
		look.Name = DefaultName
	}
	return look
}
