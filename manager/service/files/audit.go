package files

import (
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// AppReadEvent is the name of the event for an app's read of a file.
const AppReadEvent = "file_read"

func downloadEvent(a auth.Actor, f *state.File) state.Event {
	return fileEvent(a, "file", f.Project, f.ID, f.Name, "file_download", "download file {file}")
}

// noteDenial records a download that failed with err, if that is a denial and the file exists.
func (s *Service) noteDenial(a auth.Actor, id string, err error) {
	if !timeline.IsDenial(err) {
		return
	}
	err = s.store.View(func(tx *state.Tx) error {
		f, exists, err := tx.File(id)
		if exists {
			s.cfg.Timeline.NoteDenial(a, downloadEvent(a, &f))
		}
		return err
	})
	if err != nil {
		s.cfg.Logger.Error("recording a denied download failed", "file", id, "error", err)
	}
}

// NoteAppRead records that an instance is fetching a file. After an error, the file must not be sent. Apps under review
// are skipped, because a read could reveal when a reviewer was there.
func (s *Service) NoteAppRead(instance string, f *state.File) error {
	var w state.Workload
	var reviewed bool
	err := s.store.View(func(tx *state.Tx) (err error) {
		if w, _, err = tx.Workload(instance); err == nil {
			reviewed, err = tx.InReview(w.Container.ID, timeline.Now())
		}
		return err
	})
	if err != nil || reviewed {
		return err
	}
	e := fileEvent(auth.Actor{}, "file", f.Project, f.ID, f.Name, AppReadEvent, "{container} read file {file}")
	e.Objects = append(e.Objects,
		state.EventObject{Label: "container", Name: w.Container.Spec.Title, Model: "Container", ID: w.Container.ID})
	s.cfg.Timeline.NoteAppRead(e)
	return nil
}
