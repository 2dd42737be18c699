package contentstore

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/state"
)

const (
	// uploadGrace is how long an upload may take from its first object to the command that refers to it.
	uploadGrace = 24 * time.Hour
	// backupSlack covers clock skew, the rounding of backup times, and the delay until a backup reads the state.
	backupSlack   = 5 * time.Minute
	recordTimeout = 5 * time.Second
)

// Retention says which content must be kept although the state does not refer to it.
type Retention struct {
	// Cutoff is the simple rule: keep content that was written, or lost its last reference, after this time.
	Cutoff time.Time
	// Uploads is the start of the grace period: objects written after it may belong to an upload in progress.
	Uploads time.Time
	// Backups are the times of the retained backups, oldest first.
	Backups []time.Time
	// Confirmed are those of them that are known to have succeeded.
	Confirmed []time.Time
}

// InBackup reports whether a retained backup can refer to content that the state referred to between two times. It is
// more exact than Cutoff, but does not cover uploads.
func (r Retention) InBackup(from, until time.Time) bool {
	return slices.ContainsFunc(r.Backups, func(at time.Time) bool {
		return !at.Before(from.Add(-backupSlack)) && !at.After(until.Add(backupSlack))
	})
}

// Retention returns what must be kept now.
func (s *Service) Retention() (Retention, error) {
	now := time.Now()
	r := Retention{Cutoff: now.Add(-uploadGrace), Uploads: now.Add(-uploadGrace)}
	manualSince := now.Add(-s.cfg.Settings().BackupLife)
	err := s.cfg.Node.Store().View(func(tx *state.Tx) error {
		backups, err := tx.Backups()
		for _, b := range backups {
			if b.Scheduled || b.At.After(manualSince) {
				r.Backups = append(r.Backups, b.At)
				if !b.Unconfirmed {
					r.Confirmed = append(r.Confirmed, b.At)
				}
			}
		}
		return err
	})
	if len(r.Backups) > 0 && r.Backups[0].Add(-backupSlack).Before(r.Cutoff) {
		r.Cutoff = r.Backups[0].Add(-backupSlack)
	}
	return r, err
}

// RecordBackup protects the content of a backup that is about to be written, and is called again if that has succeeded.
// Backups must work without a leader, so a later check repeats a failed attempt.
func (s *Service) RecordBackup(backup state.Backup) {
	ctx, cancel := context.WithTimeout(context.Background(), recordTimeout)
	defer cancel()
	backup.At = backup.At.UTC().Truncate(time.Minute)
	if s.cfg.Node.Leader() == "" || s.recordBackups(ctx, state.BackupsRecorded{Add: backup}) != nil {
		s.missed.Store(&backup)
	}
}

func (s *Service) recordMissedBackup(ctx context.Context) (err error) {
	if backup := s.missed.Load(); backup != nil {
		if err = s.recordBackups(ctx, state.BackupsRecorded{Add: *backup}); err == nil {
			s.missed.CompareAndSwap(backup, nil)
		}
	}
	return err
}

// ReleaseBackups releases the content of the scheduled backups before the oldest one that still exists.
func (s *Service) ReleaseBackups(ctx context.Context, oldest time.Time) error {
	return s.recordBackups(ctx, state.BackupsRecorded{ScheduledSince: oldest.UTC().Add(-backupSlack)})
}

func (s *Service) recordBackups(ctx context.Context, c state.BackupsRecorded) error {
	if _, err := s.record(); err == errTooEarly { // there is no content yet
		return nil
	}
	c.ManualSince = time.Now().UTC().Add(-s.cfg.Settings().BackupLife)
	level, err := s.cfg.Node.Store().FeatureLevel()
	if err != nil {
		return err
	}
	c.Add.Unconfirmed = c.Add.Unconfirmed && level >= state.Level7
	_, err = s.cfg.Node.Propose(ctx, &c)
	return err
}
