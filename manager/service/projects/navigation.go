package projects

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Contributes reports whether the actor is a superuser, or at least a contributor somewhere. It grants nothing.
func (s *Service) Contributes(a auth.Actor) (yes bool, err error) {
	if a.User.Superuser {
		return true, nil
	}
	err = s.store.View(func(tx *state.Tx) error {
		yes, err = tx.HasRoleAnywhere(a.User.ID, state.Contributor)
		return err
	})
	return yes, err
}

// OfContainer returns the Head of the project of a container or an instance that the actor may see.
func (s *Service) OfContainer(a auth.Actor, id string) (View, error) {
	var w state.Workload
	err := s.store.View(func(tx *state.Tx) (err error) {
		if w, _, err = tx.Workload(id); err != nil {
			return err
		}
		return a.Check(tx, w.Project, auth.ViewContainer)
	})
	if err != nil {
		return View{}, err
	}
	return s.Head(a, w.Project)
}
