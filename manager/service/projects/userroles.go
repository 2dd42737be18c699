package projects

import (
	"slices"

	"kiosc/cluster/human"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// UserRole is a user's role in a project or category.
type UserRole struct {
	state.UserRole
	FullTitle string
}

// RolesOf lists the roles of the user with an ID, sorted by the project's full title. Only superusers may call it.
func (s *Service) RolesOf(a auth.Actor, user string) (list []UserRole, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.store.View(func(tx *state.Tx) error {
		roles, err := tx.RolesOfUser(user)
		for _, r := range roles {
			title, err := tx.FullTitle(r.Project.ID)
			if err != nil {
				return err
			}
			list = append(list, UserRole{r, title})
		}
		return err
	})
	slices.SortStableFunc(list, func(a, b UserRole) int { return human.Compare(a.FullTitle, b.FullTitle) })
	return list, err
}
