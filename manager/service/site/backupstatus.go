package site

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// StoredBackups are the scheduled backups that this manager can see.
type StoredBackups struct {
	// Location is a directory or an s3:// URL; empty if scheduled backups are not configured.
	Location string
	InBucket bool
	Keep     int
	Files    []BackupFile // newest first
}

// BackupFile is a scheduled backup.
type BackupFile struct {
	Name string
	At   time.Time
	Size int64 // bytes
	// Unverified means that some secrets in it could not be decrypted.
	Unverified bool
}

// BackupStatus describes the site's backups. It contains neither their contents nor the passphrase.
type BackupStatus struct {
	StoredBackups
	// ListError is the reason why Files is incomplete.
	ListError msg.Text
	// Task is nil if scheduled backups are not configured.
	Task *TaskStatus
	// Requested is the time of the last request that succeeded. It is only set if Task is nil.
	Requested time.Time
}

// listTimeout bounds how long a page waits for the backup location.
const listTimeout = 5 * time.Second

// BackupStatus describes the backups, for administrators.
func (s *Service) BackupStatus(ctx context.Context, a auth.Actor) (out BackupStatus, err error) {
	tasks, err := s.Tasks(ctx, a)
	if err != nil {
		return out, err
	}
	at := slices.IndexFunc(tasks, func(t TaskStatus) bool { return t.Name == BackupTask })
	if at < 0 {
		events, err := s.cfg.Timeline.List(a, "", timeline.Filter{Name: backupEvent, Status: state.EventOK, Limit: 1})
		if len(events) > 0 {
			out.Requested = events[0].Time
		}
		return out, err
	}
	out.Task = &tasks[at]
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	switch out.StoredBackups, err = s.cfg.Backups.Stored(ctx); {
	case errors.Is(err, context.DeadlineExceeded):
		out.ListError = "The backups could not be listed because the location is not responding."
	case err != nil:
		out.ListError = msg.New("The backups could not be listed: %s", msg.OfError(err))
	}
	return out, nil
}
