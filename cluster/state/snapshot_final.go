package state

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var metaFinalSnapshotsOff = []byte("final_snapshots_off") // exists while deleted volumes get no final snapshot

var bucketHostsWithoutSnapshots = bucket("hosts_without_snapshots") // node id → 1

// The kinds of notifications about deleted volumes.
const (
	NoticeVolumeKept    NoticeKind = "volume_kept"    // its final snapshot has failed for the first time
	NoticeVolumeUnsaved NoticeKind = "volume_unsaved" // its files were lost before its final snapshot
)

// FinalSnapshotsOff reports whether the site deletes volumes without a final snapshot; see FinalSnapshotsSet.
func (tx *Tx) FinalSnapshotsOff() bool { return tx.raw(store.Meta, metaFinalSnapshotsOff) != nil }

// FinalSnapshotsSet records whether the site is configured to keep no snapshots of deleted volumes. It is in the state
// so that the warning before a deletion and the deletion itself agree, on every manager.
type FinalSnapshotsSet struct {
	Off bool `cbor:",omitempty"`
}

func (c *FinalSnapshotsSet) apply(tx *Tx) (any, error) {
	tx.touch(TopicSnapshots)
	if c.Off {
		return nil, tx.putRaw(store.Meta, metaFinalSnapshotsOff, []byte{1})
	}
	return nil, tx.delete(store.Meta, metaFinalSnapshotsOff)
}

// HostSnapshotsOff reports whether a Docker host was last known to be unable to take snapshots.
func (tx *Tx) HostSnapshotsOff(node string) bool {
	return tx.raw(bucketHostsWithoutSnapshots, []byte(node)) != nil
}

// HostSnapshotsSet is FinalSnapshotsSet for a Docker host that lacks restic, or whose agent is too old. It affects only
// later deletions, and only volumes without snapshots.
type HostSnapshotsSet struct {
	Node string
	Off  bool `cbor:",omitempty"`
}

func (c *HostSnapshotsSet) apply(tx *Tx) (any, error) {
	if tx.raw(bucketNodes, []byte(c.Node)) == nil {
		return nil, nil
	}
	tx.touch(TopicSnapshots)
	if c.Off {
		return nil, tx.putRaw(bucketHostsWithoutSnapshots, []byte(c.Node), []byte{1})
	}
	return nil, tx.delete(bucketHostsWithoutSnapshots, []byte(c.Node))
}

// GetsFinalSnapshot reports whether deleting the volume now would keep its files until they have a snapshot.
func (tx *Tx) GetsFinalSnapshot(v *Volume) (bool, error) {
	switch {
	case v.home() == "" || v.Partial:
		return false, nil
	case tx.FeatureLevel() < Level7:
		return v.exists() && v.Repository != "", nil
	case tx.HostSnapshotsOff(v.Host):
		r, err := tx.CurrentRepository(v.VolumeRef)
		if err != nil {
			return false, err
		}
		// An owner who has snapshots relies on them, so those files wait until the host is repaired.
		if relied, err := tx.HasSnapshots(&r); err != nil || !relied {
			return false, err
		}
	}
	t, err := tx.TransferOf(v.VolumeRef)
	return !tx.FinalSnapshotsOff() && v.valid() && t.Phase != TransferReplacing, err
}

// HeldVolumeDeletions returns the deletions that wait for a final snapshot.
func (tx *Tx) HeldVolumeDeletions() ([]VolumeDeletion, error) { return tx.heldDeletions(nil) }

func (tx *Tx) heldDeletions(prefix []byte) (list []VolumeDeletion, err error) {
	err = each(tx, bucketVolumeDeletions, prefix, func(_ []byte, d VolumeDeletion) bool {
		if d.Repository != "" {
			list = append(list, d)
		}
		return true
	})
	return list, err
}

// HeldRepositories returns the set of the repositories that wait for a final snapshot.
func (tx *Tx) HeldRepositories() (map[string]bool, error) {
	list, err := tx.HeldVolumeDeletions()
	held := make(map[string]bool, len(list))
	for _, d := range list {
		held[d.Repository] = true
	}
	return held, err
}

// FinalSnapshotFailure returns why a node still keeps a deleted volume with this name, or the zero value.
func (tx *Tx) FinalSnapshotFailure(node string, r VolumeRef) (SnapshotFailure, error) {
	d, _, err := get[VolumeDeletion](tx, bucketVolumeDeletions, key(node, r.deletionID(node)))
	if err != nil || d.Repository == "" {
		return SnapshotFailure{}, err
	}
	repository, _, err := tx.SnapshotRepository(r, d.Repository)
	return repository.Failure, err
}

// holdVolumeDeletion makes the pending deletion of a volume's current copy wait for a final snapshot. The volume must
// still have its record.
func (tx *Tx) holdVolumeDeletion(v *Volume, now time.Time) error {
	if tx.FeatureLevel() < Level7 {
		return tx.holdVolumeDeletionAtLevel6(v)
	}
	at := key(v.Host, v.deletionID(v.Host))
	d, pending, err := get[VolumeDeletion](tx, bucketVolumeDeletions, at)
	if err != nil || !pending || d.Repository != "" {
		return err
	}
	if final, err := tx.GetsFinalSnapshot(v); err != nil || !final {
		return err
	}
	r, err := tx.ensureRepository(v, now)
	if err != nil {
		return err
	}
	// Files can change without an instance, so even an idle volume is read again.
	r.Changed, r.Failure = true, SnapshotFailure{}
	r.Substitute = r.Substitute || v.disputed() && r.RecoveryPoint.ID != "" // the files may be superseded
	d.Repository, d.Epoch, d.Unconfirmed = r.ID, v.Epoch, v.Reserved
	roles, err := tx.RolesOf(v.Project)
	for _, one := range roles {
		if one.Role == Owner || one.Role == Delegate {
			d.Owners = append(d.Owners, one.User)
		}
	}
	tx.touchVolume(v.VolumeRef)
	tx.touch(TopicPending)
	return errors.Join(err, r.describeOwner(tx), r.save(tx), tx.put(bucketVolumeDeletions, at, d))
}

// applyToDeleted records the failure of a final snapshot.
func (c *SnapshotFailed) applyToDeleted(tx *Tx) error {
	if tx.FeatureLevel() < Level7 {
		return nil
	}
	held, err := tx.HeldVolumeDeletions()
	i := slices.IndexFunc(held, func(d VolumeDeletion) bool { return d.Repository == c.Repository })
	if err != nil || i < 0 {
		return err
	}
	r, known, err := tx.SnapshotRepository(c.Volume, c.Repository)
	if err != nil || !known || r.Erased {
		return err
	}
	if reason := c.count(&r); r.Failure.Count == 1 {
		host, _, unreadable := tx.Node(held[i].Node)
		text := msg.New("The final snapshot of the deleted volume %s has failed, so its files are kept on the Docker "+
			"host %s. %s", r.Label(), host.Name, reason)
		err = errors.Join(unreadable, tx.notifyOfDeleted(NoticeVolumeKept, &held[i], &r, text, c.At))
	}
	tx.touchVolume(r.Volume)
	tx.touch(TopicPending)
	return errors.Join(err, r.save(tx))
}

// Label names the repository's volume for people.
func (r *SnapshotRepository) Label() string {
	return cmp.Or(r.ProjectTitle, r.Volume.Project) + " / " + r.Volume.Name
}

// notifyOfDeleted notifies the owner of a deleted volume, whose project may be gone, too.
func (tx *Tx) notifyOfDeleted(kind NoticeKind, d *VolumeDeletion, r *SnapshotRepository, text msg.Text,
	at time.Time) error {
	n := Notice{At: at, Kind: kind, About: r.ProjectTitle, Reason: text.String(), ReasonMsg: text, Volume: r.Volume}
	switch {
	case r.Owner != "" && tx.raw(bucketUsers, []byte(r.Owner)) != nil:
		return tx.notify(n, []string{r.Owner})
	case tx.raw(bucketProjects, []byte(r.Volume.Project)) != nil:
		n.Project = r.Volume.Project
		return tx.notifyProject(n)
	}
	n.Volume = VolumeRef{} // only administrators can open its page
	return tx.notify(n, d.Owners)
}

// confirmKept records that a node has the files of a volume that was deleted while it was reserved.
func (tx *Tx) confirmKept(node string, v VolumeRef) error {
	at := key(node, v.deletionID(node))
	d, _, err := get[VolumeDeletion](tx, bucketVolumeDeletions, at)
	if err != nil || !d.Unconfirmed {
		return err
	}
	d.Unconfirmed = false
	tx.touch(TopicSnapshots)
	return tx.put(bucketVolumeDeletions, at, d)
}

// demoteKept makes kept files stale copies of the later volumes with their names, so that they never replace those.
func (tx *Tx) demoteKept() error {
	if tx.FeatureLevel() < Level7 {
		return nil
	}
	held, err := tx.HeldVolumeDeletions()
	for _, d := range held {
		v, unreadable := tx.Volume(d.Volume)
		if err = errors.Join(err, unreadable); v.Host != "" && v.Host != d.Node {
			v.dropCopy(d.Node)
			v.Copies, v.Stale = append(v.Copies, d.Node), append(v.Stale, d.Node)
			err = errors.Join(err, v.save(tx))
		}
	}
	return err
}

// abandonKept ends the held deletion of a volume that its node no longer offers. It orders no deletion, so files that
// turn up again are adopted.
func (tx *Tx) abandonKept(node string, v VolumeRef, now time.Time) error {
	at := key(node, v.deletionID(node))
	d, _, err := get[VolumeDeletion](tx, bucketVolumeDeletions, at)
	if err != nil || d.Repository == "" || tx.FeatureLevel() < Level7 {
		return err
	}
	r, known, err := tx.SnapshotRepository(v, d.Repository)
	if err == nil && known && !r.Erased && !d.Unconfirmed {
		host, _, unreadable := tx.Node(node)
		text := msg.New("The deleted volume %s on the Docker host %s was lost before it got its final snapshot.",
			r.Label(), host.Name)
		err = errors.Join(unreadable, tx.notifyOfDeleted(NoticeVolumeUnsaved, &d, &r, text, now))
	}
	tx.touch(TopicPending)
	tx.touch(TopicSnapshots)
	tx.touchVolume(v)
	return errors.Join(err, tx.delete(bucketVolumeDeletions, at))
}

// keptOn returns the deleted volumes whose files a node keeps. It ignores those of levels that do not retry.
func (tx *Tx) keptOn(node string) ([]VolumeDeletion, error) {
	if tx.FeatureLevel() < Level7 {
		return nil, nil
	}
	return tx.heldDeletions(key(node, ""))
}

// VolumeDeletionReleased lets a host delete a volume, after its final snapshot or on a user's request.
type VolumeDeletionReleased struct {
	Node, ID, Repository string
}

func (c *VolumeDeletionReleased) apply(tx *Tx) (any, error) {
	d, pending, err := get[VolumeDeletion](tx, bucketVolumeDeletions, key(c.Node, c.ID))
	if err != nil || !pending || d.Repository != c.Repository {
		return nil, err
	}
	tx.touch(TopicPending)
	tx.touch(TopicSnapshots)
	tx.touchVolume(d.Volume)
	d.Repository, d.Epoch, d.Owners, d.Unconfirmed = "", 0, nil, false
	return nil, tx.put(bucketVolumeDeletions, key(c.Node, c.ID), d)
}
