package apps

import (
	"context"
	"errors"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// MovePlan describes a container's move to another project.
type MovePlan struct {
	Container state.Container
	// Targets has the IDs of the other projects in which the actor may create containers.
	Targets map[string]bool
	// Links is how many active share and review links the move would revoke.
	Links int
}

// PlanMove returns where a container can move to.
func (s *Service) PlanMove(a auth.Actor, id string) (p MovePlan, err error) {
	err = s.store.View(func(tx *state.Tx) error {
		if p.Container, err = ContainerFor(tx, a, id, auth.DeleteContainer); err != nil {
			return err
		}
		links, err := tx.LinksOf(id)
		for _, link := range links {
			if link.ExpiresAt.After(timeline.Now()) {
				p.Links++
			}
		}
		return err
	})
	if err != nil {
		return p, err
	}
	p.Targets = make(map[string]bool)
	err = s.inProjects(a, auth.CreateContainer, func(_ *state.Tx, places []auth.Place) error {
		for _, project := range places {
			if project.ID != p.Container.Project && !project.Deleting {
				p.Targets[project.ID] = true
			}
		}
		return nil
	})
	return p, err
}

// Move moves a stopped container; see state.ContainerMoved. The actor must be allowed to delete it in its project and
// to create containers in the other.
func (s *Service) Move(ctx context.Context, a auth.Actor, id, project string) (state.Container, error) {
	c, err := s.container(a, id, auth.DeleteContainer)
	if err != nil {
		return c, err
	}
	if err := a.CheckIn(s.store, project, auth.CreateContainer); fault.CodeOf(err) == fault.NotFound {
		return c, fault.Field("project", "Select a project.")
	} else if err != nil {
		return c, err
	}
	// Neither project's event names the other project, whose existence may be confidential.
	left := ContainerEvent(a, &c, "move_container", "move app {container} to another project")
	arrived := ContainerEvent(a, &c, "move_container", "move app {container} from another project")
	arrived.Project = project
	move, err := state.Record(left, &state.ContainerMoved{
		Container: id,
		From:      c.Project,
		To:        project,
		Arrival:   arrived,
		User:      a.User.Name,
		Time:      left.Time,
	})
	if err != nil {
		return c, err
	}
	both, err := s.siteMoveEvent(a, &c, project)
	if err != nil {
		return c, err
	}
	return timeline.Act[state.Container](ctx, s.cfg.Timeline, move, both)
}

// siteMoveEvent names both projects. It belongs to neither, so only administrators see it.
func (s *Service) siteMoveEvent(a auth.Actor, c *state.Container, target string) (state.Event, error) {
	e := ContainerEvent(a, c, "move_container_projects", "move app {container} from {from} to {to}")
	e.Project = ""
	err := s.store.View(func(tx *state.Tx) error {
		from, _, errFrom := tx.Project(c.Project)
		to, _, errTo := tx.Project(target)
		e.Objects = append(e.Objects,
			state.EventObject{Label: "from", Name: from.Title, Model: "Project", ID: from.ID},
			state.EventObject{Label: "to", Name: to.Title, Model: "Project", ID: to.ID})
		return errors.Join(errFrom, errTo)
	})
	return e, err
}
