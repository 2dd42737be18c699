package auth

import (
	"maps"
	"slices"

	"kiosc/cluster/state"
)

// Place is a project or category with an actor's role in it.
type Place struct {
	// Project has no readme. It is shared and must not be changed.
	*state.Project
	// Role is empty for a superuser, whose permissions do not depend on it.
	Role state.Role
}

// Projects returns the projects and categories in which the actor has a permission, ordered by ID. It starts from the
// actor's roles, and reads other projects only for a superuser.
func (a Actor) Projects(tx *state.Tx, right Right) ([]Place, error) {
	places, err := a.candidates(tx)
	return slices.DeleteFunc(places, func(p Place) bool { return !a.canIn(p, right) }), err
}

// Place returns one project, and reports whether Projects would include it.
func (a Actor) Place(tx *state.Tx, id string, right Right) (place Place, ok bool, err error) {
	p, known, err := tx.Project(id)
	if err != nil || !known {
		return place, false, err
	}
	p.Readme, place.Project = "", &p
	if !a.User.Superuser {
		place.Role, err = tx.RoleOf(id, a.User.ID)
	}
	return place, err == nil && a.canIn(place, right), err
}

func (a Actor) canIn(p Place, right Right) bool {
	return a.Can(*p.Project, p.Role, right) && (right == FindProject || a.Can(*p.Project, p.Role, FindProject))
}

func (a Actor) candidates(tx *state.Tx) ([]Place, error) {
	if a.User.Superuser {
		all, err := tx.ProjectSummaries()
		places := make([]Place, len(all))
		for i, p := range all {
			places[i].Project = p
		}
		return places, err
	}
	roles, err := tx.EffectiveRoles(a.User.ID)
	places := make([]Place, 0, len(roles))
	for _, id := range slices.Sorted(maps.Keys(roles)) {
		p, _, err := tx.Project(id)
		if err != nil {
			return nil, err
		}
		p.Readme = ""
		places = append(places, Place{&p, roles[id]})
	}
	return places, err
}

// Containers returns the containers of projects that Projects has returned, in no particular order. The results are
// shared and must not be changed.
func (a Actor) Containers(tx *state.Tx, in map[string]Place) ([]*state.ContainerSummary, error) {
	if a.User.Superuser && len(in) > 1 {
		all, err := tx.ContainerSummaries()
		return slices.DeleteFunc(all, func(c *state.ContainerSummary) bool { return in[c.Project].Project == nil }), err
	}
	var list []*state.ContainerSummary
	for project := range in {
		containers, err := tx.ContainersOf(project)
		if err != nil {
			return nil, err
		}
		for i := range containers {
			list = append(list, new(new(containers[i].Workload()).Summary()))
		}
	}
	return list, nil
}

// ByID indexes places by their ID.
func ByID(places []Place) map[string]Place {
	byID := make(map[string]Place, len(places))
	for _, p := range places {
		byID[p.ID] = p
	}
	return byID
}
