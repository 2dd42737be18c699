package site

import (
	"context"
	"io"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// Backups makes copies of the whole state.
type Backups interface {
	// Backup writes the current state, encrypted with the passphrase.
	Backup(w io.Writer, passphrase string) error
	// Stored lists the scheduled backups. If that fails, the result still has their location.
	Stored(ctx context.Context) (StoredBackups, error)
}

// BackupTask is the name of the periodic task that creates scheduled backups.
const BackupTask = "backup"

// BackedUp reports whether backups are scheduled, or one was requested in the last week, for example by a cron job.
// Concerns reports a scheduled backup that has failed.
func (s *Service) BackedUp(a auth.Actor, tasks []TaskStatus) (bool, error) {
	if err := a.CheckAdmin(); err != nil {
		return false, err
	}
	if slices.ContainsFunc(tasks, func(t TaskStatus) bool { return t.Name == BackupTask && t.Next != nil }) {
		return true, nil
	}
	var events []state.Event
	since := time.Now().AddDate(0, 0, -7)
	err := s.cfg.Node.Store().View(func(tx *state.Tx) (err error) {
		events, err = tx.EventPage("", false, 0, 1, func(e *state.Event) (keep, more bool) {
			recent := !e.Time.Before(since)
			return recent && e.Name == "backup_create", recent
		})
		return err
	})
	return len(events) > 0, err
}

// MinPassphrase is the shortest passphrase of a backup, in bytes.
const MinPassphrase = 12

// Backup lets administrators write a backup. It has all that was confirmed before; without a leader, what this manager
// knows.
func (s *Service) Backup(ctx context.Context, a auth.Actor,
	passphrase string) (write func(io.Writer) error, err error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	if len(passphrase) < MinPassphrase {
		return nil, fault.New(fault.Invalid, msg.New("Enter a passphrase of at least %d characters. It protects the "+
			"key that decrypts all secrets in the backup.", MinPassphrase))
	}
	write = func(w io.Writer) error { return s.cfg.Backups.Backup(w, passphrase) }
	return write, s.cfg.Timeline.RecordReading(ctx,
		timeline.NewEvent(a, timeline.AppAdmin, "", "backup_create", "create a backup"))
}
