package apps

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Openable is an app that an actor may open, with what is needed to find it among many.
type Openable struct {
	// ContainerSummary is as in an Entry.
	*state.ContainerSummary
	ProjectTitle string
	Favourite    bool
	// UsedAt is when the actor last used the app, to within a few minutes; zero for never.
	UsedAt time.Time
}

// Openable lists the apps of all projects that the actor may open: favourites first, then by when the actor last used
// them, then by title. Visited tells the state of each.
func (s *Service) Openable(a auth.Actor) ([]Openable, error) { return s.OpenableWhere(a, everyApp) }

// Filter selects apps before they are sorted. It must not change the summaries or call a service.
type Filter func([]*state.ContainerSummary) []*state.ContainerSummary

func everyApp(all []*state.ContainerSummary) []*state.ContainerSummary { return all }

// OpenableWhere is Openable for the apps that filter selects.
func (s *Service) OpenableWhere(a auth.Actor, filter Filter) (list []Openable, err error) {
	err = s.inProjects(a, auth.ProxyContainer, func(tx *state.Tx, places []auth.Place) error {
		list, err = openableIn(tx, a, auth.ByID(places), filter)
		return err
	})
	return list, err
}

// OpenableByIDPrefix is Openable for the apps whose ID begins with prefix. It reads no other containers.
func (s *Service) OpenableByIDPrefix(a auth.Actor, prefix string) (list []Openable, err error) {
	if !mayList(a) {
		return nil, auth.ErrScope
	}
	err = s.store.View(func(tx *state.Tx) error {
		all, err := tx.ContainersByIDPrefix(prefix)
		if err != nil {
			return err
		}
		in := make(map[string]auth.Place)
		for _, c := range all {
			place, ok, err := a.Place(tx, c.Project, auth.ProxyContainer)
			if err != nil {
				return err
			}
			if ok && place.Type == state.TypeProject {
				in[c.Project] = place
			}
		}
		list, err = openable(tx, a, in, slices.DeleteFunc(all, func(c *state.ContainerSummary) bool {
			return c.IsVersion || in[c.Project].Project == nil
		}))
		return err
	})
	return list, err
}

func openableIn(tx *state.Tx, a auth.Actor, in map[string]auth.Place, filter Filter) ([]Openable, error) {
	all, err := a.Containers(tx, in)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(c *state.ContainerSummary) bool { return c.IsVersion })
	return openable(tx, a, in, filter(all))
}

// openable returns the entries for containers that the actor may open, in the order of Openable.
func openable(tx *state.Tx, a auth.Actor, in map[string]auth.Place, all []*state.ContainerSummary) ([]Openable, error) {
	// Sorting small rows with their keys at hand avoids most copying and cache misses.
	type row struct {
		titleKey string
		personal bool // a favourite, or used before
		app      *Openable
	}
	apps, rows, use := make([]Openable, len(all)), make([]row, len(all)), tx.AppUseOf(&a.User)
	for i, c := range all {
		favourite, used, err := use.Of(c.ID)
		if err != nil {
			return nil, err
		}
		apps[i] = Openable{c, in[c.Project].Title, favourite, used}
		rows[i] = row{c.TitleKey, favourite || !used.IsZero(), &apps[i]}
	}
	slices.SortFunc(rows, func(a, b row) int {
		if !a.personal && !b.personal {
			if order := strings.Compare(a.titleKey, b.titleKey); order != 0 {
				return order
			}
		}
		return compareApps(a.app, b.app)
	})
	list := make([]Openable, len(rows))
	for i, r := range rows {
		list[i] = *r.app
	}
	return list, nil
}

func compareApps(a, b *Openable) int {
	if a.Favourite != b.Favourite {
		if a.Favourite {
			return -1
		}
		return 1
	}
	if order := cmp.Or(b.UsedAt.Compare(a.UsedAt), strings.Compare(a.TitleKey, b.TitleKey)); order != 0 {
		return order
	}
	return cmp.Or(human.Compare(a.ProjectTitle, b.ProjectTitle), cmp.Compare(a.Project, b.Project),
		b.CreatedAt.Compare(a.CreatedAt), cmp.Compare(a.Title, b.Title))
}

// SetFavourite makes an app one of the actor's favourites, or takes it from them.
func (s *Service) SetFavourite(ctx context.Context, a auth.Actor, container string, favourite bool) error {
	if _, err := s.container(a, container, auth.ProxyContainer); err != nil {
		return err
	}
	_, err := timeline.Propose[any](ctx, s.cfg.Timeline,
		&state.FavouriteSet{Container: container, User: a.User.ID, Favourite: favourite})
	return err
}
