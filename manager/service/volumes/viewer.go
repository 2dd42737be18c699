package volumes

import (
	"strings"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Viewer applies this service's rules for an actor within another service's transaction.
type Viewer struct{ r *reader }

// Viewer returns a Viewer that is valid as long as tx.
func (s *Service) Viewer(tx *state.Tx, a auth.Actor) (*Viewer, error) {
	r, err := s.newReader(tx, a)
	return &Viewer{r}, err
}

// Volume returns the name and the owner of a volume, or nil if the actor may not see it. exists reports whether Get
// would find it.
func (w *Viewer) Volume(ref state.VolumeRef) (_ *Volume, exists bool, err error) {
	in, err := w.r.accessTo(ref.Project)
	if err != nil || !in.sees("") && !strings.Contains(ref.Name, w.r.actor.User.ID) {
		return nil, false, err
	}
	var v Volume
	if v.VolumeInfo, err = w.r.volumes.Describe(ref); err != nil {
		return nil, false, err
	}
	if v.Home() == "" { // the repositories know the owner of a deleted volume
		v, err = w.r.detail(ref)
	}
	if err != nil || !in.sees(v.Owner.ID) {
		return nil, false, err
	}
	return &v, v.known(), nil
}

// Transfer describes a transfer of a volume that Volume has returned. refusal says why the actor cannot cancel it.
func (w *Viewer) Transfer(v *Volume, t *state.VolumeTransfer) (view *Transfer, refusal error) {
	of := *v
	of.Transfer = w.r.transfer(t)
	if refusal = w.r.access[v.Project].cancel(&of); refusal == nil && t.Phase == state.TransferReplacing {
		refusal = state.ErrTransferReplacing
	}
	return of.Transfer, refusal
}
