package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
)

var bucketVolumesAwaited = bucket("volumes_awaited") // id of each node that has not reported since a restore → 1

const (
	// MaxHostVolumes limits the records that the reports of one Docker host can create.
	MaxHostVolumes = 20_000
	// maxVolumeChanges limits the volumes in one VolumesReported.
	maxVolumeChanges = 200
	// maxReportedName leaves room for the id of a link's visitor, which is longer than that of a user.
	maxReportedName = spec.MaxVolumeName + 16
)

func (r VolumeRef) valid() bool {
	return len(r.Project) <= spec.UserIDLength && spec.VolumeName.MatchString(r.Project) &&
		len(r.Name) <= maxReportedName && spec.VolumeName.MatchString(r.Name)
}

// VolumeRecordsRestored marks the volume records as outdated, because they come from a backup. No volume is created
// until every Docker host has reported or is removed. A restore applies it offline, at the backup's feature level.
type VolumeRecordsRestored struct{}

func (*VolumeRecordsRestored) apply(tx *Tx) (any, error) {
	agents, err := tx.Agents()
	for _, n := range agents {
		err = errors.Join(err, tx.putRaw(bucketVolumesAwaited, []byte(n.ID), []byte{1}))
	}
	// A volume that was to be deleted at the time of the backup may have been created again since.
	return nil, errors.Join(err, tx.cancelVolumeDeletions(), tx.dropTransfers(), tx.awaitSnapshotAdoption(),
		tx.openReviews())
}

// AwaitsVolumesOf reports whether a Docker host has yet to report its volumes after a restore.
func (tx *Tx) AwaitsVolumesOf(node string) bool {
	return tx.raw(bucketVolumesAwaited, []byte(node)) != nil
}

// HostsAwaitedBy returns the names of the Docker hosts that must report before the container can start, because one of
// its volumes has no confirmed home, or may have a newer copy, on any of them.
func (tx *Tx) HostsAwaitedBy(c *Instance) (names []string, err error) {
	unsure := false
	for _, v := range c.Spec.Volumes {
		h, err := tx.Volume(VolumeRef{c.Project, v.Name})
		if err != nil {
			return nil, err
		}
		unsure = unsure || h.home() == "" || h.Reserved || tx.AwaitsVolumesOf(h.Host) ||
			h.Review != nil && !h.Undecided()
	}
	if !unsure {
		return nil, nil
	}
	for id := range tx.all(bucketVolumesAwaited, nil) {
		n, known, err := tx.Node(string(id))
		if err != nil {
			return nil, err
		}
		if known {
			names = append(names, n.Name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// VolumesReported lists differences between the records and the volumes on a Docker host. Agents are not trusted: a
// report never takes a volume from another host, and never deletes data.
type VolumesReported struct {
	Node             string
	Present, Missing []VolumeRef `cbor:",omitempty"`
	// Recreated are volumes that a start expected on the host and had to create.
	Recreated []VolumeRef `cbor:",omitempty"`
	// Complete marks the last command of an inventory.
	Complete bool `cbor:",omitempty"`
	At       time.Time
}

// VolumeChanges returns the commands that reconcile the records with the complete list of a node's volumes. It returns
// none if they agree.
func (tx *Tx) VolumeChanges(node string, listed []VolumeRef, at time.Time) (changes []*VolumesReported, err error) {
	records, err := tx.volumeRecordsOn(node)
	if err != nil {
		return nil, err
	}
	starting, err := tx.volumesStartingOn(node)
	if err != nil {
		return nil, err
	}
	unrecorded := make(map[VolumeRef]bool, len(listed))
	for _, r := range listed {
		unrecorded[r] = true
	}
	var present, missing []VolumeRef
	volumes := tx.Volumes()
	for _, one := range records {
		visitor, err := volumes.visitorOf(&one)
		switch exists := unrecorded[one.VolumeRef]; {
		case err != nil:
			return nil, err
		case exists && one.Host == node && (one.Reserved || one.Lost || visitor != one.Owner):
			present = append(present, one.VolumeRef)
		case !exists && slices.Contains(one.Stale, node):
			missing = append(missing, one.VolumeRef)
		case !exists && one.home() != "" && !(one.Reserved && starting[one.VolumeRef]):
			v, err := volumes.Describe(one.VolumeRef)
			if err != nil {
				return nil, err
			}
			// The record stays until a deletion ends. Otherwise, a conflict would be adopted and deleted, too.
			if !v.deleting() {
				missing = append(missing, one.VolumeRef)
			}
		}
		delete(unrecorded, one.VolumeRef)
	}
	kept, err := tx.keptOn(node)
	if err != nil {
		return nil, err
	}
	for _, d := range kept {
		switch exists := slices.Contains(listed, d.Volume); {
		case !exists && !slices.Contains(missing, d.Volume):
			missing = append(missing, d.Volume)
		case exists && d.Unconfirmed && !slices.Contains(present, d.Volume):
			present = append(present, d.Volume)
		}
	}
	room := MaxHostVolumes - len(records)
	for _, r := range listed {
		if unrecorded[r] && room > 0 && tx.adoptable(r, node) {
			present, unrecorded[r] = append(present, r), false
			room--
		}
	}
	for part := range slices.Chunk(present, maxVolumeChanges) {
		changes = append(changes, &VolumesReported{Node: node, Present: part, At: at})
	}
	for part := range slices.Chunk(missing, maxVolumeChanges) {
		changes = append(changes, &VolumesReported{Node: node, Missing: part, At: at})
	}
	if tx.AwaitsVolumesOf(node) {
		changes = append(changes, &VolumesReported{Node: node, Complete: true, At: at})
	}
	return changes, nil
}

// volumesStartingOn returns the volumes that pending starts on a node may create at any moment.
func (tx *Tx) volumesStartingOn(node string) (map[VolumeRef]bool, error) {
	starting := make(map[VolumeRef]bool)
	if tx.AwaitsVolumesOf(node) { // starts in a backup ended long ago
		return starting, nil
	}
	pending, err := tx.Pending()
	for _, c := range pending {
		if c.Node == node && c.Status.Starting() {
			for _, v := range c.Spec.Volumes {
				starting[VolumeRef{c.Project, v.Name}] = true
			}
		}
	}
	return starting, err
}

func (c *VolumesReported) apply(tx *Tx) (any, error) {
	if len(c.Present)+len(c.Missing)+len(c.Recreated) > maxVolumeChanges {
		return nil, fault.New(fault.Invalid, "The report lists too many volumes.")
	}
	n, known, err := tx.Node(c.Node)
	if err != nil || !known || n.Role != AgentNode {
		return nil, err
	}
	volumes := tx.Volumes()
	for _, r := range c.Present {
		err = errors.Join(err, tx.confirmKept(c.Node, r), volumes.present(r, c.Node, false, c.At))
	}
	for _, r := range c.Missing {
		err = errors.Join(err, tx.abandonKept(c.Node, r, c.At), volumes.missing(r, c.Node, c.At))
	}
	for _, r := range c.Recreated {
		err = errors.Join(err, volumes.recreated(r, c.Node, c.At))
	}
	for _, r := range slices.Concat(c.Present, c.Missing) {
		err = errors.Join(err, volumes.review(r, c.At))
	}
	if c.Complete {
		err = errors.Join(err, tx.delete(bucketVolumesAwaited, []byte(c.Node)), volumes.reviewAll(c.At))
	}
	return nil, errors.Join(err, tx.settlePendingVolumes())
}

// confirmVolumes records that a successful start has created the reserved volumes. Older agents report nothing else.
func (in *Instance) confirmVolumes(tx *Tx, at time.Time) error {
	volumes := tx.Volumes()
	for _, v := range in.Spec.Volumes {
		r := VolumeRef{in.Project, v.Name}
		h, err := tx.Volume(r)
		if err == nil && h.Reserved && h.Host == in.Node {
			err = volumes.present(r, in.Node, true, at)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adoptable reports whether a volume on a node counts as a copy: it is neither being deleted nor being filled.
func (tx *Tx) adoptable(r VolumeRef, node string) bool {
	if !r.valid() || tx.DeletesVolume(node, r) {
		return false
	}
	t, err := tx.TransferOf(r)
	return err == nil && !t.fills(node)
}

// present records that a node has a volume. started means that this follows from a start, not from an inventory.
func (vs *Volumes) present(r VolumeRef, node string, started bool, at time.Time) error {
	if !vs.tx.adoptable(r, node) {
		return nil
	}
	v, err := vs.Describe(r)
	if err != nil || v.IsCopyOn(node) {
		return err
	}
	h := v.record
	if h.Owner = v.Owner.ID; h.Owner == "" && h.Host == "" {
		if h.Owner, err = vs.adoptedOwner(r); err != nil {
			return err
		}
	}
	if err := vs.tx.reviewLateCopy(&h, node, at); err != nil {
		return err
	}
	if v.Home() != "" && v.Home() != node {
		if h.Copies = append(h.Copies, node); h.Review != nil && !h.Undecided() { // the review announces its outcome
			return h.save(vs.tx)
		}
		return errors.Join(vs.announce(NoticeVolumeCopy, &v, node, at), h.save(vs.tx))
	}
	replaced, err := vs.tx.isReplacement(&h, started)
	switch {
	case err != nil:
		return err
	case replaced:
		_, err = vs.tx.markSubstitute(r)
		err = errors.Join(err, vs.announce(NoticeVolumeReplaced, &v, node, at))
	case h.Lost:
		err = vs.announce(NoticeVolumeFound, &v, node, at)
	}
	if h.home() == "" {
		h.beginEpoch(vs.tx, node)
		h.Provisional = false // no start has created this copy
	}
	if h.Provisional && !vs.tx.SnapshotAdoptionPending() {
		h.Provisional = false
		if !replaced { // a replacement is already marked and announced
			err = errors.Join(err, vs.protectAdopted(r, at))
		}
	}
	if vs.tx.FeatureLevel() >= Level7 { // a lost volume can still list its new home as a conflict
		h.dropCopy(node)
	}
	h.Reserved, h.Lost = false, false
	return errors.Join(err, h.save(vs.tx), vs.tx.endFailover(r, at))
}

// isReplacement reports whether a lost volume that exists again must be taken for an empty one. No start is ordered
// while a lost volume has snapshots, so an inventory has then found the original. If an earlier order creates it, the
// agent reports it as recreated; if Docker does, it lacks the labels for an inventory, and only the start shows it.
func (tx *Tx) isReplacement(h *Volume, started bool) (bool, error) {
	if !h.Lost || !h.Reserved || started || h.Provisional || tx.FeatureLevel() < Level7 {
		return h.Lost && h.Reserved, nil
	}
	r, err := tx.CurrentRepository(h.VolumeRef)
	if err != nil {
		return false, err
	}
	restorable, err := tx.HasSnapshots(&r)
	return !restorable, err
}

// endFailover cancels the automatic restore of a lost volume that exists again.
func (tx *Tx) endFailover(r VolumeRef, at time.Time) error {
	t, err := tx.TransferOf(r)
	if err != nil || tx.FeatureLevel() < Level7 || !t.Active() || t.Cause != ForFailover || t.From != "" {
		return err
	}
	return t.fail(tx, "The volume has been found, so it is not restored.", at)
}

// recreated records that a volume's home has replaced it with an empty one.
func (vs *Volumes) recreated(r VolumeRef, node string, at time.Time) error {
	v, err := vs.Describe(r)
	if err != nil || v.record.Host != node {
		return err
	}
	v.record.beginEpoch(vs.tx, node)
	v.record.Reserved, v.record.Lost = false, false
	return errors.Join(vs.announce(NoticeVolumeReplaced, &v, node, at), v.record.save(vs.tx),
		vs.tx.restoreRecreated(&v.record, at))
}

// missing records that a node does not have a volume. If that was its home, a conflict that is not stale takes over.
func (vs *Volumes) missing(r VolumeRef, node string, at time.Time) error {
	v, err := vs.Describe(r)
	if err != nil || v.Home() == "" && !v.IsCopyOn(node) {
		return err
	}
	h := v.record
	h.Owner = v.Owner.ID
	// The loss is expected only if the project or all of the volume's containers are being deleted.
	wanted := v.ProjectTitle != "" && !v.deleting()
	successor := slices.IndexFunc(h.Copies, func(id string) bool { return !slices.Contains(h.Stale, id) })
	switch {
	case v.Home() != node:
		h.dropCopy(node)
	case !wanted: // the hosts of any copies report them again
		return vs.tx.deleteVolume(r.key())
	case successor >= 0:
		h.beginEpoch(vs.tx, h.Copies[successor])
		h.Reserved, h.Lost, h.Copies = false, false, slices.Delete(h.Copies, successor, successor+1)
		err = vs.announce(NoticeVolumeFound, &v, h.Host, at)
	case h.Reserved && !h.Lost: // it was never created
		return vs.tx.deleteVolume(r.key())
	case h.Reserved:
		h.Reserved = false
	default:
		h.Lost = true
		err = vs.announce(NoticeVolumeLost, &v, node, at)
	}
	return errors.Join(err, h.save(vs.tx))
}
