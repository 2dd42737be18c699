package state

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

// bucketVolumesDeletedEarly has the deletions that preceded the end of the adoption: project id, volume name → time.
var bucketVolumesDeletedEarly = bucket("volumes_deleted_early")

// noteUnadoptedDeletion remembers a deletion while the volume's repository may be unknown. The other repositories
// cannot stand in for this: the volume may have none, and their DeletedAt can be that of a deletion long before the
// backup.
func (tx *Tx) noteUnadoptedDeletion(r VolumeRef, at time.Time) error {
	if tx.FeatureLevel() < Level7 || !tx.SnapshotAdoptionPending() {
		return nil
	}
	return tx.put(bucketVolumesDeletedEarly, r.key(), at)
}

// awaitSnapshotAdoption has the leader compare the records with the store, after a restore or a reset of the store.
func (tx *Tx) awaitSnapshotAdoption() error {
	if tx.FeatureLevel() < ReleaseA3110a68 {
		return nil
	}
	tx.touch(TopicSnapshots)
	return tx.putRaw(store.Meta, metaSnapshotAdoption, []byte{1})
}

// AwaitsLevel7 reports whether the only manager has yet to raise the feature level, as after the restore of an older
// backup. That takes a moment. Adoption waits for it, because only Level7 keeps unknown users' volumes private.
func (tx *Tx) AwaitsLevel7() bool {
	if tx.FeatureLevel() >= Level7 {
		return false
	}
	managers, err := tx.Managers()
	return err == nil && len(managers) == 1
}

// SnapshotAdoptionEnded records that the content store has been searched after a restore.
type SnapshotAdoptionEnded struct {
	// At dates the outcomes of the reviews; zero below Level7.
	At time.Time `cbor:",omitzero"`
	// Unreadable are the repositories that could not be searched completely. It needs Level7.
	Unreadable []RepositoryRef `cbor:",omitempty"`
}

// RepositoryRef identifies a snapshot repository.
type RepositoryRef struct {
	Volume VolumeRef
	ID     string
}

func (c *SnapshotAdoptionEnded) needs() FeatureLevel {
	if !c.At.IsZero() || len(c.Unreadable) > 0 {
		return Level7
	}
	return 0
}

func (c *SnapshotAdoptionEnded) apply(tx *Tx) (any, error) {
	tx.touch(TopicSnapshots)
	tx.touch(TopicPending)
	var err error
	for _, r := range c.Unreadable {
		err = errors.Join(err, tx.noteUnreadable(r))
	}
	err = errors.Join(err, tx.clear(bucketVolumesDeletedEarly, nil), tx.delete(store.Meta, metaSnapshotAdoption))
	if tx.FeatureLevel() < Level7 {
		return nil, err
	}
	return nil, errors.Join(err, tx.Volumes().settleProvisional(c.At), tx.Volumes().reviewAll(c.At),
		tx.settlePendingVolumes())
}

// unknownHost stands for the host of a volume of which only an unreadable repository is known.
const unknownHost = "unknown"

// noteUnreadable has a user decide about the volume of a repository, unless one has done so since the restore.
func (tx *Tx) noteUnreadable(ref RepositoryRef) error {
	r, _, err := tx.SnapshotRepository(ref.Volume, ref.ID)
	if err != nil || !ref.Volume.valid() || r.Erased || !r.DeletedAt.IsZero() ||
		tx.raw(bucketVolumesDeletedEarly, ref.Volume.key()) != nil {
		return err
	}
	h, err := tx.Volume(ref.Volume)
	if err == nil && h.Host == "" { // a start must not create it empty
		h.Host, h.Epoch, h.Lost = unknownHost, 1, true
		h.Owner, err = tx.Volumes().adoptedOwner(ref.Volume)
	}
	current, unreadable := tx.CurrentRepository(ref.Volume)
	content, invalid := tx.ContentStore()
	if err = errors.Join(err, unreadable, invalid); err != nil ||
		h.Review == nil && h.exists() && (content.WasReset || current.Replaced.At.After(content.RestoredAt)) {
		return err
	}
	h.openReview()
	h.Review.Unreadable = true
	return h.save(tx)
}

// settleProvisional compares the volumes that were created during the adoption with its result.
func (vs *Volumes) settleProvisional(at time.Time) error {
	list, err := vs.tx.volumesWhere(func(raw []byte) bool { return bytes.Contains(raw, []byte("Provisional")) })
	for _, h := range list {
		if h.Provisional && h.exists() { // otherwise, its creation has yet to be reported
			h.Provisional = false
			err = errors.Join(err, h.save(vs.tx), vs.protectAdopted(h.VolumeRef, at))
		}
	}
	return err
}

// protectAdopted keeps a volume that was created empty from superseding snapshots that were found later. They are not
// restored automatically, because the new volume may have been in use for days.
func (vs *Volumes) protectAdopted(r VolumeRef, at time.Time) error {
	point, err := vs.tx.markSubstitute(r)
	if err != nil || point.ID == "" {
		return err
	}
	v, err := vs.Describe(r)
	text := msg.New("The volume %s was created empty while the content store was unavailable, but it has earlier "+
		"snapshots. Restore one, or take a snapshot to keep the new files.", v.label())
	vs.tx.touchVolume(r)
	return errors.Join(err, vs.notify(NoticeVolumeReplaced, &v, text, at))
}

// SnapshotsAdopted records snapshots that a manager has accepted earlier, and that the state does not know because it
// comes from a backup.
type SnapshotsAdopted struct {
	// Repository is used only if it is unknown, and only its names and DeletedAt.
	Repository SnapshotRepository
	Snapshots  []Snapshot
}

func (c *SnapshotsAdopted) needs() FeatureLevel {
	if slices.ContainsFunc(c.Snapshots, func(s Snapshot) bool { return s.needs() > 0 }) {
		return Level7
	}
	return c.Repository.needs()
}

func (c *SnapshotsAdopted) apply(tx *Tx) (any, error) {
	found := &c.Repository
	if !found.Valid() || len(c.Snapshots) == 0 {
		return nil, errInvalidSnapshot
	}
	r, known, err := tx.SnapshotRepository(found.Volume, found.ID)
	if err != nil || r.Erased {
		return nil, err
	}
	if !known {
		r = SnapshotRepository{ID: found.ID, Volume: found.Volume, Owner: found.Owner, OwnerName: found.OwnerName,
			ProjectTitle: found.ProjectTitle, DeletedAt: found.DeletedAt}
		if r.Owner == "" && r.ProjectTitle == "" { // the store does not say whose volume it was
			if r.Owner, err = tx.Volumes().adoptedOwner(r.Volume); err != nil {
				return nil, err
			}
		}
	}
	var adopted []Snapshot
	for _, s := range c.Snapshots {
		s.Volume, s.Repository = r.Volume, r.ID
		if snapshotID.MatchString(s.ID) && tx.raw(bucketSnapshots, s.key()) == nil {
			adopted, err = append(adopted, s), errors.Join(err, tx.put(bucketSnapshots, s.key(), s))
		}
	}
	if err := errors.Join(err, r.updateRecoveryPoint(tx, true)); err != nil {
		return nil, err
	}
	newest := r.RecoveryPoint
	if newest.ID == "" && tx.FeatureLevel() >= Level7 {
		newest = c.Snapshots[0]
	}
	if !known && r.DeletedAt.IsZero() && newest.Node != "" {
		err = r.attach(tx, &newest)
	}
	return nil, errors.Join(err, r.save(tx), tx.noteEvidence(&r, adopted...))
}

// attach makes an adopted repository that of its volume, unless the volume has newer snapshots or was deleted since. An
// unknown volume is recorded as if the backup had known it, so that it is restored instead of being replaced with an
// empty one.
func (r *SnapshotRepository) attach(tx *Tx, newest *Snapshot) error {
	deletedAt, deleted, err := get[time.Time](tx, bucketVolumesDeletedEarly, r.Volume.key())
	if err != nil || deleted && !newest.Time.After(deletedAt) {
		return err
	}
	current, err := tx.CurrentRepository(r.Volume)
	if err != nil || current.outdates(tx, newest) {
		return err
	}
	v, err := tx.Volume(r.Volume)
	if v.Host == "" {
		if tx.FeatureLevel() >= Level7 && tx.awaitsAnyHost() {
			v.openReview()
		}
		v.Host, v.Epoch, v.Lost = newest.Node, max(newest.Epoch, 1), !tx.AwaitsVolumesOf(newest.Node)
	}
	// From Level7, the recorded owner can be a guess; see adoptedOwner.
	if v.Repository = r.ID; (v.Owner == "" || tx.FeatureLevel() >= Level7) && namesVisitor(v.Name, r.Owner) {
		v.Owner = r.Owner
	}
	tx.touch(TopicPending)
	return errors.Join(err, v.save(tx))
}

// outdates reports whether the repository's volume was in use after a snapshot in another repository. A final snapshot
// does not show that: its host may have returned long after the name was used again.
func (r *SnapshotRepository) outdates(tx *Tx, s *Snapshot) bool {
	final := tx.FeatureLevel() >= Level7 && r.RecoveryPoint.Reason == SnapshotFinal
	return !final && r.RecoveryPoint.Time.After(s.Time) || r.Replaced.At.After(s.Time)
}
