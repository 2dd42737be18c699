package images

import (
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// noteLogin records that a container pulls its image with a registry login, so that the image may be private.
func (u *usedImages) noteLogin(tx *state.Tx, c *state.ImageSource) error {
	_, login, err := tx.Registry(c.Project, c.Registry)
	if (login || c.HasLogin) && !slices.Contains(u.private[c.Repository], c.Project) {
		u.private[c.Repository] = append(u.private[c.Repository], c.Project)
	}
	return err
}

// concealed reports whether a repository is pulled with a login, and only by projects that the actor cannot view. A
// Docker host would describe its local copy to anyone.
func (s *Service) concealed(a auth.Actor, used usedImages, repository string) bool {
	projects := used.private[state.ShortImage(repository)]
	return len(projects) > 0 && !slices.ContainsFunc(projects, func(project string) bool {
		return a.CheckIn(s.store, project, auth.ViewContainer) == nil
	})
}
