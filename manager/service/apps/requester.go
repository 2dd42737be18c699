package apps

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/people"
)

// Requester describes who requested an app, for the error page that they see instead of it.
type Requester struct {
	// Known is set for a valid session or share link, but never for a reviewer.
	Known bool
	// HasAccount is set for a session.
	HasAccount bool
	// SeesContainer is set if they may view the container's page.
	SeesContainer bool
	Language      string
}

// RequesterOf identifies the holder of a session's secret, or of a link visit's.
func (s *Service) RequesterOf(secret, container, address string) Requester {
	return s.requester(people.HashOf(secret), container, address)
}

// RequesterByCookie is RequesterOf for the cookie of an app's subdomain.
func (s *Service) RequesterByCookie(cookie, container, address string) Requester {
	p, err := s.openPass(cookie, cookieContext(container))
	if err != nil {
		return Requester{}
	}
	return s.requester(p.session, container, address)
}

// HolderOfCookie returns the user or link visitor to whom an app's cookie belongs.
func (s *Service) HolderOfCookie(cookie, container string) (auth.Actor, error) {
	p, err := s.openPass(cookie, cookieContext(container))
	if err != nil {
		return auth.Actor{}, err
	}
	a, _, err := s.cfg.People.VisitorByHash(p.session, false)
	return a, err
}

func (s *Service) requester(hash []byte, container, address string) Requester {
	a, _, err := s.cfg.People.VisitorByHash(hash, false)
	if err != nil || state.CameForReview(a.User.Name) {
		return Requester{}
	}
	_, err = s.container(a.From(address), container, auth.ViewContainer)
	return Requester{Known: true, HasAccount: a.App == "", SeesContainer: err == nil, Language: a.User.Language}
}
