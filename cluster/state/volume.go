package state

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/store"
)

var bucketVolumes = bucket("volumes") // project id, volume name → volumeHome

// VolumeReports is the feature level at which the volume records are reconciled with the Docker hosts.
const VolumeReports FeatureLevel = 5

// VolumeRef identifies a volume. In Name, UserPlaceholder is already replaced.
type VolumeRef struct {
	Project, Name string
}

func (r VolumeRef) key() []byte { return key(r.Project, r.Name) }

// volumeHome records where a volume is. Docker keeps a volume on one host, so its containers can run only there.
type volumeHome struct {
	// Node is the home, or the last home of a lost volume.
	Node string
	// Visitor is the id of a personal volume's owner. Older records lack it; see Volumes.visitorOf.
	Visitor string `cbor:",omitempty"`
	// Reserved means that a start is about to create the volume on Node.
	Reserved bool `cbor:",omitempty"`
	// Lost means that the data is gone, so the next volume with this name is a replacement.
	Lost bool `cbor:",omitempty"`
	// Copies are the other nodes that have a volume with this name. Copies are never mounted.
	Copies []string `cbor:",omitempty"`
}

// home returns the node to which the volume binds its containers, if any.
func (h *volumeHome) home() string {
	if h.Lost && !h.Reserved {
		return ""
	}
	return h.Node
}

// volume returns a volume's record, or the zero value. Volumes of removed nodes count as lost.
func (tx *Tx) volume(r VolumeRef) (volumeHome, error) {
	h, ok, err := get[volumeHome](tx, bucketVolumes, r.key())
	if ok && tx.raw(bucketNodes, []byte(h.Node)) == nil {
		h.Lost, h.Reserved = true, false
	}
	return h, err
}

// volumeRecord is a record with its key.
type volumeRecord struct {
	VolumeRef
	volumeHome
}

// volumeRecordsOn returns the records that refer to a node, including copies and lost volumes.
func (tx *Tx) volumeRecordsOn(node string) (list []volumeRecord, err error) {
	id := []byte(node)
	for k, raw := range tx.all(bucketVolumes, nil) {
		if !bytes.Contains(raw, id) { // avoids decoding the records of all other hosts for each inventory
			continue
		}
		var one volumeRecord
		if err := store.Unmarshal(raw, &one.volumeHome); err != nil {
			return nil, err
		}
		if one.Node == node || slices.Contains(one.Copies, node) {
			one.Project, one.Name, _ = strings.Cut(string(k), "\x00")
			list = append(list, one)
		}
	}
	return list, nil
}

// HomesOf returns the nodes that the container's volumes are on. It can run only if that is one node, or none.
func (tx *Tx) HomesOf(c *Container) (nodes []string, err error) {
	for _, v := range c.Volumes {
		h, err := tx.volume(VolumeRef{c.Project, v.Name})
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
	h, err := tx.volume(r)
	return tx.FeatureLevel() >= VolumeReports && h.home() != "" && !h.Reserved, err
}

// volumesAllow reports whether the container's volumes permit placing it on a node.
func (tx *Tx) volumesAllow(c *Container, node string) (bool, error) {
	if tx.FeatureLevel() < VolumeReports {
		return true, nil
	}
	homes, err := tx.HomesOf(c)
	if err != nil || slices.ContainsFunc(homes, func(home string) bool { return home != node }) {
		return false, err
	}
	awaited, err := tx.HostsAwaitedBy(c)
	return len(awaited) == 0, err
}

// Starting reports whether the pending action creates a Docker container, and with it any missing volume.
func (c *Container) Starting() bool { return c.Pending() && (c.Action == Start || c.Action == Restart) }

// settleVolumes makes the container's node the home of those of its volumes that have none.
func (c *Container) settleVolumes(tx *Tx) error {
	if c.Node == "" || len(c.Volumes) == 0 {
		return nil
	}
	reported := tx.FeatureLevel() >= VolumeReports
	if reported && (!c.Starting() || tx.raw(bucketNodes, []byte(c.Node)) == nil) {
		return nil
	}
	if allowed, err := tx.volumesAllow(c, c.Node); err != nil || !allowed {
		return err
	}
	for _, v := range c.Volumes {
		r := VolumeRef{c.Project, v.Name}
		h, err := tx.volume(r)
		switch {
		case err != nil:
			return err
		case h.home() != "":
			continue
		case !reported:
			h = volumeHome{}
		case h.Node == "" && c.namesOwnVisitor(v.Name):
			h.Visitor = c.Visitor
		}
		h.Node, h.Reserved = c.Node, reported
		if err := tx.put(bucketVolumes, r.key(), h); err != nil {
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
	switch {
	case err != nil:
		return err
	case len(list) == 0 && tx.AwaitsVolumesOf(n.ID):
		return fault.New(fault.Conflict, "The node "+n.Name+" has not reported its volumes since the restore. Start "+
			"its agent, or use --force to abandon any volumes that it has.")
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
	return fault.New(fault.Conflict, "Removing the node "+n.Name+" would abandon these volumes: "+
		strings.Join(names, ", ")+". Their apps would start with empty volumes on other hosts. Drain the node "+
		"and save the data, then use --force. For details, run: kiosc node inspect "+n.Name)
}

// abandonVolumes gives up the volumes of a Docker host that is being removed.
func (c *NodeRemoved) abandonVolumes(tx *Tx, n *Node) error {
	if tx.FeatureLevel() < VolumeReports {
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
	return errors.Join(err, tx.delete(bucketVolumesAwaited, []byte(n.ID)),
		tx.clear(bucketVolumeDeletions, key(n.ID, "")))
}
