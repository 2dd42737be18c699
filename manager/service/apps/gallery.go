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
	ID, Title, Description string
	Project, ProjectTitle  string
	Favourite              bool
	FormerTitles           []string
	Status                 state.Status
	// Picture stands for the very picture that the app has; empty for none.
	Picture string
	// UsedAt is when the actor last used the app, to within a few minutes; zero for never.
	UsedAt time.Time
}

// Openable lists the apps of all projects that the actor may open: favourites first, then by when the actor last used
// them, then by title. Visited tells the state of each.
func (s *Service) Openable(a auth.Actor) (list []Openable, err error) {
	return s.openable(a, func(f func(*state.Tx, state.Project) error) error {
		return s.EachProject(a, auth.ProxyContainer, f)
	})
}

// OpenableIn is Openable for one project.
func (s *Service) OpenableIn(a auth.Actor, project string) ([]Openable, error) {
	return s.openable(a, func(f func(*state.Tx, state.Project) error) error {
		return s.store.View(func(tx *state.Tx) error {
			p, _, err := tx.Project(project)
			if err := cmp.Or(err, a.Check(tx, project, auth.ProxyContainer)); err != nil {
				return err
			}
			return f(tx, p)
		})
	})
}

func (s *Service) openable(a auth.Actor,
	eachProject func(func(*state.Tx, state.Project) error) error) (list []Openable, err error) {
	err = eachProject(func(tx *state.Tx, p state.Project) error {
		containers, err := tx.AppsOf(p.ID)
		for i := range containers {
			c := &containers[i]
			used, err := tx.LastAccessOf(c.ID, a.User.Name)
			if err != nil {
				return err
			}
			list = append(list, Openable{
				ID:           c.ID,
				Title:        c.Title,
				FormerTitles: c.FormerTitles,
				Description:  c.Description,
				Project:      p.ID,
				ProjectTitle: p.Title,
				Status:       c.Status,
				Picture:      c.Picture,
				Favourite:    tx.Favourite(c.ID, a.User.ID),
				UsedAt:       used,
			})
		}
		return err
	})
	slices.SortStableFunc(list, func(a, b Openable) int {
		if a.Favourite != b.Favourite {
			if a.Favourite {
				return -1
			}
			return 1
		}
		return cmp.Or(b.UsedAt.Compare(a.UsedAt), human.Compare(a.Title, b.Title),
			human.Compare(a.ProjectTitle, b.ProjectTitle))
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
