package apps

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// VolumeFates returns, by container id, what happens to the volumes if all of these containers are deleted together.
// The views are the proof that the caller may see them.
func (s *Service) VolumeFates(views []ContainerView) (map[string]state.VolumeFate, error) {
	ids := make([]string, len(views))
	for i := range views {
		ids[i] = views[i].ID
	}
	fates := make(map[string]state.VolumeFate, len(views))
	err := s.store.View(func(tx *state.Tx) (err error) {
		volumes := tx.Volumes()
		for i, id := range ids {
			if fates[id], err = volumes.Fate(&views[i].Container, ids...); err != nil {
				return err
			}
		}
		return nil
	})
	return fates, err
}

// addVolumeFates completes the outcomes of a deletion that is about to be requested.
func (s *Service) addVolumeFates(a auth.Actor, outcomes []Outcome) error {
	var views []ContainerView
	for _, one := range outcomes {
		// The request reports the errors. Deleting an instance deletes no volume.
		view, err := s.Container(a, one.Container)
		if err == nil && view.Rights[auth.DeleteContainer] && !view.InPool() {
			views = append(views, view)
		}
	}
	fates, err := s.VolumeFates(views)
	for i := range outcomes {
		outcomes[i].Volumes = fates[outcomes[i].Container]
	}
	return err
}
