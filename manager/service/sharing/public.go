package sharing

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

var (
	// ErrPublicDisabled refuses to make a version public.
	ErrPublicDisabled = fault.New(fault.Forbidden, "Public versions are disabled on this site. An administrator can "+
		"enable them with the setting KIOSC_PUBLIC_VERSIONS.")
	// ErrNotPublic is the same for a private version and for an ID that does not exist.
	ErrNotPublic = fault.New(fault.NotFound, "This version does not exist, or is not public.")
)

// AllowsPublic reports whether the site allows public versions.
func (s *Service) AllowsPublic() bool { return s.cfg.PublicVersions() }

// PublicInput holds the limits of a public version.
type PublicInput struct {
	MaxVisitors int
	Terms       string
}

// MakePublic lets anyone open a version at its permanent URL. Changing the limits ends the current visits.
func (s *Service) MakePublic(ctx context.Context, a auth.Actor, container string, in PublicInput) (Public, error) {
	c, _, err := s.publicLink(a, container, auth.MakePublic)
	if err != nil {
		return Public{}, err
	}
	if !s.AllowsPublic() {
		return Public{}, ErrPublicDisabled
	}
	e := apps.ContainerEvent(a, &c, "version_public", "make version {container} public")
	_, hash := auth.NewSecret("")
	l := state.NewPublicLink(c.ID, hash, a.User.Name, e.Time)
	l.MaxVisitors, l.Terms = in.MaxVisitors, strings.TrimSpace(in.Terms)
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, &state.LinkCreated{Link: l}, e); err != nil {
		return Public{}, err
	}
	return s.Public(a, c.ID)
}

// MakePrivate ends public access to a version, and all its visits. A private version stays as it is.
func (s *Service) MakePrivate(ctx context.Context, a auth.Actor, container string) error {
	c, l, err := s.publicLink(a, container, auth.MakePublic)
	if err != nil || !l.Public {
		return err
	}
	e := apps.ContainerEvent(a, &c, "version_private", "make version {container} private")
	_, err = timeline.Act[any](ctx, s.cfg.Timeline,
		&state.LinkRevoked{Container: c.ID, ID: l.ID, User: a.User.Name, At: e.Time}, e)
	return err
}

// publicLink returns the zero Link for a container that is not public.
func (s *Service) publicLink(a auth.Actor, container string,
	right auth.Right) (c state.Container, l state.Link, err error) {
	err = s.store.View(func(tx *state.Tx) (err error) {
		if c, err = apps.ContainerFor(tx, a, container, right); err == nil {
			l, _, err = tx.PublicLink(c.ID)
		}
		return err
	})
	return c, l, err
}

// Public is the public access to a version. Link.Public is false if the version is private.
type Public struct {
	LinkView
	Title, Project, ProjectTitle string
}

// Public returns the public access to a version, for those who may view it.
func (s *Service) Public(a auth.Actor, container string) (p Public, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		c, err := apps.ContainerFor(tx, a, container, auth.ViewContainer)
		if err == nil {
			p, err = publicOf(tx, &c)
		}
		return err
	})
	return p, err
}

func publicOf(tx *state.Tx, c *state.Container) (p Public, err error) {
	project, _, projectErr := tx.Project(c.Project)
	p = Public{Title: c.Spec.Title, Project: c.Project, ProjectTitle: project.Title}
	p.Container = c.ID
	l, public, err := tx.PublicLink(c.ID)
	if public {
		p.LinkView, err = viewOf(tx, l, time.Now())
	}
	return p, errors.Join(projectErr, err)
}

// AllPublic lists the site's public versions for administrators, including while the setting disables them.
func (s *Service) AllPublic(a auth.Actor) (list []Public, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		var unreadable error
		err := tx.EachContainer(func(c state.Container) bool {
			var p Public
			if c.Version != nil {
				p, unreadable = publicOf(tx, &c)
			}
			if p.Public {
				list = append(list, p)
			}
			return unreadable == nil
		})
		return errors.Join(err, unreadable)
	})
	slices.SortFunc(list, func(a, b Public) int {
		return human.Compare(a.ProjectTitle+"/"+a.Title, b.ProjectTitle+"/"+b.Title)
	})
	return list, err
}

// IsPublic reports whether a container is a version that anyone can enter at its permanent URL.
func (s *Service) IsPublic(container string) (public bool) {
	return s.AllowsPublic() && s.store.View(func(tx *state.Tx) (err error) {
		_, public, err = tx.PublicLink(container)
		return err
	}) == nil && public
}

// FindPublic returns what anyone may know of a public version before opening it.
func (s *Service) FindPublic(container, address string) (found Invited, err error) {
	if !s.AllowsPublic() {
		return found, ErrNotPublic
	}
	if err := s.cfg.Node.Serviceable(); err != nil {
		return found, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		l, public, err := tx.PublicLink(container)
		if err != nil || !public {
			return cmp.Or[error](err, ErrNotPublic)
		}
		c, err := apps.ContainerFor(tx, auth.Actor{App: container}.From(address), container, auth.ProxyContainer)
		if err == nil {
			found = Invited{Container: c.ID, Title: c.Spec.Title, Terms: l.Terms, Public: true, link: l}
		}
		return err
	})
	return found, err
}

// OpenPublic is OpenLink for a public version. Visits are rate limited by address, because they need no secret.
func (s *Service) OpenPublic(ctx context.Context, container string, accepted bool,
	address string) (secret string, life time.Duration, err error) {
	found, err := s.FindPublic(container, address)
	if err != nil {
		return "", 0, err
	}
	if found.Terms != "" && !accepted {
		return "", 0, errNotAccepted
	}
	if wait := s.visits.Visit(address, time.Now()); wait > 0 {
		return "", 0, fault.New(fault.TooMany, msg.New("Too many visits were started from your IP address. "+
			"Try again in %d seconds.", int(wait.Seconds())+1))
	}
	return s.admit(ctx, &found)
}
