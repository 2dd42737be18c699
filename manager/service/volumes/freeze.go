package volumes

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// maxPause is how long a copy may pause an app, as for a snapshot. The copy then continues while the app runs.
const maxPause = 2 * time.Minute

// Freezable returns a shared volume if the actor can copy its current files into a published version.
func (s *Service) Freezable(a auth.Actor, ref state.VolumeRef) (Volume, error) {
	v, err := s.authorize(a, ref, (*access).export)
	switch {
	case err != nil:
		return v, err
	case v.Personal():
		return v, errPersonal
	case v.Status == client.VolumeHostDown:
		return v, fault.New(fault.Conflict, msg.New("The volume %s cannot be copied, because the Docker host %s is "+
			"down. Wait for it, or restore a snapshot on another host.", v.Name, v.Host.Name))
	case !v.HasData():
		return v, fault.New(fault.Conflict, msg.New("The volume %s cannot be copied, because it is not on any Docker "+
			"host. Restore a snapshot, or start the app to create it.", v.Name))
	}
	return v, s.store.View(func(tx *state.Tx) error {
		record, err := tx.Volume(ref)
		t, unreadable := tx.TransferOf(ref)
		if err := errors.Join(err, unreadable); err != nil {
			return err
		}
		if t.Active() {
			return fault.New(fault.Conflict, msg.New("The volume %s is being moved, restored or imported. Try again "+
				"when that has finished.", v.Name))
		}
		return cmp.Or(record.CheckComplete(), record.CheckReviewed())
	})
}

// Freeze passes a shared volume to store as a tar stream, which ends with io.EOF only if it is complete. Apps are
// paused if their settings ask for that. inUse reports that one could write meanwhile. The caller records the event.
func (s *Service) Freeze(ctx context.Context, a auth.Actor, ref state.VolumeRef,
	store func(io.Reader) error) (inUse bool, err error) {
	v, err := s.Freezable(a, ref)
	if err != nil {
		return false, err
	}
	end, err := s.beginStream(a.User.ID)
	if err != nil {
		return false, err
	}
	defer end()
	var result transfer.VolumeResult
	plan := exportPlan{host: v.Host, volume: transfer.Volume{Project: v.Project, Name: v.Name}, result: &result}
	if slices.ContainsFunc(v.Containers, func(c state.Container) bool { return c.Spec.SnapshotPause }) {
		plan.pause = maxPause
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	out, in := io.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		in.CloseWithError(hostError(v.Host.Name, s.export(ctx, plan, in)))
	}()
	err = store(out)
	out.Close()
	cancel()
	<-done
	if err != nil {
		return false, err
	}
	after, err := s.Freezable(a, ref) // a restore that has begun meanwhile may have mixed two states
	return !result.Paused && (v.Status == client.VolumeInUse || after.Status == client.VolumeInUse), err
}
