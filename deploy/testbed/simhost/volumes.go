package simhost

import (
	"sync"

	"kiosc/cluster/wire"
)

// Volumes simulates the volumes of a Docker Engine. The zero value has none.
type Volumes struct{ set sync.Map }

// Add creates a volume without an order.
func (v *Volumes) Add(r wire.VolumeRef) { v.set.Store(r, true) }

// Remove deletes a volume without an order.
func (v *Volumes) Remove(r wire.VolumeRef) { v.set.Delete(r) }

// Has reports whether the volume exists.
func (v *Volumes) Has(r wire.VolumeRef) bool {
	_, ok := v.set.Load(r)
	return ok
}

func (v *Volumes) list() *wire.VolumeList {
	if v == nil {
		return nil
	}
	list := &wire.VolumeList{}
	for r := range v.set.Range {
		list.Volumes = append(list.Volumes, r.(wire.VolumeRef))
	}
	return list
}

// missing returns the required volumes of an order that do not exist.
func (v *Volumes) missing(o *wire.Order) (missing []wire.VolumeRef) {
	for _, named := range o.Spec.Volumes {
		if r := (wire.VolumeRef{Project: o.Spec.Project, Name: named.Name}); v != nil && named.Required && !v.Has(r) {
			missing = append(missing, r)
		}
	}
	return missing
}

// follow creates or deletes the volumes of an order.
func (v *Volumes) follow(o *wire.Order) (recreated []wire.VolumeRef) {
	if v == nil {
		return nil
	}
	for _, named := range o.Spec.Volumes {
		r := wire.VolumeRef{Project: o.Spec.Project, Name: named.Name}
		if o.Action == "delete" {
			v.Remove(r)
		} else if _, existed := v.set.Swap(r, true); named.Exists && !existed {
			recreated = append(recreated, r)
		}
	}
	return recreated
}
