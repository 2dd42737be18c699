package people

import "encoding/base64"

// keptContext binds what is sealed to its purpose and to a browser.
func keptContext(browser string) string { return "kept-form\x00" + browser }

// Keep seals a form that somebody has sent without a login, for the browser to keep until there is one. browser is a
// secret of that browser's: nobody can have another person send a form that isn't theirs.
func (s *Service) Keep(form []byte, browser string) (string, error) {
	sealed, err := s.cfg.Sealer.Seal(form, keptContext(browser))
	return base64.RawURLEncoding.EncodeToString(sealed), err
}

// Kept opens what Keep has sealed for the same browser.
func (s *Service) Kept(sealed, browser string) (form []byte, ok bool) {
	raw, err := base64.RawURLEncoding.DecodeString(sealed)
	if err != nil || browser == "" {
		return nil, false
	}
	form, err = s.cfg.Sealer.Open(raw, keptContext(browser))
	return form, err == nil
}
