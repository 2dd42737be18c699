package volumes

import (
	"context"
	"slices"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// UseCopy makes the copy on a host, which is given by name or ID, the current one. The other copies stay as conflicts.
// While the volume is under review, the host can also be that of the current copy.
func (s *Service) UseCopy(ctx context.Context, a auth.Actor, ref state.VolumeRef, host string) error {
	v, err := s.find(a, ref, (*access).restore)
	if err != nil {
		return err
	}
	id, name := v.Host.ID, v.Host.Name
	if !v.HasData() || host != id && host != name {
		conflict, err := conflictOf(&v, host)
		if err != nil {
			return err
		}
		if slices.Contains(v.Kept, conflict) {
			return fault.New(fault.Conflict, "These are the kept files of a deleted volume. Download them, or restore "+
				"their final snapshot.")
		}
		id, name = conflict.HostID, conflict.Host
	}
	if v.ProjectTitle == "" {
		return errProjectDeleted
	}
	c := &state.VolumeCopyChosen{Volume: v.VolumeRef, Node: id, At: timeline.Now()}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c,
		event(a, &v, "volume_use_copy", msg.New("use the copy of the volume {volume} on %s", name)))
	return err
}
