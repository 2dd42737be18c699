package state

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var bucketVolumes = bucket("volumes") // project id, volume name → Volume

// VolumeRef identifies a volume. In Name, UserPlaceholder is already replaced.
type VolumeRef struct {
	Project, Name string
}

func (r VolumeRef) key() []byte { return key(r.Project, r.Name) }

// Volume is persistent storage on one Docker host. The instances that mount it can run only there.
type Volume struct {
	VolumeRef `cbor:"-"`
	// Host is the ID of the node with the current copy, or of the last one if the volume is lost.
	Host string `cbor:"Node"`
	// Owner is the visitor's ID for a personal volume, and empty for a project's; see Volumes.visitorOf.
	Owner string `cbor:"Visitor,omitempty"`
	// Epoch starts at 1, and increases whenever another copy or an empty replacement becomes the current one. It is 0
	// below feature level 6.
	Epoch uint64 `cbor:",omitempty"`
	// Reserved means that a start is about to create the volume on Host.
	Reserved bool `cbor:",omitempty"`
	// Lost means that the data is gone, so the next volume with this name is a replacement.
	Lost bool `cbor:",omitempty"`
	// Partial means that a restore or an import has failed while overwriting the current copy. That copy is not mounted
	// and gets no snapshots.
	Partial bool `cbor:",omitempty"`
	// Copies are the other nodes that have a volume with this name. Copies are never mounted.
	Copies []string `cbor:",omitempty"`
	// Stale are those of the Copies that belong to an earlier epoch. They do not replace a lost volume either.
	Stale []string `cbor:",omitempty"`
	// Repository is the ID of the volume's SnapshotRepository, if it has one. Dropping it, or the whole record, starts
	// the retention period of a deleted volume.
	Repository string `cbor:",omitempty"`
	// AwaitsSnapshot means that the files come from an import or from another repository, so their first snapshot does
	// not wait for the schedule.
	AwaitsSnapshot bool `cbor:",omitempty"`
	// Provisional means that a start has reserved the volume before the store was searched for its snapshots.
	Provisional bool `cbor:",omitempty"`
	// FormerHosts are the removed hosts that had a copy, if a review has found the volume lost. They may join again.
	FormerHosts []string `cbor:",omitempty"`
	// Review is set from the restore of a backup until it is clear which copy is the newest.
	Review *VolumeReview `cbor:",omitempty"`
}

// exists reports whether the volume has a current copy.
func (h *Volume) exists() bool { return h.Host != "" && !h.Lost && !h.Reserved }

// CheckComplete returns a *fault.Error if the current copy is Partial.
func (h *Volume) CheckComplete() error {
	if !h.Partial || !h.exists() {
		return nil
	}
	return fault.New(fault.Conflict, msg.New("The volume %s may be partly overwritten, because a restore or an import "+
		"has failed. Restore, import or delete it.", h.Name))
}

// dropCopy forgets the conflict on a node.
func (h *Volume) dropCopy(node string) {
	on := func(id string) bool { return id == node }
	h.Copies, h.Stale = slices.DeleteFunc(h.Copies, on), slices.DeleteFunc(h.Stale, on)
}

// beginEpoch makes the data on a host the current copy.
func (h *Volume) beginEpoch(tx *Tx, host string) {
	h.Host, h.Partial, h.FormerHosts = host, false, nil
	if tx.FeatureLevel() >= ReleaseA3110a68 {
		h.Epoch++
	}
}

func (h *Volume) save(tx *Tx) error {
	return errors.Join(tx.put(bucketVolumes, h.key(), h), tx.indexVolume(h.key(), true))
}

// home returns the node to which the volume binds its containers, if any.
func (h *Volume) home() string {
	if h.Lost && !h.Reserved {
		return ""
	}
	return h.Host
}

// Volume returns a volume; its Host is empty if it is unknown. Volumes of removed nodes count as lost.
func (tx *Tx) Volume(r VolumeRef) (Volume, error) {
	h, ok, err := get[Volume](tx, bucketVolumes, r.key())
	if h.VolumeRef = r; ok && tx.raw(bucketNodes, []byte(h.Host)) == nil {
		h.Lost, h.Reserved = true, false
	}
	return h, err
}

// volumeRecordsOn returns the records that refer to a node, including copies and lost volumes.
func (tx *Tx) volumeRecordsOn(node string) ([]Volume, error) {
	id := []byte(node) // the filter avoids decoding the records of all other hosts for each inventory
	list, err := tx.volumesWhere(func(raw []byte) bool { return bytes.Contains(raw, id) })
	return slices.DeleteFunc(list, func(v Volume) bool { return v.Host != node && !slices.Contains(v.Copies, node) }), err
}

func (tx *Tx) volumesWhere(match func(raw []byte) bool) (list []Volume, err error) {
	for k, raw := range tx.all(bucketVolumes, nil) {
		if !match(raw) {
			continue
		}
		var v Volume
		if err := store.Unmarshal(raw, &v); err != nil {
			return nil, err
		}
		v.Project, v.Name, _ = strings.Cut(string(k), "\x00")
		list = append(list, v)
	}
	return list, nil
}

// HomesOf returns the nodes that the container's volumes are on. It can run only if that is one node, or none.
func (tx *Tx) HomesOf(c *Instance) (nodes []string, err error) {
	for _, v := range c.Spec.Volumes {
		h, err := tx.Volume(VolumeRef{c.Project, v.Name})
		if err != nil {
			return nil, err
		}
		if home := h.home(); home != "" && !slices.Contains(nodes, home) {
			nodes = append(nodes, home)
		}
	}
	return nodes, nil
}

// VolumeExists reports whether the volume is known to have been created on its home.
func (tx *Tx) VolumeExists(r VolumeRef) (bool, error) {
	h, err := tx.Volume(r)
	// Only from level 5 are the records reconciled with the Docker hosts.
	return tx.FeatureLevel() >= Level5 && h.home() != "" && !h.Reserved, err
}

// volumesAllow reports whether the container's volumes permit placing it on a node.
func (tx *Tx) volumesAllow(c *Instance, node string) (bool, error) {
	// Volume records are reliable only from level 5.
	if tx.FeatureLevel() < Level5 {
		return true, nil
	}
	homes, err := tx.HomesOf(c)
	if err != nil || slices.ContainsFunc(homes, func(home string) bool { return home != node }) {
		return false, err
	}
	stale, err := tx.StaleHostsOf(c)
	if err != nil || slices.Contains(stale, node) {
		return false, err
	}
	if t, err := tx.LockingTransfer(c); err != nil || t.Locks() {
		return false, err
	}
	if disputed, err := tx.DisputeOf(c); err != nil || disputed != "" {
		return false, err
	}
	awaited, err := tx.HostsAwaitedBy(c)
	return len(awaited) == 0, err
}

// DisputeOf returns why an instance must wait until one of a volume's copies is chosen, if it must.
func (tx *Tx) DisputeOf(c *Instance) (msg.Text, error) {
	for _, v := range c.Spec.Volumes {
		h, err := tx.Volume(VolumeRef{c.Project, v.Name})
		if err != nil || h.disputed() {
			return h.ReviewText(), err
		}
	}
	return "", nil
}

// StaleHostsOf returns the nodes on which an instance would mount a copy of an earlier epoch.
func (tx *Tx) StaleHostsOf(c *Instance) (nodes []string, err error) {
	for _, v := range c.Spec.Volumes {
		h, err := tx.Volume(VolumeRef{c.Project, v.Name})
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, h.Stale...)
	}
	return nodes, nil
}

// settleVolumes makes the container's node the home of those of its volumes that have none.
func (in *Instance) settleVolumes(tx *Tx) error {
	if in.Node == "" || len(in.Spec.Volumes) == 0 {
		return nil
	}
	// From level 5, Docker hosts report their volumes.
	reported := tx.FeatureLevel() >= Level5
	if reported && (!in.Status.Starting() || tx.raw(bucketNodes, []byte(in.Node)) == nil) {
		return nil
	}
	if allowed, err := tx.volumesAllow(in, in.Node); err != nil || !allowed {
		return err
	}
	for _, v := range in.Spec.Volumes {
		r := VolumeRef{in.Project, v.Name}
		h, err := tx.Volume(r)
		switch {
		case err != nil:
			return err
		case h.home() != "":
			continue
		case !reported:
			h = Volume{VolumeRef: r}
		case h.Host == "" && namesVisitor(v.Name, in.Visitor):
			h.Owner = in.Visitor
		}
		h.beginEpoch(tx, in.Node)
		h.Reserved, h.Provisional = reported, tx.FeatureLevel() >= Level7 && tx.SnapshotAdoptionPending()
		if err := h.save(tx); err != nil {
			return err
		}
	}
	return nil
}

// settlePendingVolumes repeats settleVolumes for the pending starts, after records have changed.
func (tx *Tx) settlePendingVolumes() error {
	tx.touch(TopicPending)
	pending, err := tx.Pending()
	for i := range pending {
		err = errors.Join(err, pending[i].settleVolumes(tx))
	}
	return err
}

// maxVolumesNamed limits the list of volumes in an error.
const maxVolumesNamed = 20

// CheckNoVolumes refuses the removal of a Docker host that has volumes, or may have some.
func (tx *Tx) CheckNoVolumes(n *Node) error {
	list, err := tx.Volumes().On(n.ID)
	kept, unreadable := tx.keptOn(n.ID)
	switch err = errors.Join(err, unreadable); {
	case err != nil:
		return err
	case len(list) == 0 && len(kept) > 0:
		return fault.New(fault.Conflict, msg.New("The node %s keeps the files of deleted volumes that have no final "+
			"snapshot yet, such as %s. Wait for the snapshots, or use --force to abandon the files. For details, run: "+
			"kiosc volume ls --deleted", n.Name, kept[0].Volume.Name))
	case len(list) == 0 && tx.AwaitsVolumesOf(n.ID):
		return fault.New(fault.Conflict, msg.New("The node %s has not reported its volumes since the restore. Start "+
			"its agent, or use --force to abandon any volumes that it has.", n.Name))
	case len(list) == 0:
		return nil
	}
	var names []string
	for _, v := range list[:min(len(list), maxVolumesNamed)] {
		names = append(names, v.label())
	}
	if len(list) > len(names) {
		names = append(names, "… (+"+strconv.Itoa(len(list)-len(names))+")")
	}
	return fault.New(fault.Conflict, msg.New("Removing the node %s would abandon these volumes: %s. Their apps would "+
		"start on other hosts with the latest snapshots, or with empty volumes. Drain the node to move the volumes, "+
		"or use --force. For details, run: kiosc node inspect %s", n.Name, strings.Join(names, ", "), n.Name))
}

// abandonVolumes gives up the volumes of a Docker host that is being removed.
func (c *NodeRemoved) abandonVolumes(tx *Tx, n *Node) error {
	if tx.FeatureLevel() < Level5 {
		return nil
	}
	if !c.Force {
		if err := tx.CheckNoVolumes(n); err != nil {
			return err
		}
	}
	records, err := tx.volumeRecordsOn(n.ID)
	volumes := tx.Volumes()
	for _, one := range records {
		err = errors.Join(err, volumes.missing(one.VolumeRef, n.ID, c.At))
	}
	kept, unreadable := tx.keptOn(n.ID)
	for _, d := range kept {
		err = errors.Join(err, tx.abandonKept(n.ID, d.Volume, c.At))
	}
	if err = errors.Join(err, unreadable); tx.HostSnapshotsOff(n.ID) {
		err = errors.Join(err, tx.delete(bucketHostsWithoutSnapshots, []byte(n.ID)))
	}
	return errors.Join(err, tx.delete(bucketVolumesAwaited, []byte(n.ID)),
		tx.clear(bucketVolumeDeletions, key(n.ID, "")))
}
