package dispatch

import "kiosc/cluster/state"

// isPrivate reports whether only an instance's own visitors may reach it, and therefore no other container.
func isPrivate(in *state.Instance) bool { return in.Spec.OnDemand() }

// privateInstances returns the IDs of the host's private instances.
func (s *orderStream) privateInstances() (ids []string, err error) {
	err = s.d.store.View(func(tx *state.Tx) error {
		all, err := tx.InstancesOn(s.node)
		for i := range all {
			if isPrivate(&all[i]) {
				ids = append(ids, all[i].ID)
			}
		}
		return err
	})
	return ids, err
}
