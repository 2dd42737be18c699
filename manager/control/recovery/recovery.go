// Package recovery reports whether the latest backup and the content store could bring everything back.
//
// It only reads. Invariants:
//   - Nothing counts as recoverable while the store is unavailable, or if a verification has marked it as damaged.
//   - Everything that is not counted as recoverable is covered by an exception with a remedy.
package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

const (
	// overdue allows for a weekly backup or verification.
	overdue = 8 * 24 * time.Hour
	// lookTimeout bounds each look at the store and at the backups.
	lookTimeout = 3 * time.Second
	storePage   = "/manual/backups#content-store"
)

// Snapshots is what a Reporter needs of *snapshots.Controller.
type Snapshots interface {
	Off() error
	Interval() time.Duration
	Vanished(ctx context.Context) ([]state.Snapshot, error)
}

// Reporter holds the sources of a report.
type Reporter struct {
	State     *state.Store
	Store     func() (blob.Store, error)
	Snapshots Snapshots
	// Backups lists the scheduled backups.
	Backups func(context.Context) (site.StoredBackups, error)
	// Retained returns the times of the successful backups whose content is kept, oldest first.
	Retained func() ([]time.Time, error)
	Logger   *slog.Logger
}

// Report assesses the site.
func (r *Reporter) Report(ctx context.Context) (*site.Recovery, error) {
	out, now := new(site.Recovery), time.Now()
	retained, err := r.Retained()
	if err != nil {
		return nil, fmt.Errorf("reading the backups: %w", err)
	}
	if len(retained) > 0 {
		out.BackupAt = retained[len(retained)-1]
	}
	_, unavailable := r.Store()
	volumes := assessment{now: now, interval: r.Snapshots.Interval(), off: r.Snapshots.Off()}
	if volumes.off == nil {
		looking, cancel := context.WithTimeout(ctx, lookTimeout)
		volumes.vanished, _ = r.Snapshots.Vanished(looking) // a slow store leaves the last verification's findings
		cancel()
	}
	var apps []state.AppRecovery
	var unverifiedSince time.Time
	var restored, reset bool
	var managers []state.Node
	err = r.State.View(func(tx *state.Tx) (err error) {
		verification, err1 := tx.Verification()
		record, err2 := tx.ContentStore()
		cluster, _, err3 := tx.Cluster()
		out.VerifiedAt, out.ReadAt = verification.At, verification.ReadAt
		if record.ID != "" && tx.FeatureLevel() >= state.Level7 { // earlier levels record no verification
			unverifiedSince, restored = cmp.Or(verification.At, cluster.CreatedAt), !record.RestoredAt.IsZero()
		}
		reset = record.WasReset && verification.At.IsZero()
		if err = errors.Join(err1, err2, err3); err == nil {
			managers, err = tx.Managers()
		}
		if err == nil {
			apps, err = tx.AppRecoveries()
		}
		return errors.Join(err, volumes.addTo(tx, out))
	})
	if err != nil {
		return nil, fmt.Errorf("reading what is recoverable: %w", err)
	}
	unsaved := addApps(out, apps)
	var general []site.RecoveryException
	if unavailable != nil || reset {
		out.RecoverableVersions = 0
	}
	switch {
	case unavailable != nil:
		general = append(general, storeException(msg.OfError(unavailable), "Make the content store available."))
	case volumes.off != nil && out.Volumes > 0:
		general = append(general, storeException(msg.OfError(volumes.off), "Install restic on all managers."))
	case reset || restored && out.VerifiedAt.IsZero(): // the store may be empty, or older than the backup
		general = append(general, storeException("The content store has not been verified yet.",
			"Run \"kiosc store verify\"."))
	case !unverifiedSince.IsZero() && now.Sub(unverifiedSince) > overdue:
		general = append(general, storeException("The content store has not been verified for more than a week.",
			"Run \"kiosc store verify\", and check the task store-verify."))
	}
	if problem := r.backupProblem(ctx, out.BackupAt, unsaved, len(managers)); problem != "" {
		general = append(general, site.RecoveryException{
			Kind:    client.ExceptionBackup,
			Problem: problem,
			Remedy:  "Create a backup with \"kiosc backup\", or with \"kiosc task run backup\" if backups are scheduled.",
			Page:    site.BackupsPage,
		})
	}
	out.Exceptions = append(general, out.Exceptions...)
	return out, nil
}

func storeException(problem, remedy msg.Text) site.RecoveryException {
	return site.RecoveryException{Kind: client.ExceptionStore, Problem: problem, Remedy: remedy, Page: storePage}
}

// addApps returns how many recoverable versions are newer than the latest backup.
func addApps(out *site.Recovery, apps []state.AppRecovery) (unsaved int) {
	for _, app := range apps {
		kind := client.ExceptionApp
		if app.Published {
			kind, out.Versions = client.ExceptionVersion, out.Versions+1
		}
		if app.Problem != "" {
			out.Exceptions = append(out.Exceptions, site.RecoveryException{
				Kind:      kind,
				Project:   app.Project,
				Container: app.Container,
				Subject:   cmp.Or(app.ProjectTitle, app.Project) + " / " + app.Title,
				Problem:   app.Problem,
				Remedy:    app.Remedy,
				Page:      "/containers/detail/" + app.Container,
			})
		} else if app.Published {
			out.RecoverableVersions++
			if app.PublishedAt.Truncate(time.Minute).After(out.BackupAt) { // backups are recorded to the minute
				unsaved++
			}
		}
	}
	return unsaved
}

func (r *Reporter) backupProblem(ctx context.Context, latest time.Time, unsaved, managers int) msg.Text {
	switch {
	case latest.IsZero():
		return "There is no current backup. Without one, the loss of the managers also makes the snapshots unreadable."
	case time.Since(latest) > overdue:
		return "The latest backup is more than a week old."
	case r.backupIsMissing(ctx, latest, managers):
		return "The latest scheduled backup is missing from its location."
	case unsaved > 0:
		return msg.New("Published versions that are newer than the latest backup: %d.", unsaved)
	}
	return ""
}

// backupIsMissing reports whether the latest backup is a scheduled one that is certainly gone. With several managers,
// a directory may be local to the one that wrote it.
func (r *Reporter) backupIsMissing(ctx context.Context, latest time.Time, managers int) bool {
	var recorded []state.Backup
	err := r.State.View(func(tx *state.Tx) (err error) {
		recorded, err = tx.Backups()
		return err
	})
	requested := func(b state.Backup) bool { return b.At.Equal(latest) && !b.Scheduled && !b.Unconfirmed }
	if err != nil || slices.ContainsFunc(recorded, requested) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	stored, err := r.Backups(ctx)
	if err != nil && !errors.Is(err, fs.ErrNotExist) || stored.Location == "" || !stored.InBucket && managers > 1 {
		return false
	}
	return len(stored.Files) == 0 || stored.Files[0].At.Before(latest.Add(-time.Minute))
}
