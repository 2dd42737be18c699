package volumes

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// Transfer is a move, a restore or an import.
type Transfer struct {
	ID   string
	Kind state.TransferKind
	// Outcome is that of client.VolumeTransfer.
	Outcome string
	// Step is a sentence, and Error the reason for a failure.
	Step, Error msg.Text
	// From and To are the names of hosts, if known.
	From, To    string
	Done, Total int64
	Started     time.Time
	// Yields means that the transfer is automatic and queued, so a user's request replaces it.
	Yields bool
	// Warning is about the names in an archive. Only Import sets it.
	Warning msg.Text
}

// Pending reports whether there is a transfer that has not ended.
func (t *Transfer) Pending() bool { return t != nil && t.Outcome == client.OutcomePending }

func (r *reader) transfer(t *state.VolumeTransfer) *Transfer {
	if t.ID == "" {
		return nil
	}
	out := &Transfer{
		ID:      t.ID,
		Kind:    t.Kind,
		Outcome: client.OutcomePending,
		From:    r.nodes[t.From].Name,
		To:      r.nodes[t.To].Name,
		Done:    t.Done,
		Total:   t.Total,
		Started: t.RequestedAt,
		Yields:  t.Yields(),
	}
	switch {
	case t.Phase == state.TransferDone:
		out.Outcome, out.Step = client.OutcomeSucceeded, doneText(t.Kind, out.To)
	case t.Phase == state.TransferFailed && t.Status == state.TransferCanceledText:
		out.Outcome, out.Step = client.OutcomeCanceled, t.Status
	case t.Phase == state.TransferFailed:
		out.Outcome, out.Step, out.Error = client.OutcomeFailed, "The transfer failed.", t.Status
	default:
		out.Step = cmp.Or(t.Status, phaseText(t.Phase, out.To))
	}
	return out
}

func phaseText(phase state.TransferPhase, host string) msg.Text {
	switch phase {
	case state.TransferQueued:
		return "The transfer is waiting to start."
	case state.TransferCopying:
		return msg.New("Copying the files to %s.", host)
	case state.TransferSwitching:
		return "Stopping the apps to finish the transfer."
	}
	return "Replacing the files."
}

func doneText(kind state.TransferKind, host string) msg.Text {
	switch kind {
	case state.TransferMove:
		return msg.New("The volume was moved to %s.", host)
	case state.TransferRestore:
		return msg.New("The snapshot was restored on %s.", host)
	}
	return msg.New("The archive was imported on %s.", host)
}

// cannotMove returns the values of Volume.CannotMove and Volume.Stays.
func (r *reader) cannotMove(v *Volume, t *state.VolumeTransfer) (why msg.Text, stays bool) {
	switch {
	case v.Host.Availability != state.Draining:
	case r.tx.FeatureLevel() < state.ReleaseA3110a68:
		return "Volumes cannot move until all managers have been upgraded.", true
	case len(r.nodes) == 1:
		return "There is no other Docker host.", true
	case v.Status == client.VolumeHostDown:
		return msg.New("The Docker host %s is down. Wait for it, or restore a snapshot on another host.",
			v.Host.Name), true
	case v.Undecided:
		return "The volume cannot move until one of its copies is chosen.", false
	case t.Phase == state.TransferQueued && t.Status != state.TransferVisitorsText:
		// Only the leader knows what the agents support.
		return t.Status, strings.Contains(t.Status.String(), "needs a newer agent")
	}
	return "", false
}

// checkLevel refuses changes during an upgrade before they have any effect.
func (s *Service) checkLevel() error {
	return s.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			return consensus.ErrTooEarly
		}
		return nil
	})
}

// Transfer returns the current or last transfer of a volume.
func (s *Service) Transfer(a auth.Actor, ref state.VolumeRef) (*Transfer, error) {
	v, err := s.find(a, ref, (*access).view)
	if err == nil && v.Transfer == nil {
		err = fault.New(fault.NotFound, "The volume has had no move, restore or import in the last day.")
	}
	return v.Transfer, err
}

// request queues a transfer of a volume.
func (s *Service) request(ctx context.Context, a auth.Actor, v *Volume, c state.VolumeTransferRequested,
	e state.Event) (out *Transfer, err error) {
	c.ID, c.Volume, c.User, c.At = cmp.Or(c.ID, uuid.NewString()), v.VolumeRef, a.User.Name, timeline.Now()
	t, err := timeline.Act[state.VolumeTransfer](ctx, s.cfg.Timeline, &c, e)
	if err != nil {
		return nil, err
	}
	err = s.read(a, func(r *reader) error {
		out = r.transfer(&t)
		return nil
	})
	return out, err
}

// target looks up the host that an administrator has chosen, if any.
func (s *Service) target(a auth.Actor, host string) (string, error) {
	if host == "" {
		return "", nil
	}
	n, err := s.cfg.Site.DockerHost(a, host)
	if err == nil && n.Availability == state.Draining {
		err = fault.New(fault.Conflict, msg.New("%s is being drained.", n.Name))
	}
	return n.ID, err
}

// Move requests a move to a host, which is optional.
func (s *Service) Move(ctx context.Context, a auth.Actor, ref state.VolumeRef, host string) (*Transfer, error) {
	v, err := s.find(a, ref, (*access).move)
	if err != nil {
		return nil, err
	}
	to, err := s.target(a, host)
	if err != nil {
		return nil, err
	}
	return s.request(ctx, a, &v, state.VolumeTransferRequested{Kind: state.TransferMove, To: to},
		event(a, &v, "volume_move", "move the volume {volume}"))
}

// snapshotOf finds one of a volume's own snapshots by its ID or a prefix. The default is the recovery point.
func snapshotOf(v *Volume, id string) (state.Snapshot, error) {
	if id == "" && v.RecoveryPoint != nil {
		return v.RecoveryPoint.Snapshot, nil
	}
	if id == "" && slices.ContainsFunc(v.Snapshots, func(s Snapshot) bool { return s.Damaged() }) {
		return state.Snapshot{}, fault.New(fault.Conflict, "The volume has no recovery point, because snapshots are "+
			"damaged. Select a readable one, if any.")
	}
	if id == "" && len(v.Snapshots) > 0 {
		return state.Snapshot{}, fault.New(fault.Conflict, "The volume has no recovery point, because its snapshots "+
			"hold only files that were replaced later. Select one of them.")
	}
	if id == "" {
		return state.Snapshot{}, fault.New(fault.Conflict, "The volume has no snapshot.")
	}
	for _, one := range v.Snapshots {
		if len(id) >= state.ShortSnapshotID && strings.HasPrefix(one.ID, id) {
			return one.Snapshot, nil
		}
	}
	return state.Snapshot{}, fault.Field("snapshot", "The volume has no snapshot with this ID. Enter at least its "+
		"first eight characters.")
}

var errProjectDeleted = fault.New(fault.Conflict, "The volume's project has been deleted, so no app can use it. "+
	"Export the volume or a snapshot instead.")

// Restore requests that a volume's files be replaced with a snapshot. snapshot and host are optional.
func (s *Service) Restore(ctx context.Context, a auth.Actor, ref state.VolumeRef,
	snapshot, host string) (*Transfer, error) {
	v, err := s.find(a, ref, (*access).restore)
	if err == nil && snapshot == "" && v.FinalPending() && v.Kept[0].Reachable {
		v, err = s.awaitFinalSnapshot(ctx, a, v.VolumeRef)
	}
	if err != nil {
		return nil, err
	}
	to, err := s.target(a, host)
	if err != nil {
		return nil, err
	}
	chosen, err := snapshotOf(&v, snapshot)
	switch {
	case err != nil:
		return nil, err
	case v.ProjectTitle == "":
		return nil, errProjectDeleted
	case chosen.Damaged():
		return nil, fault.New(fault.Conflict, "The snapshot is damaged and cannot be restored. Select another one.")
	case to != "" && to != v.Host.ID && v.HasData() && v.Status != client.VolumeHostDown:
		return nil, fault.New(fault.Conflict, msg.New("The volume is on the Docker host %s, which is up. Restore it "+
			"there, then move it.", v.Host.Name))
	}
	if err := cmp.Or(s.cfg.Snapshots.Off(), s.checkOwnerKept(&v)); err != nil {
		return nil, err
	}
	request := state.VolumeTransferRequested{Kind: state.TransferRestore, To: to, Snapshot: chosen.ID}
	return s.request(ctx, a, &v, request, event(a, &v, "volume_restore",
		msg.New("restore the volume {volume} from the snapshot %s", chosen.ID[:state.ShortSnapshotID])))
}

// awaitFinalSnapshot keeps a restore that directly follows a deletion from losing the last changes.
func (s *Service) awaitFinalSnapshot(ctx context.Context, a auth.Actor, ref state.VolumeRef) (Volume, error) {
	s.cfg.Snapshots.AwaitFinal(ctx, ref)
	v, err := s.find(a, ref, (*access).restore)
	if err == nil && v.FinalPending() {
		err = fault.New(fault.Conflict, msg.Join(" ", "The deleted volume's final snapshot is not complete yet. Try "+
			"again later, or select an earlier snapshot.", v.KeptProblem))
	}
	return v, err
}

// checkOwnerKept prevents that a deleted personal volume comes back as the project's, or as another visitor's.
func (s *Service) checkOwnerKept(v *Volume) error {
	return s.store.View(func(tx *state.Tx) error {
		now, err := tx.Volumes().Describe(v.VolumeRef)
		if err == nil && now.Owner.ID != v.Owner.ID {
			err = fault.New(fault.Conflict, "The volume's user is unknown, so it cannot be restored.")
		}
		return err
	})
}

// Cancel ends a volume's transfer, unless it has begun to overwrite the files.
func (s *Service) Cancel(ctx context.Context, a auth.Actor, ref state.VolumeRef) error {
	return s.CancelTransfer(ctx, a, ref, "")
}

// CancelTransfer is Cancel, but leaves a transfer with another ID running. id is optional.
func (s *Service) CancelTransfer(ctx context.Context, a auth.Actor, ref state.VolumeRef, id string) error {
	v, err := s.find(a, ref, (*access).cancel)
	if err != nil {
		return err
	}
	if id != "" && (v.Transfer == nil || v.Transfer.ID != id) {
		return state.ErrOperationFinished
	}
	if !v.Transfer.Pending() {
		return fault.New(fault.Conflict, "The volume has no transfer in progress.")
	}
	c := &state.VolumeTransferCanceled{ID: v.Transfer.ID, At: timeline.Now()}
	_, err = timeline.Act[any](ctx, s.cfg.Timeline, c,
		event(a, &v, "volume_cancel", "cancel the transfer of the volume {volume}"))
	return err
}

// Snapshot takes a snapshot and waits for it. The snapshot continues if ctx ends.
func (s *Service) Snapshot(ctx context.Context, a auth.Actor, ref state.VolumeRef, pause bool) (Snapshot, error) {
	var taken state.Snapshot
	err := s.requestSnapshot(a, ref, func(v state.VolumeRef, e state.Event) (err error) {
		taken, err = s.cfg.Snapshots.Take(ctx, a, v, pause, e)
		return err
	})
	if err == nil && taken.Incomplete() {
		if _, denied := s.find(a, ref, (*access).export); denied != nil {
			taken.Omission = ""
		}
	}
	return Snapshot{Snapshot: taken}, err
}

// StartSnapshot is Snapshot without the wait, and returns the ID of the operation. During an upgrade, it may wait
// nevertheless, and then returns no ID.
func (s *Service) StartSnapshot(ctx context.Context, a auth.Actor, ref state.VolumeRef,
	pause bool) (operation string, err error) {
	err = s.requestSnapshot(a, ref, func(v state.VolumeRef, e state.Event) (err error) {
		operation, err = s.cfg.Snapshots.Start(ctx, a, v, pause, e)
		return err
	})
	return operation, err
}

func (s *Service) requestSnapshot(a auth.Actor, ref state.VolumeRef,
	request func(state.VolumeRef, state.Event) error) error {
	v, err := s.find(a, ref, (*access).snapshot)
	if err != nil {
		return err
	}
	if err := cmp.Or(s.checkLevel(), checkReadable(&v)); err != nil {
		return err
	}
	off := s.cfg.Snapshots.OffOn(v.Host.ID)
	if off == nil {
		err = request(v.VolumeRef, event(a, &v, "volume_snapshot", "take a snapshot of the volume {volume}"))
	}
	if off != nil || fault.CodeOf(err) == fault.Conflict {
		return fault.New(fault.Conflict, msg.New("No snapshot was taken. %s", msg.OfError(cmp.Or(off, err))))
	}
	return hostError(v.Host.Name, err)
}

// checkReadable refuses a volume whose current files cannot be read.
func checkReadable(v *Volume) error {
	switch {
	case v.Status == client.VolumeHostDown:
		return fault.New(fault.Conflict, msg.New("The Docker host %s is down. Wait for it, or restore a snapshot on "+
			"another host.", v.Host.Name))
	case !v.HasData():
		return fault.New(fault.Conflict, "The volume is not on any Docker host. Restore or export one of its "+
			"snapshots.")
	}
	return nil
}
