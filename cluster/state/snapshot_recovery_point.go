package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
)

// Replacement is a restore or an import. Earlier snapshots, except the restored one, hold files that it has discarded.
type Replacement struct {
	At time.Time
	// Snapshot is the ID of the restored snapshot, or empty for an import.
	Snapshot string `cbor:",omitempty" json:",omitempty"`
	// Node is the host of the new files.
	Node string `cbor:",omitempty" json:",omitempty"`
}

// updateRecoveryPoint selects the recovery point again if its snapshot is gone or damaged, or if force is set.
// Otherwise it stays the one that was recorded last, even if the clock has been set back.
func (r *SnapshotRepository) updateRecoveryPoint(tx *Tx, force bool) error {
	if tx.FeatureLevel() < Level7 {
		return r.updateLatestAtLevel6(tx, force)
	}
	if point := &r.RecoveryPoint; point.ID != "" {
		switch s, known, err := get[Snapshot](tx, bucketSnapshots, point.key()); {
		case err != nil:
			return err
		case s.Damaged() && s.Time.After(r.SkippedPoint):
			r.SkippedPoint = s.Time
		case known && s.ExpiredAt.IsZero() && !s.Damaged() && !force:
			return nil
		}
	}
	list, err := tx.SnapshotsIn(r.ID)
	if err != nil {
		return err
	}
	r.Changed = true
	if i := slices.IndexFunc(list, func(s Snapshot) bool {
		return s.Reason != SnapshotSafety && !s.Damaged() && !s.Time.Before(r.Replaced.At)
	}); i >= 0 {
		r.RecoveryPoint = list[i]
	} else if r.RecoveryPoint, _, err = tx.FindSnapshot(r.Volume, r.Replaced.Snapshot); r.RecoveryPoint.Damaged() {
		r.RecoveryPoint = Snapshot{}
	}
	if !r.RecoveryPoint.Time.Before(r.SkippedPoint) {
		r.SkippedPoint = time.Time{}
	}
	return err
}

// updateBorrowers selects other recovery points for the volumes that were restored from this repository's snapshots, if
// those are gone.
func (r *SnapshotRepository) updateBorrowers(tx *Tx) error {
	if tx.FeatureLevel() < Level7 {
		return nil
	}
	list, err := tx.RepositoriesOf(r.Volume)
	for _, other := range list {
		if other.ID != r.ID && other.RecoveryPoint.Repository == r.ID {
			err = errors.Join(err, other.updateRecoveryPoint(tx, false), other.save(tx))
		}
	}
	return err
}

// BorrowedSnapshots returns the IDs of a repository's snapshots that are the recovery points of later volumes.
func (tx *Tx) BorrowedSnapshots(r *SnapshotRepository) (ids []string, err error) {
	list, err := tx.RepositoriesOf(r.Volume)
	for _, other := range list {
		if other.ID != r.ID && other.RecoveryPoint.Repository == r.ID {
			ids = append(ids, other.RecoveryPoint.ID)
		}
	}
	return ids, err
}

// moveRecoveryPoint follows a restore or an import. The imported files have no snapshot yet, so an import leaves the
// volume without a recovery point. The volume must have a record.
func (t *VolumeTransfer) moveRecoveryPoint(tx *Tx, at time.Time) error {
	if t.Kind == TransferMove || tx.FeatureLevel() < Level7 {
		return nil
	}
	v, err := tx.Volume(t.Refs()[0])
	if err != nil {
		return err
	}
	var restored Snapshot
	if t.Kind == TransferRestore {
		if restored, _, err = tx.FindSnapshot(v.VolumeRef, t.Snapshot); err != nil {
			return err
		}
	}
	v.AwaitsSnapshot, v.Provisional = t.Kind == TransferImport || restored.Repository != v.Repository, false
	if v.Repository == "" && restored.ID == "" {
		return v.save(tx)
	}
	r, err := tx.ensureRepository(&v, at)
	if err != nil {
		return err
	}
	r.RecoveryPoint, r.Replaced, r.Changed, r.Substitute = restored, Replacement{at, restored.ID, t.To}, true, false
	if r.SkippedPoint = (time.Time{}); restored.Damaged() { // found since it was read
		r.RecoveryPoint, r.SkippedPoint = Snapshot{}, restored.Time
	}
	return errors.Join(v.save(tx), r.save(tx))
}

// ensureRepository returns the repository of a recorded volume, and creates one if it has none. The caller saves it.
func (tx *Tx) ensureRepository(v *Volume, at time.Time) (SnapshotRepository, error) {
	r, known, err := tx.SnapshotRepository(v.VolumeRef, v.Repository)
	if err != nil || known {
		return r, err
	}
	r = SnapshotRepository{Volume: v.VolumeRef}
	for r.ID == "" || tx.raw(bucketSnapshotRepositories, r.key()) != nil {
		r.ID = eventID("repository", v.Project, v.Name, at.UTC().Format(time.RFC3339Nano), r.ID)
	}
	v.Repository = r.ID
	err = errors.Join(v.save(tx), r.describeOwner(tx))
	return r, err
}

// markSubstitute keeps an empty replacement of a lost volume from becoming its recovery point, which it returns.
func (tx *Tx) markSubstitute(v VolumeRef) (Snapshot, error) {
	if tx.FeatureLevel() < Level7 {
		return Snapshot{}, nil
	}
	r, err := tx.CurrentRepository(v)
	if err != nil || r.RecoveryPoint.ID == "" {
		return Snapshot{}, err
	}
	r.Substitute, r.Changed = true, true
	return r.RecoveryPoint, r.save(tx)
}

// restoreRecreated queues the restore of a volume that an older agent has replaced with an empty one.
func (tx *Tx) restoreRecreated(v *Volume, at time.Time) error {
	point, err := tx.markSubstitute(v.VolumeRef)
	if err != nil || point.ID == "" {
		return err
	}
	request := VolumeTransferRequested{
		ID:       eventID("restore", v.Project, v.Name, at.UTC().Format(time.RFC3339Nano)),
		Volume:   v.VolumeRef,
		Kind:     TransferRestore,
		Cause:    ForSubstitute,
		Snapshot: point.ID,
		At:       at,
	}
	if _, err := request.apply(tx); !errors.As(err, new(*fault.Error)) {
		return err
	}
	return nil // the owner has been notified, and the recovery point is safe
}

// ReplacementAdopted records a restore or an import that the content store knows and the state does not, because the
// state comes from a backup.
type ReplacementAdopted struct {
	Volume      VolumeRef
	Repository  string
	Replacement Replacement
}

func (c *ReplacementAdopted) apply(tx *Tx) (any, error) {
	r, known, err := tx.SnapshotRepository(c.Volume, c.Repository)
	if err != nil || !known || r.Erased || !c.Replacement.At.After(r.Replaced.At) {
		return nil, err
	}
	r.Replaced, r.Substitute = c.Replacement, false
	err = r.updateRecoveryPoint(tx, true)
	tx.touch(TopicPending)
	return nil, errors.Join(err, r.save(tx), tx.noteReplacement(&r))
}
