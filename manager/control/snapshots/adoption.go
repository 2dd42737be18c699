package snapshots

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// maxAdopted limits the snapshots in one command.
const maxAdopted = 1000

// adoptionPatience is how long a repository may fail before the adoption ends without it.
var adoptionPatience = 10 * time.Minute

// errBadReceipt means that a snapshot was accepted, and that nothing else is known about it.
var errBadReceipt = errors.New("the receipt of a snapshot is damaged")

// adoptAll compares all repositories with the records of a restored backup.
func (l *leadership) adoptAll(ctx context.Context) error {
	all, err := l.allRepositories(ctx)
	if err != nil {
		return err
	}
	reconcile := func(ctx context.Context, repo *repository) error {
		_, err := l.reconcile(ctx, repo)
		return cmp.Or(l.dropVanished(ctx, repo), err)
	}
	failures := make(map[string]error)
	// Replacements come last, because a restored snapshot can belong to another repository.
	for _, step := range []func(context.Context, *repository) error{reconcile, l.adoptReplacement} {
		for _, r := range all {
			if err := l.maintain(ctx, &r, step); err != nil {
				failures[r.ID] = fmt.Errorf("searching the snapshots of the volume %s: %w", r.Volume.Name, err)
			}
		}
	}
	if err := l.awaitRepositories(failures, len(all)); err != nil {
		return err
	}
	ended := &state.SnapshotAdoptionEnded{}
	for _, r := range all {
		if err := failures[r.ID]; err != nil {
			l.cfg.Logger.Warn("some snapshots cannot be adopted; their volume needs a decision", "error", err)
			ended.Unreadable = append(ended.Unreadable, state.RepositoryRef{Volume: r.Volume, ID: r.ID})
		}
	}
	if level, _ := l.store.FeatureLevel(); level >= state.Level7 {
		ended.At = time.Now().UTC()
	}
	_, err = l.cfg.Node.Propose(ctx, ended)
	return err
}

// awaitRepositories returns one of the failures while a retry can help. A damaged receipt is permanent. If most of the
// repositories fail, the cause is the store, and the adoption waits for it without a limit.
func (l *leadership) awaitRepositories(failures map[string]error, total int) (pending error) {
	since := make(map[string]time.Time)
	for id, err := range failures {
		if !errors.Is(err, errBadReceipt) {
			since[id] = cmp.Or(l.failingSince[id], time.Now())
		}
	}
	l.failingSince = since
	for id, began := range since {
		if time.Since(began) < adoptionPatience || 2*len(since) > total || !l.cfg.Operations.Recorded() {
			pending = failures[id]
		}
	}
	return pending
}

// reconcile adopts the snapshots that only the store knows. It returns the snapshot files that no manager has accepted.
// An unreadable receipt is an error, but does not hold back the others.
func (l *leadership) reconcile(ctx context.Context, repo *repository) (strays []string, err error) {
	record, recorded, err := l.recordOf(repo)
	if err != nil || record.Erased {
		return nil, err
	}
	files, err := repo.ids(ctx, snapshotFiles)
	if err != nil {
		return nil, err
	}
	receipts, err := repo.ids(ctx, receiptFiles)
	if err != nil {
		return nil, err
	}
	for _, s := range recorded {
		if !receipts[s.ID] && files[s.ID] && repo.putReceipt(ctx, s) != nil {
			l.cfg.Logger.Warn("the receipt of a snapshot cannot be written", "volume", repo.volume.Name)
		}
		delete(files, s.ID)
	}
	var found []state.Snapshot
	var failure error
	for id := range files {
		var s state.Snapshot
		switch ok, err := repo.getJSON(ctx, repo.receiptKey(id), &s); {
		case err != nil:
			failure = err
		case ok && s.ID == id:
			found = append(found, s)
		case !receipts[id]:
			strays = append(strays, id)
		case failure == nil && l.cfg.Operations.Recorded() && !repo.receiptPrecedes(ctx, id, record.RecoveryPoint.Time):
			failure = errBadReceipt
		}
	}
	return strays, cmp.Or(l.adopt(ctx, repo, found), failure)
}

// dropVanished drops the records of the snapshots that the store lacks after a restore or a reset. Retention explains
// those that are older than a remaining one. The others are reported first.
func (l *leadership) dropVanished(ctx context.Context, repo *repository) error {
	_, recorded, err := l.recordOf(repo)
	if err != nil {
		return err
	}
	files, err := repo.ids(ctx, snapshotFiles)
	if err != nil {
		return err
	}
	gone := state.SnapshotsMaintained{Volume: repo.volume, Repository: repo.id}
	lost := state.SnapshotsVerified{Volume: repo.volume, Repository: repo.id, Partial: true, At: time.Now().UTC()}
	superseded := false
	for _, s := range recorded {
		if files[s.ID] {
			superseded = superseded || s.Reason != state.SnapshotSafety
			continue
		}
		if gone.Removed = append(gone.Removed, s.ID); !superseded && s.ExpiredAt.IsZero() {
			lost.Unreadable = append(lost.Unreadable, s.ID)
			lost.Damage = msg.OfError(userError(errMissing(repo.key(snapshotFiles, s.ID))))
		}
	}
	if len(lost.Unreadable) > 0 && l.cfg.Operations.Recorded() {
		_, err = l.cfg.Node.Propose(ctx, &lost)
	}
	if err != nil || len(gone.Removed) == 0 {
		return err
	}
	l.cfg.Logger.Warn("snapshots are no longer in the content store", "volume", repo.volume.Name,
		"snapshots", len(gone.Removed))
	_, err = l.cfg.Node.Propose(ctx, &gone)
	return err
}

func (l *leadership) adopt(ctx context.Context, repo *repository, found []state.Snapshot) error {
	if len(found) == 0 {
		return nil
	}
	var d descriptor
	if _, err := repo.getJSON(ctx, repo.key(receiptFiles, descriptorFile), &d); err != nil {
		return err
	}
	// The first command decides about the volume, so it needs the newest snapshot.
	slices.SortFunc(found, func(a, b state.Snapshot) int { return b.Time.Compare(a.Time) })
	for part := range slices.Chunk(found, maxAdopted) {
		if _, err := l.cfg.Node.Propose(ctx, &state.SnapshotsAdopted{
			Repository: state.SnapshotRepository{ID: repo.id, Volume: repo.volume, Owner: d.Owner,
				OwnerName: d.OwnerName, ProjectTitle: d.ProjectTitle, DeletedAt: d.DeletedAt},
			Snapshots: part,
		}); err != nil {
			return err
		}
	}
	return nil
}

// adoptReplacement keeps a snapshot of discarded files from becoming the recovery point because it is the newest.
func (l *leadership) adoptReplacement(ctx context.Context, repo *repository) error {
	var d descriptor
	if _, err := repo.getJSON(ctx, repo.key(receiptFiles, descriptorFile), &d); err != nil || d.Replaced.At.IsZero() {
		return err
	}
	_, err := l.cfg.Node.Propose(ctx,
		&state.ReplacementAdopted{Volume: repo.volume, Repository: repo.id, Replacement: d.Replaced})
	return err
}

// receiptPrecedes reports whether a receipt was certainly written before a time.
func (r *repository) receiptPrecedes(ctx context.Context, id string, t time.Time) bool {
	info, err := r.store.Stat(ctx, r.receiptKey(id))
	return err == nil && info.Modified.Before(t)
}
