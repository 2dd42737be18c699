package volumes

import (
	"cmp"
	"slices"

	"kiosc/cluster/human"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Drain is a Docker host that is being drained, with the data that it still has.
type Drain struct {
	Host state.Node
	// Volumes begin with those that are being copied, and end with those that only wait.
	Volumes []Volume
	// Conflicts counts the copies that no drain moves.
	Conflicts int
}

// Drains returns the progress of all drains, for administrators.
func (s *Service) Drains(a auth.Actor) (drains []Drain, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	err = s.read(a, func(r *reader) error {
		for _, n := range r.nodes {
			if n.Availability != state.Draining {
				continue
			}
			all, err := r.list(Filter{Host: n.ID})
			if err != nil {
				return err
			}
			d := Drain{Host: n, Conflicts: len(all)}
			d.Volumes = slices.DeleteFunc(all, func(v Volume) bool { return v.Host.ID != n.ID })
			d.Conflicts -= len(d.Volumes)
			slices.SortStableFunc(d.Volumes, func(a, b Volume) int { return cmp.Compare(drainRank(&a), drainRank(&b)) })
			drains = append(drains, d)
		}
		return nil
	})
	slices.SortFunc(drains, func(a, b Drain) int {
		return cmp.Or(human.Compare(a.Host.Name, b.Host.Name), cmp.Compare(a.Host.ID, b.Host.ID))
	})
	return drains, err
}

func drainRank(v *Volume) int {
	switch {
	case v.Transfer.Pending() && v.Transfer.To != "":
		return 0
	case v.CannotMove != "" || v.Transfer != nil && v.Transfer.Error != "":
		return 1
	}
	return 2
}
