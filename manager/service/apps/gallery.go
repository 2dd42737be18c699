package apps

import (
	"cmp"
	"context"
	"slices"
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
func (s *Service) Openable(a auth.Actor) (list []Openable, err error) {
	err = s.inProjects(a, auth.ProxyContainer, func(tx *state.Tx, places []auth.Place) error {
		list, err = openable(tx, a, auth.ByID(places))
		return err
	})
	return list, err
}

// OpenableIn is Openable for one project.
func (s *Service) OpenableIn(a auth.Actor, project string) (list []Openable, err error) {
	err = s.inProject(a, project, auth.ProxyContainer, func(tx *state.Tx, places []auth.Place) error {
		list, err = openable(tx, a, auth.ByID(places))
		return err
	})
	return list, err
}

func openable(tx *state.Tx, a auth.Actor, in map[string]auth.Place) ([]Openable, error) {
	all, err := a.Containers(tx, in)
	list := make([]Openable, 0, len(all))
	for _, c := range all {
		if c.IsVersion {
			continue
		}
		used, err := tx.LastAccessOf(c.ID, a.User.Name)
		if err != nil {
			return nil, err
		}
		list = append(list, Openable{c, in[c.Project].Title, tx.Favourite(c.ID, a.User.ID), used})
	}
	slices.SortFunc(list, func(a, b Openable) int {
		if a.Favourite != b.Favourite {
			if a.Favourite {
				return -1
			}
			return 1
		}
		if order := cmp.Or(b.UsedAt.Compare(a.UsedAt), human.Compare(a.Title, b.Title)); order != 0 {
			return order
		}
		return cmp.Or(human.Compare(a.ProjectTitle, b.ProjectTitle), cmp.Compare(a.Project, b.Project),
			b.CreatedAt.Compare(a.CreatedAt), cmp.Compare(a.Title, b.Title))
	})
	return list, err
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
