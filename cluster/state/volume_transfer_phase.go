package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// VolumeTransferAdvanced takes a transfer to its next phase. Applied, it reports whether it did; if not, the leader
// must wait and try again. A *fault.Error means that the transfer cannot succeed.
type VolumeTransferAdvanced struct {
	ID    string
	Phase TransferPhase
	// To is the target that the leader has chosen, for TransferCopying.
	To string `cbor:",omitempty"`
	At time.Time
}

func (c *VolumeTransferAdvanced) apply(tx *Tx) (any, error) {
	t, _, err := tx.VolumeTransfer(c.ID)
	if err != nil || !t.precedes(c.Phase) {
		return false, err
	}
	if t.To == "" {
		t.To = c.To
	}
	if t.To == "" {
		return false, nil
	}
	if err := t.check(tx); err != nil {
		return false, err
	}
	switch c.Phase {
	case TransferCopying:
		if t.AwaitsDeletion(tx, t.To) {
			return false, nil
		}
		t.Staging, err = t.beginsWithStaging(tx)
	case TransferSwitching:
		err = errors.Join(t.CheckNotPaused(tx), t.evict(tx, c.At))
	default:
		if writing, err := tx.HasWriters(&t); err != nil || writing {
			return false, err
		}
	}
	if err != nil {
		return false, err
	}
	t.Phase, t.Status, t.Done, t.Total = c.Phase, "", 0, 0
	tx.touch(TopicPending)
	if t.Phase == TransferDone {
		return true, t.commit(tx, c.At)
	}
	if t.Phase == TransferReplacing { // the earlier files are given up from here on, even if the host fails
		err = t.moveRecoveryPoint(tx, c.At)
	}
	return true, errors.Join(err, t.save(tx))
}

// beginsWithStaging reports whether a queued transfer restores a lost volume on the host where it may reappear.
func (t *VolumeTransfer) beginsWithStaging(tx *Tx) (bool, error) {
	if tx.FeatureLevel() < Level7 || t.Phase != TransferQueued || t.Cause != ForFailover || t.From != "" {
		return false, nil
	}
	v, err := tx.Volume(t.Refs()[0])
	return v.Host == t.To, err
}

// precedes reports whether a phase may come next. TransferSwitching can be repeated, to stop instances again.
func (t *VolumeTransfer) precedes(next TransferPhase) bool {
	switch t.Phase {
	case TransferQueued:
		return next == TransferCopying
	case TransferCopying:
		return t.Staging && next == TransferCopying || !t.Staging && next == TransferSwitching
	case TransferSwitching:
		return next == TransferSwitching || next == TransferReplacing && t.InPlace() || next == TransferDone && !t.InPlace()
	}
	return t.Phase == TransferReplacing && next == TransferDone
}

// evict removes the Docker containers of the active instances, which then wait for the end of the transfer.
func (t *VolumeTransfer) evict(tx *Tx, at time.Time) error {
	affected, err := tx.InstancesAffectedBy(t)
	for _, in := range affected {
		if !in.Status.Active() || !tx.hostIsUp(in.Node) || in.Status.Pending() && in.Status.Action == Move {
			continue
		}
		line := LogEntry{Time: at, Level: Info, Process: ProcessTask,
			Text: tx.logText("The app is stopped while its volumes are transferred, and restarts automatically.")}
		in.goal(Move, "", at)
		err = errors.Join(err, in.log(tx, line), in.save(tx))
	}
	return err
}

// HasWriters reports whether an instance may still write to a volume of a transfer that has stopped them. A start that
// was requested since then does not count, because it is held back.
func (tx *Tx) HasWriters(t *VolumeTransfer) (bool, error) {
	affected, err := tx.InstancesAffectedBy(t)
	return slices.ContainsFunc(affected, func(in Instance) bool {
		running := in.Status.State == Running || in.Status.State == Restarting || in.Status.State == Paused
		return tx.hostIsUp(in.Node) && (running || in.Status.Pending() && !in.Status.Starting())
	}), err
}

// commit makes the data on the target the current copy.
func (t *VolumeTransfer) commit(tx *Tx, at time.Time) error {
	t.EndedAt = at
	err := t.save(tx)
	volumes := tx.Volumes()
	for _, r := range t.Refs() {
		v, unreadable := volumes.Describe(r)
		h := v.record
		h.beginEpoch(tx, t.To)
		h.Owner, h.Reserved, h.Lost = v.Owner.ID, false, false
		h.Stale, h.Partial = slices.Clone(h.Copies), v.record.Partial && t.Kind == TransferMove
		if t.Kind != TransferMove && t.Cause == "" {
			h.Review = nil
		}
		switch {
		case t.Kind == TransferMove:
			err = errors.Join(err, tx.scheduleVolumeDeletion(t.From, r))
		case t.From != "" && !t.InPlace():
			h.Copies, h.Stale = append(h.Copies, t.From), append(h.Stale, t.From)
		}
		if t.Cause == ForFailover || t.Cause == ForSubstitute && tx.FeatureLevel() >= Level7 {
			err = errors.Join(err, volumes.announce(NoticeVolumeRestored, &v, t.To, at))
		}
		err = errors.Join(err, unreadable, h.save(tx))
	}
	err = errors.Join(err, t.moveRecoveryPoint(tx, at))
	affected, unreadable := tx.InstancesAffectedBy(t)
	for _, in := range affected {
		// The leader completes a pending stop or deletion, also on a host that is down.
		if in.Node == "" || in.Node == t.To || in.Status.Pending() && !in.Status.Active() {
			continue
		}
		if in.Status.Active() {
			in.again(at)
		}
		in.unplace()
		err = errors.Join(err, in.save(tx))
	}
	return errors.Join(err, unreadable, t.record(tx, EventOK), tx.settlePendingVolumes())
}

// record adds the outcome to the timeline.
func (t *VolumeTransfer) record(tx *Tx, status EventStatus) error {
	if tx.raw(bucketProjects, []byte(t.Project)) == nil {
		return nil
	}
	host, _, err := tx.Node(t.To)
	var description msg.Text
	switch {
	case status != EventOK:
		description = msg.New("the transfer of volume {volume} has failed. %s", t.Status)
	case t.Kind == TransferMove:
		description = msg.New("volume {volume} is now on the Docker host %s", host.Name)
	case t.Kind == TransferRestore:
		description = msg.New("volume {volume} has been restored from a snapshot on the Docker host %s", host.Name)
	default:
		description = msg.New("volume {volume} has been imported on the Docker host %s", host.Name)
	}
	return errors.Join(err, tx.record(Event{
		ID:             eventID("transfer", t.ID),
		Time:           t.EndedAt,
		User:           t.User,
		Project:        t.Project,
		App:            "volumes",
		Name:           "volume_transfer",
		Description:    description.String(),
		DescriptionMsg: description,
		Status:         status,
		Objects:        []EventObject{{Label: "volume", Name: t.Names[0], Model: "Volume", ID: t.Names[0]}},
		Classified:     visitorID.MatchString(t.Names[0]),
	}))
}

// fail ends a transfer, and deletes the incomplete copy on its target.
func (t *VolumeTransfer) fail(tx *Tx, reason msg.Text, at time.Time) (err error) {
	started := t.Phase != TransferQueued
	for _, r := range t.Refs() {
		v, unreadable := tx.Volume(r)
		if err = errors.Join(err, unreadable); t.fills(t.To) && !(v.exists() && v.Host == t.To) {
			err = errors.Join(err, tx.scheduleVolumeDeletion(t.To, r))
		}
		if t.Phase == TransferReplacing && v.exists() && v.Host == t.To {
			v.Partial = true
			err = errors.Join(err, v.save(tx))
		}
	}
	if t.Phase == TransferReplacing {
		reason = msg.New("%s The volume may be partly overwritten. Restore or import it again.", reason)
	}
	t.Phase, t.Status, t.Done, t.Total, t.EndedAt = TransferFailed, reason, 0, 0, at
	if started || t.Cause == "" {
		err = errors.Join(err, t.record(tx, EventFailed))
	}
	return errors.Join(err, t.save(tx), tx.settlePendingVolumes())
}

// VolumeTransferFailed is the leader's end of a transfer that cannot succeed.
type VolumeTransferFailed struct {
	ID     string
	Reason msg.Text
	At     time.Time
}

func (c *VolumeTransferFailed) apply(tx *Tx) (any, error) {
	t, _, err := tx.VolumeTransfer(c.ID)
	if err != nil || !t.Active() {
		return nil, err
	}
	return nil, t.fail(tx, c.Reason, c.At)
}

// Values of VolumeTransfer.Status that are no obstacles or failures.
const (
	TransferCanceledText msg.Text = "The transfer was canceled."
	TransferVisitorsText msg.Text = "Waiting for the app's users to leave."
)

// VolumeTransferCanceled is a user's end of a transfer. It is refused once the current copy has been changed.
type VolumeTransferCanceled struct {
	ID string
	At time.Time
}

// ErrTransferReplacing refuses a cancellation in the phase TransferReplacing.
var ErrTransferReplacing = fault.New(fault.Conflict, "The volume is being overwritten, so the transfer cannot be "+
	"canceled.")

func (c *VolumeTransferCanceled) apply(tx *Tx) (any, error) {
	t, _, err := tx.VolumeTransfer(c.ID)
	switch {
	case err != nil:
		return nil, err
	case !t.Active():
		return nil, fault.New(fault.Conflict, "The transfer has already finished.")
	case t.Phase == TransferReplacing:
		return nil, ErrTransferReplacing
	}
	return nil, t.fail(tx, TransferCanceledText, c.At)
}

// VolumeTransferProgressed updates what users see of a transfer.
type VolumeTransferProgressed struct {
	ID          string
	Status      msg.Text `cbor:",omitempty"`
	Done, Total int64    `cbor:",omitempty"`
}

func (c *VolumeTransferProgressed) apply(tx *Tx) (any, error) {
	t, _, err := tx.VolumeTransfer(c.ID)
	if err != nil || !t.Active() {
		return nil, err
	}
	t.Status, t.Done, t.Total = c.Status, c.Done, c.Total
	return nil, t.save(tx)
}
