package upstream

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

var (
	errNoSite     = fault.New(fault.NotFound, "There is no such remote site.")
	errTargetMode = fault.New(fault.Conflict, "This is a target site (PROJECTROLES_SITE_MODE=TARGET), so it cannot "+
		"share projects with other sites.")
)

// Targets lists the target sites by name, for superusers.
func (s *Service) Targets(a auth.Actor) (views []client.RemoteSite, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		sites, err := tx.RemoteSites()
		if err != nil {
			return err
		}
		for _, site := range sites {
			if site.Upstream {
				continue
			}
			view, _, err := remoteSite(tx, site)
			if err != nil {
				return err
			}
			views = append(views, view)
		}
		return nil
	})
	return views, err
}

// Target returns a target site, by its id or name, and all projects with their levels, by title; for superusers.
func (s *Service) Target(a auth.Actor,
	name string) (view client.RemoteSite, projects []client.RemoteProject, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		site, err := targetSite(tx, name)
		if err != nil {
			return err
		}
		view, projects, err = remoteSite(tx, site)
		return err
	})
	return view, projects, err
}

// targetSite finds a target site by its id or name.
func targetSite(tx *state.Tx, name string) (state.RemoteSite, error) {
	sites, err := tx.RemoteSites()
	if err != nil {
		return state.RemoteSite{}, err
	}
	i := slices.IndexFunc(sites, func(s state.RemoteSite) bool {
		return !s.Upstream && (s.ID == name || s.Name == name)
	})
	if i < 0 {
		return state.RemoteSite{}, errNoSite
	}
	return sites[i], nil
}

func remoteSite(tx *state.Tx,
	site state.RemoteSite) (view client.RemoteSite, projects []client.RemoteProject, err error) {
	view = client.RemoteSite{
		ID:          site.ID,
		Name:        site.Name,
		URL:         site.URL,
		Description: site.Description,
		All:         site.All,
		CreatedAt:   site.CreatedAt,
	}
	levels, err := LevelsFor(tx, site)
	if err != nil {
		return view, nil, err
	}
	all, err := tx.Projects()
	if err != nil {
		return view, nil, err
	}
	for _, p := range all {
		if p.Type != state.TypeProject || p.Deleting {
			continue
		}
		title, err := tx.FullTitle(p.ID)
		if err != nil {
			return view, nil, err
		}
		level := levels.Of(p.ID)
		switch level {
		case state.LevelReadRoles:
			view.Given++
		case state.LevelRevoked:
			view.Revoked++
		}
		projects = append(projects, client.RemoteProject{ID: p.ID, FullTitle: title, Level: string(level)})
	}
	slices.SortFunc(projects, func(a, b client.RemoteProject) int { return strings.Compare(a.FullTitle, b.FullTitle) })
	return view, projects, nil
}

// siteObject is a remote site in an event, which its description names {site}.
func siteObject(s state.RemoteSite) state.EventObject {
	return state.EventObject{Label: "site", Name: s.Name, Model: "RemoteSite", ID: s.ID}
}

// AddTarget adds a target site and makes its secret. Only superusers may.
func (s *Service) AddTarget(ctx context.Context, a auth.Actor, in client.RemoteSiteInput) (client.RemoteSite, error) {
	if err := a.CheckAdmin(); err != nil {
		return client.RemoteSite{}, err
	}
	if s.cfg.Target {
		return client.RemoteSite{}, errTargetMode
	}
	secret, hash := auth.NewSecret("")
	site := state.RemoteSite{
		ID:          uuid.NewString(),
		Name:        strings.TrimSpace(in.Name),
		URL:         strings.TrimRight(strings.TrimSpace(in.URL), "/"),
		Description: in.Description,
		Hash:        hash,
		All:         in.All,
		CreatedAt:   timeline.Now(),
	}
	e := timeline.NewEvent(a, timeline.AppProjects, "", "remote_site_create", "add the target site {site}",
		siteObject(site))
	if _, err := timeline.Act[state.RemoteSite](ctx, s.cfg.Timeline, &state.RemoteSiteSet{Site: site}, e); err != nil {
		return client.RemoteSite{}, err
	}
	return client.RemoteSite{
		ID:          site.ID,
		Name:        site.Name,
		URL:         site.URL,
		Description: site.Description,
		All:         site.All,
		CreatedAt:   site.CreatedAt,
		Secret:      secret,
	}, nil
}

// RemoveTarget removes a target site, by its id or name, whose secret counts no more. What it has taken over stays
// there. Only superusers may.
func (s *Service) RemoveTarget(ctx context.Context, a auth.Actor, name string) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	var site state.RemoteSite
	err := s.store.View(func(tx *state.Tx) (err error) {
		site, err = targetSite(tx, name)
		return err
	})
	if err != nil {
		return err
	}
	e := timeline.NewEvent(a, timeline.AppProjects, "", "remote_site_delete", "remove the target site {site}",
		siteObject(site))
	_, err = timeline.Act[state.RemoteSite](ctx, s.cfg.Timeline, &state.RemoteSiteRemoved{ID: site.ID}, e)
	return err
}

// GiveProjects sets how much of some projects a target site is given. Only superusers may.
func (s *Service) GiveProjects(ctx context.Context, a auth.Actor, target string,
	in client.RemoteAccessInput) (view client.RemoteSite, err error) {
	if err := a.CheckAdmin(); err != nil {
		return view, err
	}
	var site state.RemoteSite
	give := &state.RemoteProjectsGiven{All: in.All}
	err = s.store.View(func(tx *state.Tx) error {
		if site, err = targetSite(tx, target); err != nil {
			return err
		}
		give.Site = site.ID
		for _, name := range in.Projects {
			p, err := projectNamed(tx, name)
			if err != nil {
				return err
			}
			give.Projects = append(give.Projects, state.RemoteProject{Project: p.ID,
				Level: state.RemoteLevel(in.Level)})
		}
		return nil
	})
	if err != nil {
		return view, err
	}
	e := timeline.NewEvent(a, timeline.AppProjects, "", "remote_access_update", "update the project access of {site}",
		siteObject(site))
	e.Extra = map[string]string{"level": in.Level, "projects": timeline.ShortList(in.Projects)}
	if _, err := timeline.Act[any](ctx, s.cfg.Timeline, give, e); err != nil {
		return view, err
	}
	view, _, err = s.Target(a, site.ID)
	return view, err
}

// projectNamed finds a project by its id or its full title.
func projectNamed(tx *state.Tx, name string) (state.Project, error) {
	p, ok, err := tx.Project(name)
	if err == nil && !ok {
		p, ok, err = tx.ProjectByPath(name)
	}
	if err == nil && !ok {
		err = fault.New(fault.NotFound,
			msg.New("The project \"%s\" does not exist. Specify its UUID or its full path, such as \"Lab / "+
				"Mice\".", name))
	}
	return p, err
}

// maxAnswers bounds the answers to target sites that are made at once; each takes some hundred MiB for a very large
// site.
const maxAnswers = 2

// answerPatience is how long a target site waits for its turn.
const answerPatience = 20 * time.Second

// ErrUnknownSite is what a target site hears whose secret isn't known.
var ErrUnknownSite = fault.New(fault.Unauthenticated, "Remote site not found, unauthorized")

// Answer is what a target site is given, which shows who it is by its secret. Whoever guesses has to wait, by the
// address from which the request comes.
func (s *Service) Answer(ctx context.Context, secret, address string, wants Wants) (raw []byte, err error) {
	if err := s.cfg.Node.Serviceable(); err != nil {
		return nil, err
	}
	if s.cfg.Target {
		return nil, ErrUnknownSite
	}
	var site state.RemoteSite
	known, err := s.cfg.Attempts.Try("remote site of "+address, address, func() (known bool, err error) {
		err = s.store.View(func(tx *state.Tx) error {
			site, known, err = tx.RemoteSiteByHash(auth.HashSecret(secret))
			return err
		})
		return known, err
	})
	if err == nil && !known {
		err = ErrUnknownSite
	}
	if err != nil {
		return nil, err
	}
	wait, cancel := context.WithTimeout(ctx, answerPatience)
	defer cancel()
	select {
	case s.answers <- struct{}{}:
		defer func() { <-s.answers }()
	case <-wait.Done():
		return nil, fault.New(fault.TooMany, "Too many sync requests are in progress. Try again in a minute.")
	}
	err = s.store.View(func(tx *state.Tx) error {
		raw, err = Encode(tx, site, wants)
		return err
	})
	return raw, err
}
