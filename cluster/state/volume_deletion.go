package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var bucketVolumeDeletions = bucket("volume_deletions") // node id, deletion id → VolumeDeletion

// VolumeDeletion is a volume that its Docker host has yet to delete. It outlives the volume's last container, which may
// be on no host, or on one that is down. The host receives it as an order to delete a container with this ID.
type VolumeDeletion struct {
	ID, Node string
	Volume   VolumeRef
	// Evict also removes the stopped Docker containers and the helper containers that mount the volume.
	Evict bool `cbor:",omitempty"`
	// Repository is set while the deletion waits for a final snapshot of the copy with this Epoch.
	Repository string `cbor:",omitempty"`
	Epoch      uint64 `cbor:",omitempty"`
	// Owners are the IDs of the users who are notified of a failure if the project is gone by then.
	Owners []string `cbor:",omitempty"`
	// Unconfirmed means that the volume was still reserved. The host's next inventory shows whether it has any files.
	Unconfirmed bool `cbor:",omitempty"`
}

// scheduleVolumeDeletion deletes a node's copy of a volume, even if stopped Docker containers mount it. It needs
// feature level 6.
func (tx *Tx) scheduleVolumeDeletion(node string, r VolumeRef) error {
	if tx.raw(bucketNodes, []byte(node)) == nil || tx.holdsVolume(node, r) {
		return nil
	}
	tx.touch(TopicPending)
	d := VolumeDeletion{ID: r.deletionID(node), Node: node, Volume: r, Evict: true}
	return tx.put(bucketVolumeDeletions, key(node, d.ID), d)
}

// deletionID includes the node, because the dispatcher tracks the orders of all hosts by their ids.
func (r VolumeRef) deletionID(node string) string { return eventID("volume", node, r.Project, r.Name) }

// VolumeDeletions returns the pending deletions, except for HeldVolumeDeletions.
func (tx *Tx) VolumeDeletions() (list []VolumeDeletion, err error) {
	err = each(tx, bucketVolumeDeletions, nil, func(_ []byte, d VolumeDeletion) bool {
		if d.Repository == "" {
			list = append(list, d)
		}
		return true
	})
	return list, err
}

// VolumeDeletion returns a node's pending deletion by its ID.
func (tx *Tx) VolumeDeletion(node, id string) (VolumeDeletion, bool, error) {
	return get[VolumeDeletion](tx, bucketVolumeDeletions, key(node, id))
}

// DeletesVolume reports whether a node has yet to delete a volume with this name.
func (tx *Tx) DeletesVolume(node string, r VolumeRef) bool {
	return tx.raw(bucketVolumeDeletions, key(node, r.deletionID(node))) != nil
}

// AwaitsDeletion reports whether a node must delete an earlier copy before it can be the transfer's target.
func (t *VolumeTransfer) AwaitsDeletion(tx *Tx, node string) bool {
	return slices.ContainsFunc(t.Refs(), func(r VolumeRef) bool { return tx.DeletesVolume(node, r) })
}

// holdsVolume reports whether a node keeps a deleted volume with this name for its final snapshot. The deletion of a
// successor, which cannot exist there yet, must not bypass that.
func (tx *Tx) holdsVolume(node string, r VolumeRef) bool {
	d, _, _ := get[VolumeDeletion](tx, bucketVolumeDeletions, key(node, r.deletionID(node)))
	return d.Repository != ""
}

// awaitsPredecessor reports whether a reserved volume cannot have been created, because its host has yet to delete an
// earlier one with the same name. Those files must not be taken for its own.
func (tx *Tx) awaitsPredecessor(v *Volume) bool {
	return tx.FeatureLevel() >= Level7 && v.Reserved && tx.DeletesVolume(v.Host, v.VolumeRef)
}

// endVolumeDeletion handles a report that belongs to no container. If the host has kept the volume because it is in
// use, its next inventory brings the record back.
func (c *ContainerReported) endVolumeDeletion(tx *Tx) error {
	at := key(c.Node, c.Container)
	if !c.Done || tx.raw(bucketVolumeDeletions, at) == nil {
		return nil
	}
	tx.touch(TopicPending)
	return tx.delete(bucketVolumeDeletions, at)
}

// cancelVolumeDeletions keeps all volumes that were about to be deleted, including those of containers being deleted.
func (tx *Tx) cancelVolumeDeletions() error {
	var deleting []Container
	err := tx.EachContainer(func(c Container) bool {
		if c.Status.deleting() && len(c.Spec.Volumes) > 0 {
			deleting = append(deleting, c)
		}
		return true
	})
	for _, c := range deleting {
		before := c
		c.Spec.Volumes = nil
		if tx.FeatureLevel() >= ReleaseA3110a68 {
			err = errors.Join(err, c.revise(tx, &before, Revision{Time: c.Status.ActionAt}))
		}
		if c.Primary != nil {
			single{&c}.follow()
		}
		err = errors.Join(err, c.save(tx))
	}
	return errors.Join(err, tx.demoteKept(), tx.clear(bucketVolumeDeletions, nil))
}

// OwnVolumes returns the volumes that an instance's host deletes with it. Only a primary instance has any.
// Volumes that need a final snapshot are deleted separately.
func (tx *Tx) OwnVolumes(in *Instance) (own []spec.VolumeMount, err error) {
	c, ok, err := tx.Container(in.ID)
	if err != nil || !ok || tx.FeatureLevel() >= Level7 && !tx.FinalSnapshotsOff() {
		return nil, err
	}
	fate, err := tx.Volumes().Fate(&c)
	for _, v := range c.Spec.Volumes {
		h, err := tx.Volume(VolumeRef{c.Project, v.Name})
		if err != nil {
			return nil, err
		}
		if slices.Contains(fate.Deleted, v.Name) && !slices.Contains(h.Copies, in.Node) && h.Repository == "" &&
			!tx.holdsVolume(in.Node, h.VolumeRef) {
			own = append(own, v)
		}
	}
	return own, err
}

// forgetVolumes drops the records of the volumes that are deleted with the container, and schedules their deletion.
func (c *Container) forgetVolumes(tx *Tx) error {
	if tx.FeatureLevel() < Level5 {
		return c.forgetVolumesAtLevel4(tx)
	}
	volumes := tx.Volumes()
	fate, err := volumes.Fate(c)
	for _, name := range fate.Deleted {
		v, err := volumes.Describe(VolumeRef{c.Project, name})
		if err != nil {
			return err
		}
		if len(v.Containers) > 1 {
			continue // the deletion of the others may still fail
		}
		if v.Home() != "" && !tx.holdsVolume(v.Home(), v.VolumeRef) && !tx.awaitsPredecessor(&v.record) {
			d := VolumeDeletion{ID: v.deletionID(v.Home()), Node: v.Home(), Volume: v.VolumeRef}
			err = errors.Join(tx.put(bucketVolumeDeletions, key(d.Node, d.ID), d),
				tx.holdVolumeDeletion(&v.record, c.Status.ActionAt))
		}
		err = errors.Join(err, tx.noteUnadoptedDeletion(v.VolumeRef, c.Status.ActionAt))
		if err := errors.Join(err, tx.deleteVolume(v.key())); err != nil {
			return err
		}
	}
	return err
}

// forgetVolumesOf drops the volume records of a deleted project, except those of volumes that remain on a host.
func (tx *Tx) forgetVolumesOf(project string) error {
	var keys [][]byte
	err := each(tx, bucketVolumes, key(project, ""), func(k []byte, h Volume) bool {
		if tx.FeatureLevel() < Level5 || h.home() == "" {
			keys = append(keys, slices.Clone(k))
		}
		return true
	})
	for _, k := range keys {
		err = errors.Join(err, tx.deleteVolume(k))
	}
	return err
}

// VolumeGivenUp records that an administrator is about to remove a volume from a node. It is refused unless the volume
// is removable.
type VolumeGivenUp struct {
	Project, Name string
	Node          string
	// At is the time of the owner's notification; zero below feature level 5.
	At time.Time `cbor:",omitzero"`
}

func (c *VolumeGivenUp) needs() FeatureLevel {
	if !c.At.IsZero() {
		return Level5
	}
	return 0
}

func (c *VolumeGivenUp) apply(tx *Tx) (any, error) {
	if tx.FeatureLevel() < Level5 {
		return nil, c.applyAtLevel4(tx)
	}
	volumes := tx.Volumes()
	v, err := volumes.Describe(VolumeRef{c.Project, c.Name})
	if err != nil {
		return nil, err
	}
	removable, err := volumes.Removable(&v, c.Node)
	if err != nil {
		return nil, err
	}
	if !removable && volumes.KeptOn(&v, c.Node) {
		return nil, fault.New(fault.Conflict, "The volume was deleted, and is kept until it has its final snapshot.")
	}
	if !removable {
		return nil, errVolumeInUse(&v.Containers[0])
	}
	if !v.Personal() && v.Home() == c.Node { // unused, so its name becomes free
		return nil, errors.Join(tx.noteUnadoptedDeletion(v.VolumeRef, c.At), tx.deleteVolume(v.key()))
	}
	if v.Home() == c.Node && len(v.record.Copies) == 0 && v.record.Repository != "" {
		v.record.Repository = "" // the record stays as that of a lost volume, whose snapshots would never expire
		tx.touch(TopicSnapshots)
		err = v.record.save(tx)
	}
	return nil, errors.Join(err, volumes.missing(v.VolumeRef, c.Node, c.At))
}

func errVolumeInUse(by *Container) error {
	return fault.New(fault.Conflict, msg.New("The volume is used by the app %s.", by.Spec.Title))
}
