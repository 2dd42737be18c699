package state

import (
	"errors"
	"time"

	"kiosc/cluster/msg"
)

// SnapshotsMaintained records what the leader has done to a repository.
type SnapshotsMaintained struct {
	Volume     VolumeRef
	Repository string
	// Expired are the snapshots that retention drops. Removed are those that are no longer in the store.
	Expired, Removed []string `cbor:",omitempty"`
	// Deleted starts the retention period, if the volume is indeed deleted.
	Deleted bool `cbor:",omitempty"`
	// Garbage requests a prune. Pruned reports one, and Damage what its check has found.
	Garbage, Pruned bool     `cbor:",omitempty"`
	Damage          msg.Text `cbor:",omitempty"`
	At              time.Time
}

func (c *SnapshotsMaintained) apply(tx *Tx) (any, error) {
	r, known, err := tx.SnapshotRepository(c.Volume, c.Repository)
	if err != nil || !known {
		return nil, err
	}
	for _, id := range c.Expired {
		s, known, err := get[Snapshot](tx, bucketSnapshots, key(r.ID, id))
		if err == nil && known && s.ExpiredAt.IsZero() {
			s.ExpiredAt = c.At
			err = tx.put(bucketSnapshots, s.key(), s)
		}
		if err != nil {
			return nil, err
		}
	}
	for _, id := range c.Removed {
		if snapshotID.MatchString(id) {
			err = errors.Join(err, tx.delete(bucketSnapshots, key(r.ID, id)))
		}
	}
	deleted, unreadable := tx.VolumeIsDeleted(&r)
	if deleted && c.Deleted && r.DeletedAt.IsZero() {
		r.DeletedAt = c.At
	}
	r.Garbage = r.Garbage || c.Garbage || len(c.Removed) > 0
	if c.Pruned {
		r.Garbage, r.PrunedAt, r.Damage = c.Damage != "", c.At, msg.Truncate(c.Damage, maxSnapshotFailure)
		r.Changed = r.Changed || c.Damage != "" // the next snapshot replaces what it can
	}
	err = errors.Join(err, unreadable, r.updateRecoveryPoint(tx, false))
	return nil, errors.Join(err, r.save(tx), r.updateBorrowers(tx))
}

// SnapshotsErased drops snapshots immediately, and has the leader remove their files.
type SnapshotsErased struct {
	Volume VolumeRef
	// Repository selects one repository. If it is empty, those of all volumes that have had this name are erased.
	Repository string `cbor:",omitempty"`
}

func (c *SnapshotsErased) apply(tx *Tx) (any, error) {
	list, err := tx.RepositoriesOf(c.Volume)
	for _, r := range list {
		if c.Repository != "" && c.Repository != r.ID {
			continue
		}
		v, unreadable := tx.Volume(r.Volume)
		if err = errors.Join(err, unreadable); v.Repository == r.ID {
			v.Repository = ""
			err = errors.Join(err, v.save(tx))
		}
		erased := SnapshotRepository{ID: r.ID, Volume: r.Volume, Erased: true}
		err = errors.Join(err, tx.clear(bucketSnapshots, key(r.ID, "")), erased.save(tx))
	}
	for _, r := range list {
		err = errors.Join(err, r.updateBorrowers(tx))
	}
	return nil, err
}

// SnapshotRepositoryRemoved drops the record of an erased repository whose files are gone.
type SnapshotRepositoryRemoved struct {
	Volume     VolumeRef
	Repository string
}

func (c *SnapshotRepositoryRemoved) apply(tx *Tx) (any, error) {
	r, _, err := tx.SnapshotRepository(c.Volume, c.Repository)
	if err != nil || !r.Erased {
		return nil, err
	}
	tx.touch(TopicSnapshots)
	return nil, errors.Join(tx.delete(bucketSnapshotRepositories, r.key()), tx.indexVolume(r.key(), false))
}
