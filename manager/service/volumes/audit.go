package volumes

import (
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// noteDeniedExport records an export that failed with err, if that is a denial and the volume exists.
func (s *Service) noteDeniedExport(a auth.Actor, ref state.VolumeRef, from Source, err error) {
	if !timeline.IsDenial(err) {
		return
	}
	seesAll := auth.Operator()
	seesAll.User.ID = a.User.ID // for spec.UserPlaceholder
	v, err := s.find(seesAll, ref, (*access).view)
	if err != nil {
		if !timeline.IsDenial(err) {
			s.cfg.Logger.Error("recording a denied export failed", "project", ref.Project, "error", err)
		}
		return
	}
	description := msg.Text("export the volume {volume}")
	if from.Snapshot != "" {
		description = "export a snapshot of the volume {volume}"
	}
	s.cfg.Timeline.NoteDenial(a, event(a, &v, "volume_export", description))
}
