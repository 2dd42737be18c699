package apps

import (
	"context"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Access is a way to get at an app's data, as the timeline names and describes it.
type Access struct {
	Event       string
	description msg.Text
}

// The accesses whose denial is recorded.
var (
	Visit         = Access{"container_access", "open app {container}"}
	LogRead       = Access{"log_read", "read the log of {container}"}
	LogDownload   = Access{"log_download", "download the log of {container}"}
	CodeDownload  = Access{"bundle_download", "download the code of {container}"}
	VersionExport = Access{"export_version", "export the version {container}"}
)

// NoteDenial records a request that failed with err, if that is a denial and the container exists.
func (s *Service) NoteDenial(a auth.Actor, id string, access Access, err error) {
	if !timeline.IsDenial(err) {
		return
	}
	err = s.store.View(func(tx *state.Tx) error {
		w, exists, err := tx.Workload(id)
		if err != nil || !exists || access == VersionExport && !w.Container.Published() {
			return err
		}
		if access == Visit {
			if anonymous, err := hasAnonymousVisitors(tx, w.Container.ID); err != nil || anonymous {
				return err
			}
		}
		s.cfg.Timeline.NoteDenial(a, ContainerEvent(a, &w.Container, access.Event, access.description))
		return nil
	})
	if err != nil {
		s.cfg.Logger.Error("recording a denied request failed", "container", id, "error", err)
	}
}

// hasAnonymousVisitors reports whether a denied visit could identify a reviewer or a public visitor who also has an
// account, and arrives without the link's cookie.
func hasAnonymousVisitors(tx *state.Tx, container string) (bool, error) {
	if _, public, err := tx.PublicLink(container); err != nil || public {
		return public, err
	}
	return tx.ExpectsReviewers(container, timeline.Now())
}

// RecordCodeDiff records that the actor, whom the caller has authorized, reads the changed files of two revisions.
func (s *Service) RecordCodeDiff(ctx context.Context, a auth.Actor, c *state.Container, from, to uint64) error {
	description := msg.New("view the code changes of {container} from revision %d to %d", from, to)
	if from == 0 {
		description = msg.New("view the code of {container}, revision %d", to)
	}
	return s.cfg.Timeline.RecordRead(ctx, a, ContainerEvent(a, c, CodeDownload.Event, description))
}

// CheckLogDownload authorizes and records the download of a log, before the response begins.
func (s *Service) CheckLogDownload(a auth.Actor, id string) error {
	return s.noteLogAccess(a, id, LogDownload)
}

func (s *Service) noteLogAccess(a auth.Actor, id string, access Access) error {
	c, err := s.container(a, id, auth.ViewLogs)
	if err != nil {
		s.NoteDenial(a, id, access, err)
		return err
	}
	e := ContainerEvent(a, &c, access.Event, access.description)
	if id != c.ID { // the logs of private instances are different people's data
		e.Extra = map[string]string{"instance": id}
	}
	return s.cfg.Timeline.NoteRead(a, e)
}
