package state

import (
	"errors"

	"kiosc/cluster/store"
)

// awaitSnapshotAdoption has the leader compare the records with the store, after a restore or a reset of the store.
func (tx *Tx) awaitSnapshotAdoption() error {
	if tx.FeatureLevel() < VolumeSnapshots {
		return nil
	}
	tx.touch(TopicSnapshots)
	return tx.putRaw(store.Meta, metaSnapshotAdoption, []byte{1})
}

// SnapshotAdoptionEnded records that the content store has been searched after a restore.
type SnapshotAdoptionEnded struct{}

func (*SnapshotAdoptionEnded) apply(tx *Tx) (any, error) {
	tx.touch(TopicSnapshots)
	tx.touch(TopicPending)
	return nil, tx.delete(store.Meta, metaSnapshotAdoption)
}

// SnapshotsAdopted records snapshots that a manager has accepted earlier, and that the state does not know because it
// comes from a backup.
type SnapshotsAdopted struct {
	// Repository is used only if it is unknown, and only its names and DeletedAt.
	Repository SnapshotRepository
	Snapshots  []Snapshot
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
	}
	for _, s := range c.Snapshots {
		s.Volume, s.Repository = r.Volume, r.ID
		if snapshotID.MatchString(s.ID) && tx.raw(bucketSnapshots, s.key()) == nil {
			err = errors.Join(err, tx.put(bucketSnapshots, s.key(), s))
		}
	}
	if err := errors.Join(err, r.updateLatest(tx, true)); err != nil {
		return nil, err
	}
	if !known && r.DeletedAt.IsZero() && r.Latest.Node != "" {
		err = r.attach(tx)
	}
	return nil, errors.Join(err, r.save(tx))
}

// attach makes an adopted repository that of its volume, unless the volume has newer snapshots. An unknown volume is
// recorded as if the backup had known it, so that it is restored instead of being replaced with an empty one.
func (r *SnapshotRepository) attach(tx *Tx) error {
	current, err := tx.CurrentRepository(r.Volume)
	if err != nil || current.Latest.Time.After(r.Latest.Time) {
		return err
	}
	v, err := tx.Volume(r.Volume)
	if v.Host == "" {
		v.Host, v.Epoch, v.Lost = r.Latest.Node, max(r.Latest.Epoch, 1), !tx.AwaitsVolumesOf(r.Latest.Node)
	}
	if v.Repository = r.ID; v.Owner == "" && namesVisitor(v.Name, r.Owner) {
		v.Owner = r.Owner
	}
	tx.touch(TopicPending)
	return errors.Join(err, v.save(tx))
}
