package snapshots

import (
	"context"
	"errors"
	"slices"

	"kiosc/cluster/state"
)

// sampledPoints is how many recovery points Vanished looks for.
const sampledPoints = 10

// Vanished returns those of the site's newest recovery points that the store lacks. A store that was replaced with an
// older copy lacks exactly these, so a few requests find that without a verification.
func (c *Controller) Vanished(ctx context.Context) (gone []state.Snapshot, err error) {
	var points []state.Snapshot
	err = c.store.View(func(tx *state.Tx) error {
		all, err := tx.SnapshotRepositories()
		for _, r := range all {
			if r.RecoveryPoint.ID != "" && r.DeletedAt.IsZero() {
				points = append(points, r.RecoveryPoint)
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(points, func(a, b state.Snapshot) int { return b.Time.Compare(a.Time) })
	for _, s := range points[:min(len(points), sampledPoints)] {
		repo, err := c.open(&state.SnapshotRepository{ID: s.Repository, Volume: s.Volume})
		if err != nil {
			return gone, err
		}
		if exists, err := repo.has(ctx, repo.key(snapshotFiles, s.ID)); err != nil {
			return gone, err
		} else if !exists {
			gone = append(gone, s)
		}
	}
	return gone, nil
}

// markVanished compares all repositories with their records if a sample shows that snapshots have vanished.
func (l *leadership) markVanished(all []state.SnapshotRepository) (err error) {
	ctx, cancel := context.WithTimeout(l.ctx, scanEvery)
	defer cancel()
	if gone, _ := l.Vanished(ctx); len(gone) == 0 { // an unavailable store is reported elsewhere
		return nil
	}
	for _, r := range all {
		if r.RecoveryPoint.ID != "" {
			err = errors.Join(err, l.maintain(l.ctx, &r, l.repairIfDamaged))
		}
	}
	return err
}
