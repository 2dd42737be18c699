// Package snapshots takes, restores and expires the restic snapshots of volumes.
package snapshots

import (
	"context"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

// Controller is a manager's access to snapshots. Its methods work on any manager, and return user-facing errors. They
// neither authorize nor record timeline events.
type Controller struct{}

// Off returns the reason why the site cannot take or restore snapshots, or nil.
func (c *Controller) Off() error {
	return fault.New(fault.Unavailable, "Snapshots are off.")
}

// OffOn is Off for the volumes of one Docker host.
func (c *Controller) OffOn(node string) error { return c.Off() }

// KeepDeleted returns how long a deleted volume stays recoverable.
func (c *Controller) KeepDeleted() time.Duration { return 0 }

// Take takes a snapshot on demand, and waits for it. The volume's apps are paused meanwhile if pause is set or their
// containers ask for it. user is the ID of the requester, whose requests are limited; it is empty for an operator.
func (c *Controller) Take(ctx context.Context, v state.VolumeRef, user string, pause bool) (state.Snapshot, error) {
	return state.Snapshot{}, c.Off()
}

// Restore fills a staging volume on a node with a snapshot, as from state.Tx.FindSnapshot. It first removes what an
// earlier attempt has left there. progress is optional and must not block.
func (c *Controller) Restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
	progress func(transfer.Progress)) error {
	return c.Off()
}

// Erase permanently removes the snapshots of all volumes that have had this name, regardless of retention and backups.
// Delete the volume first, or it gets new snapshots. If the store is unavailable, the files are removed later.
func (c *Controller) Erase(ctx context.Context, v state.VolumeRef) error { return c.Off() }
