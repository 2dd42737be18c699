package site

import (
	"context"
	"errors"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

const (
	// confirmWithin bounds the search for a backup's event.
	confirmWithin = 24 * time.Hour
	// maxBackupError is how many bytes of an error the timeline keeps.
	maxBackupError = 500
)

// ConfirmBackup records whether the client has stored and verified a backup. Only the first result counts.
func (s *Service) ConfirmBackup(ctx context.Context, a auth.Actor, in client.BackupResult) error {
	if err := a.CheckAdmin(); err != nil {
		return err
	}
	begun := s.lastBackup.Load() // without a leader, the timeline does not have it
	if begun == nil || begun.ID != in.ID {
		begun = nil
		if err := s.cfg.Node.Sync(ctx); err != nil { // another manager may have just recorded it
			return err
		}
	}
	var ended *state.Event
	err := s.backupEvents(confirmWithin, func(e *state.Event) (more bool) {
		if e.ID == in.ID {
			begun = e
		} else if e.Of != "" && e.Of == in.ID {
			ended = e
		}
		return e.ID != in.ID
	})
	switch {
	case err != nil:
		return err
	case begun == nil || begun.Status != state.EventSubmit || begun.User != a.User.Name || begun.Via != a.Via():
		return fault.New(fault.Conflict, "You have not requested a backup with this ID in the last 24 hours.")
	case ended != nil && (ended.Status == state.EventOK) != (in.Error == ""):
		return fault.New(fault.Conflict, "The backup already has another result.")
	case ended != nil:
		return nil
	case in.Error != "":
		return s.endBackup(begun, backupFailed(*begun, errors.New(in.Error)))
	}
	return s.endBackup(begun, backupEnded(*begun, state.EventOK, "the backup was stored and verified"))
}

// endBackup records a result, even if the request has been canceled.
func (s *Service) endBackup(begun *state.Event, result state.Event) error {
	if result.Status == state.EventOK {
		s.cfg.Backups.Completed(begun.Time)
	}
	return s.cfg.Timeline.RecordReading(context.Background(), result)
}

func (s *Service) logUnrecorded(err error) {
	if err != nil {
		s.cfg.Logger.Warn("recording the result of a backup failed", "error", err)
	}
}

func backupEnded(begun state.Event, status state.EventStatus, description msg.Text) state.Event {
	e := timeline.NewEvent(auth.Actor{}, timeline.AppAdmin, "", backupEvent, description)
	e.User, e.Via, e.Of, e.Status = begun.User, begun.Via, begun.ID, status
	return e
}

func backupFailed(begun state.Event, cause error) state.Event {
	e := backupEnded(begun, state.EventFailed, "the backup failed")
	e.Extra = map[string]string{"detail": human.Truncate(human.Sanitize(cause.Error()), maxBackupError)}
	return e
}

// backupEvents visits the recent events about backups, newest first.
func (s *Service) backupEvents(within time.Duration, visit func(*state.Event) (more bool)) error {
	since := time.Now().Add(-within)
	return s.store.View(func(tx *state.Tx) error {
		_, err := tx.EventPage("", false, 0, 1, func(e *state.Event) (keep, more bool) {
			return false, !e.Time.Before(since) && (e.Name != backupEvent || visit(e))
		})
		return err
	})
}
