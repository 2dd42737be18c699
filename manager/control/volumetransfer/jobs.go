package volumetransfer

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

const (
	// maxParallel limits the volumes of one move that are copied concurrently.
	maxParallel    = 4
	cleanupTimeout = 5 * time.Minute
)

// fill brings the data to the target, without changing the current copy.
func (e *execution) fill(ctx context.Context) error {
	switch e.t.Kind {
	case state.TransferMove:
		return e.copyVolumes(ctx, false)
	case state.TransferRestore:
		if err := e.restore(ctx); err != nil {
			return err
		}
	}
	if e.t.InPlace() {
		return nil
	}
	if err := e.endStaging(ctx); err != nil {
		return err
	}
	return e.applyStaging(ctx)
}

// endStaging announces the first write to the volume itself. It fails if the lost volume has been found meanwhile.
func (e *execution) endStaging(ctx context.Context) error {
	var t state.VolumeTransfer
	err := e.Store.View(func(tx *state.Tx) (err error) {
		t, _, err = tx.VolumeTransfer(e.t.ID)
		return err
	})
	if err != nil || !t.Staging {
		return err
	}
	return e.advance(ctx, state.TransferCopying)
}

func (e *execution) copyVolumes(ctx context.Context, final bool) error {
	if final {
		e.progress.begin("Copying the last changes.")
	} else {
		e.progress.begin("Copying the files.")
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(maxParallel)
	for _, name := range e.t.Names {
		group.Go(func() error { return e.copyVolume(ctx, name, final) })
	}
	return group.Wait()
}

func (e *execution) copyVolume(ctx context.Context, name string, final bool) error {
	volume := transfer.Volume{Project: e.t.Project, Name: name}
	private := e.Store.MayBePersonal(state.VolumeRef{Project: e.t.Project, Name: name})
	var sent, received transfer.VolumeResult
	err := transfer.Pipe(ctx, e.Runner,
		transfer.End{Node: e.t.From, Call: transfer.Call{
			Job:      transfer.SendVolume{Volume: volume, Move: e.t.ID, Final: final},
			Result:   &sent,
			Progress: e.progress.of(name),
			Private:  private,
		}},
		transfer.End{Node: e.t.To, Call: transfer.Call{
			Job:     transfer.ReceiveVolume{Volume: volume, Move: e.t.ID, Final: final},
			Result:  &received,
			Private: private,
		}})
	if err == nil && final && (sent.Digest == "" || sent.Digest != received.Digest) {
		return msg.Error(msg.New("the copy of the volume %s differs from the original", name))
	}
	return err
}

func (e *execution) staging() transfer.Volume {
	return transfer.Volume{Project: e.t.Project, Name: e.t.Names[0], Staging: e.t.ID}
}

func (e *execution) restore(ctx context.Context) error {
	var snapshot state.Snapshot
	err := e.Store.View(func(tx *state.Tx) (err error) {
		var found bool
		if snapshot, found, err = tx.FindSnapshot(e.t.Refs()[0], e.t.Snapshot); err == nil && !found {
			err = fault.New(fault.Conflict, "The snapshot no longer exists.")
		} else if snapshot.Damaged() {
			err = fault.New(fault.Conflict, "The snapshot is damaged and cannot be restored.")
		}
		return err
	})
	if err != nil {
		return err
	}
	e.progress.begin("Restoring the snapshot.")
	return e.Snapshots.Restore(ctx, snapshot, e.t.To, e.staging(), e.progress.of(""))
}

// saveCurrent takes a snapshot of the data that is about to be overwritten, so that a mistake can be undone.
func (e *execution) saveCurrent(ctx context.Context) error {
	var current state.Volume
	err := e.Store.View(func(tx *state.Tx) (err error) {
		current, err = tx.Volume(e.t.Refs()[0])
		return err
	})
	if err != nil || current.Partial {
		return err
	}
	if off := e.Snapshots.OffOn(e.t.From); off != nil && current.Repository != "" {
		return off // its owner relies on snapshots
	} else if off != nil {
		return nil
	}
	e.progress.begin("Taking a snapshot of the current files.")
	return e.Snapshots.TakeSafety(ctx, e.t.Refs()[0])
}

func (e *execution) applyStaging(ctx context.Context) error {
	e.progress.begin("Writing the files to the volume.")
	return e.Runner.Run(ctx, e.t.To, transfer.Call{
		Job:      transfer.ApplyStaging{Volume: e.staging()},
		Progress: e.progress.of(""),
		Private:  e.Store.MayBePersonal(e.t.Refs()[0]),
	})
}

// removeStaging cleans up after a transfer that has ended. If it fails, the agent does it later.
func (e *execution) removeStaging(ctx context.Context) {
	if e.t.Kind == state.TransferMove || ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, cleanupTimeout)
	defer cancel()
	if err := e.Runner.Run(ctx, e.t.To, transfer.Call{Job: transfer.RemoveStaging{Volume: e.staging()}}); err != nil {
		e.Logger.Warn("a staging volume could not be removed", "transfer", e.t.ID, "error", err)
	}
}
