package snapshots

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/state"
)

// erasePatience is how long Erase waits for the files to be removed.
const erasePatience = 20 * time.Second

// Erase permanently removes the snapshots of all volumes that have had this name, regardless of retention and backups.
// Delete the volume first, or it gets new snapshots. If the store is unavailable, the files are removed later.
func (c *Controller) Erase(ctx context.Context, v state.VolumeRef) error {
	changed, stop := c.store.Watch(state.TopicSnapshots)
	defer stop()
	if _, err := c.cfg.Node.Propose(ctx, &state.SnapshotsErased{Volume: v}); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, erasePatience)
	defer cancel()
	for {
		var left []state.SnapshotRepository
		err := c.store.View(func(tx *state.Tx) (err error) {
			left, err = tx.RepositoriesOf(v)
			return err
		})
		_, unavailable := c.cfg.Content.Store()
		if unavailable != nil || !slices.ContainsFunc(left, func(r state.SnapshotRepository) bool { return r.Erased }) {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		}
	}
}
