package snapshots

import (
	"context"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// pruneEvery is how long garbage may wait unless there is much of it, because a prune reads the whole repository.
const pruneEvery = 7 * 24 * time.Hour

// Collect is the garbage collection below Prefix. One repository's failure does not stop the others.
func (c *Controller) Collect(ctx context.Context) (first error) {
	l, err := c.awaitLeadership(ctx)
	if err != nil {
		return err
	}
	all, err := l.allRepositories(ctx)
	if err != nil {
		return err
	}
	for _, r := range all {
		err := l.maintain(ctx, &r, l.collectIn)
		if ctx.Err() != nil || errors.Is(err, errNotLeading) {
			return err
		}
		if err != nil && first == nil {
			first = userError(err)
		}
		if err != nil {
			c.cfg.Logger.Warn("a volume's snapshots were not cleaned up", "volume", r.Volume.Name, "error", err)
		}
	}
	return first
}

func (l *leadership) collectIn(ctx context.Context, repo *repository) error {
	began := time.Now()
	strays, err := l.reconcile(ctx, repo)
	if err == nil || errors.Is(err, errBadReceipt) { // its snapshot is no stray, so it stays
		err = l.repairIfDamaged(ctx, repo)
	}
	if err == nil {
		err = l.expire(ctx, repo)
	}
	if err != nil {
		return err
	}
	// Collection can take hours, and a backup may have been written meanwhile.
	keep, err := l.cfg.Retention()
	if err != nil {
		return err
	}
	r, stored, err := l.recordOf(repo)
	switch {
	case err != nil || r.Erased:
		return err
	case r.ID == "":
		return removeAbandoned(ctx, repo, keep)
	}
	c := state.SnapshotsMaintained{Volume: r.Volume, Repository: r.ID, Removed: strays, At: began.UTC()}
	var freed int64
	stored = slices.DeleteFunc(stored, func(s state.Snapshot) bool {
		if s.ExpiredAt.IsZero() || keep.InBackup(s.Time, s.ExpiredAt) && !s.Damaged() {
			return false
		}
		c.Removed, freed = append(c.Removed, s.ID), freed+s.Added
		return true
	})
	var held map[string]bool
	if err := l.store.View(func(tx *state.Tx) (err error) {
		held, err = tx.HeldRepositories()
		return err
	}); err != nil {
		return err
	}
	if len(stored) == 0 && !held[r.ID] && !r.DeletedAt.IsZero() && began.Sub(r.DeletedAt) >= l.KeepDeleted() {
		if _, err := l.cfg.Node.Propose(ctx, &state.SnapshotsErased{Volume: r.Volume, Repository: r.ID}); err != nil {
			return err
		}
		return repo.remove(ctx) // housekeeping completes it otherwise
	}
	for _, id := range c.Removed {
		for _, key := range []string{repo.receiptKey(id), repo.key(snapshotFiles, id)} {
			if err := repo.store.Delete(ctx, key); err != nil {
				return err
			}
		}
	}
	if len(c.Removed) > 0 {
		if _, err := l.cfg.Node.Propose(ctx, &c); err != nil {
			return err
		}
	}
	if r.IndexIsStale() || slices.ContainsFunc(stored, func(s state.Snapshot) bool { return s.Damaged() }) {
		// restic prunes only an intact repository.
		return l.describe(ctx, repo)
	}
	urgent := freed > r.RecoveryPoint.Bytes/4 || r.Failure.Count > 0 || r.Damage != ""
	if (r.Garbage || len(c.Removed) > 0) && (urgent || began.Sub(r.PrunedAt) >= pruneEvery) {
		err = l.prune(ctx, repo)
	}
	return errors.Join(err, l.describe(ctx, repo))
}

// removeAbandoned removes an unknown repository that has no snapshots, such as what an interrupted erasure has left.
func removeAbandoned(ctx context.Context, repo *repository, keep Retention) error {
	snapshots, err := repo.ids(ctx, snapshotFiles)
	if err != nil || len(snapshots) > 0 {
		return err
	}
	files, err := repo.list(ctx, "")
	if err != nil || slices.ContainsFunc(files, func(f blob.Info) bool { return f.Modified.After(keep.Uploads) }) {
		return err
	}
	return repo.remove(ctx)
}

// prune frees the space of removed snapshots. It reads all data first: of two blobs with the same ID, restic keeps
// either, so a host could otherwise replace a good one with a forgery.
func (l *leadership) prune(ctx context.Context, repo *repository) error {
	if exists, err := repo.has(ctx, repo.key("", configFile)); err != nil || !exists {
		return err
	}
	c := state.SnapshotsMaintained{Volume: repo.volume, Repository: repo.id, Pruned: true, At: time.Now().UTC()}
	err := l.check(ctx, repo, true)
	switch {
	case isDamage(err) && l.cfg.Operations.Recorded():
		return l.repair(ctx, repo, repairOptions{cause: err})
	case isDamage(err):
		c.Damage, err = msg.OfError(userError(err)), nil
	case err == nil:
		if err = repo.restic(ctx, fullAccess, "prune"); fault.CodeOf(err) == fault.NoRoom {
			err = repo.restic(ctx, fullAccess, "prune", "--max-repack-size", "0")
		}
		if err == nil {
			err = repo.removeSetAside(ctx)
		}
	}
	if err == nil {
		_, err = l.cfg.Node.Propose(ctx, &c)
	}
	return err
}
