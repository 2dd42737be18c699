package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// VolumeRecords returns the volumes of a project, or of all projects if it is empty, including lost ones.
func (tx *Tx) VolumeRecords(project string) (list []Volume, err error) {
	if project == "" {
		return tx.volumesWhere(func([]byte) bool { return true })
	}
	prefix := key(project, "")
	for k := range tx.all(bucketVolumes, prefix) {
		v, err := tx.Volume(VolumeRef{project, string(k[len(prefix):])})
		if err != nil {
			return nil, err
		}
		list = append(list, v)
	}
	return list, nil
}

// Valid reports whether a volume can have this project ID and name.
func (r VolumeRef) Valid() bool { return r.valid() }

// Yields reports whether the transfer is automatic and still queued, so that a user's request ends it.
func (t *VolumeTransfer) Yields() bool { return t.Phase == TransferQueued && t.Cause != "" }

// InstancesMounting returns the instances that mount a volume, whether they run or not.
func (tx *Tx) InstancesMounting(r VolumeRef) ([]Instance, error) {
	return tx.InstancesAffectedBy(&VolumeTransfer{Project: r.Project, Names: []string{r.Name}})
}

// VolumeDeleted deletes a volume that no instance uses. Its snapshots stay for the retention period.
type VolumeDeleted struct {
	Volume VolumeRef
	// Erase also deletes the conflicts and ends a transfer. Otherwise, either prevents the deletion.
	Erase bool `cbor:",omitempty"`
	At    time.Time
}

func (c *VolumeDeleted) check(tx *Tx) error {
	v, err := tx.Volume(c.Volume)
	if err != nil {
		return err
	}
	t, err := tx.TransferOf(c.Volume)
	switch {
	case err != nil:
		return err
	case c.Erase:
	case v.Host == "":
		return fault.New(fault.Conflict, "The volume does not exist, or has already been deleted.")
	case t.Active() && !t.Yields():
		return fault.New(fault.Conflict, msg.New("A transfer of the volume %s is in progress. Wait for it, or "+
			"cancel it.", v.Name))
	case len(v.Copies) > 0:
		return fault.New(fault.Conflict, "The volume has a conflicting copy, which no snapshot contains. Download or "+
			"discard that copy first.")
	}
	mounting, err := tx.InstancesMounting(c.Volume)
	for _, in := range mounting {
		if in.Status.Active() || in.Status.Pending() {
			return fault.New(fault.Conflict, msg.New("The app %s is running with this volume. Stop the app or the "+
				"instance, and try again.", in.Spec.Title))
		}
	}
	return err
}

func (c *VolumeDeleted) apply(tx *Tx) (any, error) {
	if !c.Volume.valid() {
		return nil, fault.New(fault.Invalid, "The volume's name is not valid.")
	}
	if err := c.check(tx); err != nil {
		return nil, err
	}
	t, err := tx.TransferOf(c.Volume)
	if err == nil && t.Active() {
		err = t.fail(tx, "A volume was deleted during the transfer.", c.At)
	}
	v, unreadable := tx.Volume(c.Volume)
	if err := errors.Join(err, unreadable); err != nil {
		return nil, err
	}
	hold := !c.Erase && !tx.awaitsPredecessor(&v)
	err = tx.noteUnadoptedDeletion(c.Volume, c.At)
	for _, node := range append(slices.Clone(v.Copies), v.Host) {
		if node != "" {
			err = errors.Join(err, tx.scheduleVolumeDeletion(node, c.Volume))
		}
	}
	if hold {
		err = errors.Join(err, tx.holdVolumeDeletion(&v, c.At))
	}
	mounting, unreadable := tx.InstancesMounting(c.Volume)
	for _, in := range mounting {
		if in.Node != "" { // its stopped Docker container goes with the volume
			in.unplace()
			err = errors.Join(err, in.save(tx))
		}
	}
	tx.touch(TopicTransfers)
	return nil, errors.Join(err, unreadable, tx.delete(bucketLastTransfers, v.key()), tx.deleteVolume(v.key()))
}
