package apps

import (
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// GoingAway reports whether an instance's connections end because of Kiosc or its host, rather than the app.
func (s *Service) GoingAway(instance string) (going bool) {
	err := s.store.View(func(tx *state.Tx) error {
		in, ok, err := tx.Instance(instance)
		going = !ok || in.Status.Pending() || !in.ClosedSince.IsZero() || in.Status.Expected() != state.Running ||
			s.rankOf(in.Node) != hostServing
		return err
	})
	return err == nil && going
}

// unreachable reports whether a running workload is served only by unreachable hosts.
func (s *Service) unreachable(tx *state.Tx, w *state.Workload, pool []state.Instance) (lost bool, err error) {
	if w.Status().State != state.Running || w.Status().Pending() {
		return false, nil
	}
	for _, in := range append(slices.Clip(pool), w.Instance) {
		if !in.Serves() {
			continue
		}
		node, _, err := tx.Node(in.Node)
		if err != nil || !s.hostLost(in.Node, &node) {
			return false, err
		}
		lost = true
	}
	return lost, nil
}

func (s *Service) hostLost(id string, node *state.Node) bool {
	return node.Health == state.Down || s.rankOf(id) == hostUnreachable
}

// Outage explains to a visitor that an instance's host is unreachable. It is empty otherwise.
func (s *Service) Outage(instance, visitor string) (text msg.Text) {
	err := s.store.View(func(tx *state.Tx) error {
		w, _, err := tx.Workload(instance)
		if err != nil {
			return err
		}
		if lost, err := s.unreachable(tx, &w, nil); !lost {
			return err
		}
		var node state.Node
		if !state.CameByLink(visitor) { // host names are for members
			node, _, err = tx.Node(w.Instance.Node)
		}
		text = outageNotice(&w, &node)
		return err
	})
	if err != nil {
		s.cfg.Logger.Error("looking up the host of an instance failed", "instance", instance, "error", err)
	}
	return text
}

// VolumesUnreachable reports whether an instance has volumes, and its host is unreachable.
func (s *Service) VolumesUnreachable(instance string) (lost bool) {
	err := s.store.View(func(tx *state.Tx) error {
		w, _, err := tx.Workload(instance)
		if err == nil && len(w.Spec().Volumes) > 0 {
			lost, err = s.unreachable(tx, &w, nil)
		}
		return err
	})
	return err == nil && lost
}

func outageNotice(w *state.Workload, node *state.Node) msg.Text {
	switch {
	case node.Health == state.Down:
		return notice(w, node)
	case len(w.Spec().Volumes) > 0:
		return "The Docker host with the app's volumes is unreachable. The app resumes when the host is back."
	}
	return "The app's Docker host is unreachable. The app resumes when the host is back or another one takes over."
}
