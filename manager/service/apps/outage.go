package apps

import (
	"slices"

	"kiosc/cluster/state"
)

// GoingAway reports whether an instance's connections end because of Kiosc or its host, rather than the app.
func (s *Service) GoingAway(instance string) (going bool) {
	err := s.store.View(func(tx *state.Tx) error {
		in, ok, err := tx.Instance(instance)
		going = !ok || in.Pending() || !in.ClosedSince.IsZero() || in.Expected() != state.Running ||
			s.rankOf(in.Node) != hostServing
		return err
	})
	return err == nil && going
}

// unreachable reports whether a running workload is served only by unreachable hosts.
func (s *Service) unreachable(tx *state.Tx, w *state.Workload, pool []state.Instance) (lost bool, err error) {
	if w.State != state.Running || w.Pending() {
		return false, nil
	}
	for _, in := range append(slices.Clip(pool), w.Instance) {
		if !in.Serves() {
			continue
		}
		node, _, err := tx.Node(in.Node)
		if err != nil || node.Health != state.Down && s.rankOf(in.Node) != hostUnreachable {
			return false, err
		}
		lost = true
	}
	return lost, nil
}
