package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// VolumeTransferRequested queues a transfer, which the leader executes. Applied, it returns the VolumeTransfer.
//
// A move includes the volumes on the same host that are mounted together with this one. A restore or an import creates
// the volume if it has no current copy. If it targets another host than that of the current copy, that copy is kept as
// a conflict.
type VolumeTransferRequested struct {
	// ID is a new UUID.
	ID     string
	Volume VolumeRef
	Kind   TransferKind
	Cause  TransferCause `cbor:",omitempty"`
	// To is required only for an import. Otherwise the leader chooses a host; for a restore, the current one if it is
	// up.
	To       string `cbor:",omitempty"`
	Snapshot string `cbor:",omitempty"`
	User     string `cbor:",omitempty"`
	At       time.Time
}

func (c *VolumeTransferRequested) valid() bool {
	kind := c.Kind == TransferMove || c.Kind == TransferRestore && c.Snapshot != "" ||
		c.Kind == TransferImport && c.To != ""
	return kind && c.Volume.valid() && c.ID != "" && len(c.ID) <= spec.UserIDLength
}

func (c *VolumeTransferRequested) apply(tx *Tx) (any, error) {
	if !c.valid() || tx.raw(bucketTransfers, []byte(c.ID)) != nil {
		return nil, fault.New(fault.Invalid, "The volume transfer is not valid.")
	}
	v, err := tx.Volume(c.Volume)
	if err != nil {
		return nil, err
	}
	t := VolumeTransfer{ID: c.ID, Project: v.Project, Names: []string{v.Name}, Kind: c.Kind, Cause: c.Cause, To: c.To,
		Snapshot: c.Snapshot, User: c.User, Phase: TransferQueued, RequestedAt: c.At}
	if v.exists() {
		t.From = v.Host
	}
	switch {
	case c.Kind == TransferMove && t.From == "":
		return nil, fault.New(fault.Conflict, msg.New("The volume %s does not exist on any Docker host, so it cannot "+
			"be moved.", v.Name))
	case c.Kind == TransferMove:
		t.Names, err = tx.Volumes().MountedTogether(v.VolumeRef)
	case c.Kind == TransferRestore && t.To == "" && tx.hostIsUp(t.From):
		t.To = t.From
	}
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(t.check(tx), tx.checkUnclaimed(&v)); err != nil {
		return nil, err
	}
	if t.Cause == "" {
		if err := t.CheckNotPaused(tx); err != nil {
			return nil, err
		}
	}
	if err := t.claimVolumes(tx); err != nil {
		return nil, err
	}
	tx.touch(TopicPending)
	return t, t.save(tx)
}

// checkUnclaimed refuses to create a project volume that may be an unknown user's on a host that has yet to report.
// That user's files would become a conflict, which the project's members can download.
func (tx *Tx) checkUnclaimed(v *Volume) error {
	if v.Host != "" || tx.FeatureLevel() < Level7 || !visitorID.MatchString(v.Name) || !tx.awaitsAnyHost() {
		return nil
	}
	if owner, err := tx.Volumes().visitorOf(v); err != nil || owner != "" {
		return err
	}
	return fault.New(fault.Conflict, "Kiosc is still checking volumes and snapshots after a restore. Try again later.")
}

// claimVolumes makes t the latest transfer of its volumes. A user's request replaces an automatic one that is queued.
func (t *VolumeTransfer) claimVolumes(tx *Tx) error {
	var last VolumeTransfer
	for _, r := range t.Refs() {
		var err error
		if id := string(tx.raw(bucketLastTransfers, r.key())); id != last.ID { // a record can have thousands of names
			last, _, err = tx.VolumeTransfer(id)
		}
		switch {
		case err != nil:
			return err
		case last.Active() && last.Phase == TransferQueued && last.Cause != "" && t.Cause == "":
			err = last.fail(tx, "Another transfer has replaced this one.", t.RequestedAt)
		case last.Active():
			return fault.New(fault.Conflict, msg.New("A transfer of the volume %s is in progress. Wait for it, or "+
				"cancel it.", r.Name))
		case last.Phase == TransferFailed:
			t.Failures, t.Avoid = last.Failures+1, last.To
		}
		if err := errors.Join(err, tx.putRaw(bucketLastTransfers, r.key(), []byte(t.ID))); err != nil {
			return err
		}
	}
	return nil
}

func (tx *Tx) hostIsUp(id string) bool {
	if id == "" {
		return false
	}
	n, known, _ := tx.Node(id)
	return known && n.Role == AgentNode && n.Health != Down
}

// CheckTransfer returns a *fault.Error if a transfer cannot continue, because its volumes or hosts have changed.
func (tx *Tx) CheckTransfer(t *VolumeTransfer) error { return t.check(tx) }

func (t *VolumeTransfer) check(tx *Tx) error {
	from, _, err := tx.Node(t.From)
	if err != nil {
		return err
	}
	conflict := func(text msg.Text) error { return fault.New(fault.Conflict, text) }
	switch up := tx.hostIsUp(t.From); {
	case t.Kind == TransferMove && !up:
		return conflict(msg.New("The Docker host %s is down. Wait for it, or restore a snapshot on another host.",
			from.Name))
	case t.Kind == TransferMove && t.InPlace():
		return conflict(msg.New("The volume is already on the Docker host %s.", from.Name))
	case t.Cause == ForDrain && from.Availability != Draining && !t.Locks():
		return conflict(msg.New("The Docker host %s is no longer being drained.", from.Name))
	case t.Cause == ForFailover && up:
		return conflict(msg.New("The Docker host %s is back, so its copy stays in use.", from.Name))
	}
	if t.Cause == ForSubstitute && t.Phase != TransferReplacing && tx.FeatureLevel() >= Level7 {
		if r, err := tx.CurrentRepository(t.Refs()[0]); err != nil || !r.Substitute {
			return cmp.Or(err, conflict("The new files have a manual snapshot, so they are kept."))
		}
	}
	for _, r := range t.Refs() {
		v, err := tx.Volume(r)
		if err != nil {
			return err
		}
		if v.exists() != (t.From != "") || v.exists() && v.Host != t.From {
			return conflict(msg.New("The volume %s was deleted, lost or replaced during the transfer.", r.Name))
		}
		if v.disputed() && (t.Kind == TransferMove || t.Cause != "") { // a user's restore or import is a decision
			return conflict(v.ReviewText())
		}
	}
	if t.To == "" {
		return nil
	}
	return tx.CheckTransferTarget(t, t.To)
}

// CheckTransferTarget returns a *fault.Error if the state rules out a node as the target of a transfer.
func (tx *Tx) CheckTransferTarget(t *VolumeTransfer, node string) error {
	n, known, err := tx.Node(node)
	switch {
	case err != nil:
		return err
	case !known || n.Role != AgentNode:
		return fault.New(fault.Conflict, "The target is not a Docker host of this cluster.")
	case n.Health == Down || tx.AwaitsVolumesOf(node):
		return fault.New(fault.Conflict, msg.New("%s is down.", n.Name))
	}
	from, _, err := tx.Node(t.From)
	if err != nil {
		return err
	}
	// The copy would be the volume itself, and be deleted with the source or after a failure.
	if t.Kind == TransferMove && n.EngineID != "" && n.EngineID == from.EngineID {
		return fault.New(fault.Conflict, msg.New("%s has the same Docker Engine ID as %s.", n.Name, from.Name))
	}
	for _, r := range t.Refs() {
		v, err := tx.Volume(r)
		if err != nil {
			return err
		}
		if slices.Contains(v.Copies, node) {
			return fault.New(fault.Conflict, msg.New("%s has a conflicting copy of the volume %s. Download or discard "+
				"that copy first.", n.Name, r.Name))
		}
		if failure, err := tx.FinalSnapshotFailure(node, r); err != nil {
			return err
		} else if failure.Count > 0 && tx.FeatureLevel() >= Level7 {
			return fault.New(fault.Conflict, msg.New("%s keeps the files of a deleted volume named %s, whose final "+
				"snapshot has failed. Download or discard them first.", n.Name, r.Name))
		}
	}
	return nil
}

// CheckNotPaused protects the memory of paused apps, which a restart would discard.
func (t *VolumeTransfer) CheckNotPaused(tx *Tx) error {
	affected, err := tx.InstancesAffectedBy(t)
	for _, in := range affected {
		if in.Status.State == Paused && tx.hostIsUp(in.Node) {
			return fault.New(fault.Conflict, msg.New("The app %s uses the volume and is paused. Unpause or stop it "+
				"first.", in.Spec.Title))
		}
	}
	return err
}
