package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

var (
	bucketTransfers       = bucket("volume_transfers")        // transfer id → VolumeTransfer
	bucketActiveTransfers = bucket("volume_transfers_active") // transfer id → nothing
	bucketLastTransfers   = bucket("volume_transfer_of")      // project id, volume name → id of its latest transfer
)

// TopicTransfers changes with any volume transfer, including its progress.
const TopicTransfers = "transfers"

// TransferKind says where the data of a transfer comes from.
type TransferKind string

// The kinds of transfers.
const (
	TransferMove    TransferKind = "move"    // the current copy on another host
	TransferRestore TransferKind = "restore" // a snapshot
	TransferImport  TransferKind = "import"  // the staging volume on To that has the transfer's ID
)

// TransferCause says why Kiosc requested a transfer. It is empty for a user's request.
type TransferCause string

// The causes of automatic transfers.
const (
	ForDrain    TransferCause = "drain"
	ForColocate TransferCause = "colocate" // an instance mounts volumes of several hosts
	ForFailover TransferCause = "failover" // the volume is lost, or its host is down
	// ForSubstitute means that an older agent has started an app with an empty volume in place of a lost one.
	ForSubstitute TransferCause = "substitute"
)

// TransferPhase is the step that a transfer has reached. Phases only advance.
type TransferPhase string

// The phases, in order.
const (
	TransferQueued    TransferPhase = "queued"
	TransferCopying   TransferPhase = "copying"   // the apps keep running
	TransferSwitching TransferPhase = "switching" // the apps are stopped, and the current copy is unchanged
	TransferReplacing TransferPhase = "replacing" // the current copy is being overwritten from the staging volume
	TransferDone      TransferPhase = "done"
	TransferFailed    TransferPhase = "failed" // or canceled
)

// VolumeTransfer makes other data the current copy of volumes. Until it is done, the copy on To is never mounted.
type VolumeTransfer struct {
	ID, Project string
	// Names are the volumes. Only a move can have several.
	Names []string
	Kind  TransferKind
	Cause TransferCause `cbor:",omitempty"`
	// From is the host of the current copy, or empty if there is none. To may be empty while the transfer is queued.
	From, To string `cbor:",omitempty"`
	Snapshot string `cbor:",omitempty"`
	// User is the name of the user who requested it.
	User  string `cbor:",omitempty"`
	Phase TransferPhase
	// Staging means that a failover to the lost volume's own host has written only to its staging volume so far, so a
	// volume that appears there is the original. Repeating TransferCopying clears it.
	Staging bool `cbor:",omitempty"`
	// Status is the current step or obstacle, or the reason for a failure. Done and Total are bytes of that step.
	Status      msg.Text `cbor:",omitempty"`
	Done, Total int64    `cbor:",omitempty"`
	// Failures counts the failed transfers that directly precede this one. Avoid is the target of the last.
	Failures int    `cbor:",omitempty"`
	Avoid    string `cbor:",omitempty"`

	RequestedAt time.Time
	EndedAt     time.Time `cbor:",omitzero"`
}

// Active reports whether the transfer has not ended.
func (t *VolumeTransfer) Active() bool {
	return t.ID != "" && t.Phase != TransferDone && t.Phase != TransferFailed
}

// InPlace reports whether the transfer overwrites the current copy.
func (t *VolumeTransfer) InPlace() bool { return t.From != "" && t.From == t.To }

// Locks reports whether the transfer keeps instances from starting with its volumes.
func (t *VolumeTransfer) Locks() bool {
	return t.Phase == TransferSwitching || t.Phase == TransferReplacing || t.Active() && t.From == ""
}

// fills reports whether the transfer may have created an incomplete copy on a node.
func (t *VolumeTransfer) fills(node string) bool {
	return t.Active() && t.Phase != TransferQueued && t.To == node && !t.InPlace() && !t.Staging
}

// Refs returns the volumes.
func (t *VolumeTransfer) Refs() (refs []VolumeRef) {
	for _, name := range t.Names {
		refs = append(refs, VolumeRef{t.Project, name})
	}
	return refs
}

func (t *VolumeTransfer) save(tx *Tx) error {
	tx.touch(TopicTransfers)
	for _, v := range t.Refs() {
		tx.touchVolume(v)
	}
	id := []byte(t.ID)
	if t.Active() {
		return errors.Join(tx.putRaw(bucketActiveTransfers, id, []byte{}), tx.put(bucketTransfers, id, t))
	}
	return errors.Join(tx.delete(bucketActiveTransfers, id), tx.put(bucketTransfers, id, t))
}

// VolumeTransfer returns a transfer by ID. Those that have ended are kept for a day.
func (tx *Tx) VolumeTransfer(id string) (VolumeTransfer, bool, error) {
	if id == "" {
		return VolumeTransfer{}, false, nil
	}
	return get[VolumeTransfer](tx, bucketTransfers, []byte(id))
}

// TransferOf returns the latest transfer of a volume, or the zero value.
func (tx *Tx) TransferOf(r VolumeRef) (VolumeTransfer, error) {
	t, _, err := tx.VolumeTransfer(string(tx.raw(bucketLastTransfers, r.key())))
	return t, err
}

// ActiveTransfers returns the transfers that have not ended, oldest first.
func (tx *Tx) ActiveTransfers() (list []VolumeTransfer, err error) {
	for id := range tx.all(bucketActiveTransfers, nil) {
		t, _, err := tx.VolumeTransfer(string(id))
		if err != nil {
			return nil, err
		}
		list = append(list, t)
	}
	slices.SortStableFunc(list, func(a, b VolumeTransfer) int { return a.RequestedAt.Compare(b.RequestedAt) })
	return list, nil
}

// Transfers returns all transfers, including those that have ended, in no particular order.
func (tx *Tx) Transfers() (list []VolumeTransfer, err error) {
	err = each(tx, bucketTransfers, nil, func(_ []byte, t VolumeTransfer) bool {
		list = append(list, t)
		return true
	})
	return list, err
}

// LockingTransfer returns the transfer that keeps an instance from starting, or the zero value.
func (tx *Tx) LockingTransfer(in *Instance) (VolumeTransfer, error) {
	for _, v := range in.Spec.Volumes {
		if t, err := tx.TransferOf(VolumeRef{in.Project, v.Name}); err != nil || t.Locks() {
			return t, err
		}
	}
	return VolumeTransfer{}, nil
}

// InstancesAffectedBy returns the instances that mount a volume of the transfer.
func (tx *Tx) InstancesAffectedBy(t *VolumeTransfer) ([]Instance, error) {
	names := make(map[string]bool, len(t.Names))
	for _, name := range t.Names {
		names[name] = true
	}
	all, err := tx.InstancesIn(t.Project)
	return slices.DeleteFunc(all, func(in Instance) bool {
		for _, v := range in.Spec.Volumes {
			if names[v.Name] {
				return false
			}
		}
		return true
	}), err
}

// VolumeTransfersPruned removes transfers that ended before a time.
type VolumeTransfersPruned struct {
	Before time.Time
}

// ExpiredTransfers returns some of the transfers that ended before a time.
func (tx *Tx) ExpiredTransfers(before time.Time) (list []VolumeTransfer, err error) {
	err = each(tx, bucketTransfers, nil, func(_ []byte, t VolumeTransfer) bool {
		if !t.Active() && t.EndedAt.Before(before) {
			list = append(list, t)
		}
		return len(list) < maxPruned
	})
	return list, err
}

func (c *VolumeTransfersPruned) apply(tx *Tx) (any, error) {
	expired, err := tx.ExpiredTransfers(c.Before)
	for _, t := range expired {
		for _, r := range t.Refs() {
			if string(tx.raw(bucketLastTransfers, r.key())) == t.ID {
				err = errors.Join(err, tx.delete(bucketLastTransfers, r.key()))
			}
		}
		err = errors.Join(err, tx.delete(bucketTransfers, []byte(t.ID)))
	}
	return nil, err
}

// dropTransfers forgets the transfers in a backup, without deleting any copy: each may have completed since.
func (tx *Tx) dropTransfers() error {
	return errors.Join(tx.clear(bucketTransfers, nil), tx.clear(bucketActiveTransfers, nil),
		tx.clear(bucketLastTransfers, nil))
}

// MovableVolumes returns up to limit volumes whose current copy is on a node, and whose latest transfer is accepted.
func (tx *Tx) MovableVolumes(node string, limit int, accept func(*VolumeTransfer) bool) (list []VolumeRef, err error) {
	records, err := tx.volumeRecordsOn(node)
	for _, v := range records {
		if len(list) >= limit || !v.exists() || v.Host != node {
			continue
		}
		t, err := tx.TransferOf(v.VolumeRef)
		if err != nil {
			return nil, err
		}
		if accept(&t) {
			list = append(list, v.VolumeRef)
		}
	}
	return list, err
}
