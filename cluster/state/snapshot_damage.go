package state

import (
	"errors"
	"time"

	"kiosc/cluster/msg"
)

// NoticeSnapshotsDamaged is sent when snapshots turn out to be unreadable or missing.
const NoticeSnapshotsDamaged NoticeKind = "snapshots_damaged"

// RepairStep is the next step in the repair of a damaged repository.
type RepairStep string

// The steps, in their order.
const (
	// RepairIndex removes lost data from the index. Until then, a new snapshot could refer to that data.
	RepairIndex RepairStep = "index"
	// RepairDeferred is RepairIndex for a repair that would make readable data unreadable. It waits until a Docker host
	// can store the volume again.
	RepairDeferred RepairStep = "deferred"
	// RepairSnapshot reads the whole volume, and thus stores again what its host still has.
	RepairSnapshot RepairStep = "snapshot"
	// RepairCheck verifies that snapshot, and finds the earlier ones that it has made readable again.
	RepairCheck RepairStep = "check"
)

// Damaged reports whether the last verification could not read the snapshot.
func (s *Snapshot) Damaged() bool { return !s.DamagedAt.IsZero() }

// IndexIsStale reports whether a new snapshot could refer to lost data.
func (r *SnapshotRepository) IndexIsStale() bool {
	return r.Repair == RepairIndex || r.Repair == RepairDeferred
}

// Unprotected reports whether damage affects, or may affect, the newest recovery point that the volume has had.
func (r *SnapshotRepository) Unprotected() bool {
	return r.Repair == RepairIndex || !r.SkippedPoint.IsZero()
}

// SnapshotsVerified records the condition of a repository that is or was damaged.
type SnapshotsVerified struct {
	Volume     VolumeRef
	Repository string
	// Damage is empty if the repository is intact.
	Damage msg.Text `cbor:",omitempty"`
	// Unreadable are the IDs of the affected snapshots.
	Unreadable []string `cbor:",omitempty"`
	// Partial means that the index is not repaired yet, and that other snapshots may be unreadable, too.
	Partial bool `cbor:",omitempty"`
	// Deferred is Partial for a repair that waits for the volume's Docker host.
	Deferred bool `cbor:",omitempty"`
	// Unusable means that the repository cannot take another snapshot. The volume then gets a new one.
	Unusable bool `cbor:",omitempty"`
	At       time.Time
}

func (c *SnapshotsVerified) apply(tx *Tx) (any, error) {
	r, known, err := tx.SnapshotRepository(c.Volume, c.Repository)
	if err != nil || !known || r.Erased {
		return nil, err
	}
	if c.At.IsZero() {
		return nil, errInvalidSnapshot
	}
	marked, err := c.mark(tx)
	if err != nil {
		return nil, err
	}
	if err := r.updateRecoveryPoint(tx, !r.SkippedPoint.IsZero()); err != nil {
		return nil, err
	}
	switch r.Damage = msg.Truncate(c.Damage, maxSnapshotFailure); {
	case c.Deferred:
		r.Repair = RepairDeferred
	case c.Partial:
		r.Repair = RepairIndex
	case !r.SkippedPoint.IsZero() || c.Damage != "" && (marked > 0 || r.Repair != "" && r.Repair != RepairCheck):
		r.Repair = RepairSnapshot
	default:
		r.Repair = ""
	}
	if marked > 0 {
		err = r.announceDamage(tx, marked, c.At)
	}
	if c.Unusable {
		err = errors.Join(err, r.detach(tx))
	}
	tx.touch(TopicPending)
	tx.touchVolume(r.Volume)
	return nil, errors.Join(err, r.save(tx), r.updateBorrowers(tx))
}

// mark updates the snapshots, and counts the unexpired ones that were not known to be damaged.
func (c *SnapshotsVerified) mark(tx *Tx) (marked int, err error) {
	unreadable := make(map[string]bool, len(c.Unreadable))
	for _, id := range c.Unreadable {
		unreadable[id] = true
	}
	list, err := tx.StoredSnapshots(c.Repository)
	for _, s := range list {
		switch {
		case unreadable[s.ID] && !s.Damaged():
			if s.DamagedAt = c.At; s.ExpiredAt.IsZero() {
				marked++
			}
		case !unreadable[s.ID] && s.Damaged() && !c.Partial && !c.Deferred:
			s.DamagedAt = time.Time{}
		default:
			continue
		}
		err = errors.Join(err, tx.put(bucketSnapshots, s.key(), s))
	}
	return marked, err
}

func (r *SnapshotRepository) announceDamage(tx *Tx, count int, at time.Time) error {
	var outcome msg.Text
	switch {
	case r.SkippedPoint.IsZero():
	case r.RecoveryPoint.ID == "":
		outcome = "The volume has no readable recovery point."
	default:
		outcome = msg.New("The newest readable recovery point is from %s.", msg.Moment(r.RecoveryPoint.Time))
	}
	text := func(volume string) msg.Text {
		return msg.Join(" ", msg.New("Damaged or missing snapshots of the volume %s: %d.", volume, count), outcome)
	}
	volumes := tx.Volumes()
	v, err := volumes.Describe(r.Volume)
	if err != nil {
		return err
	}
	if v.record.Repository != r.ID {
		return tx.notifyOfDeleted(NoticeSnapshotsDamaged, &VolumeDeletion{}, r, text(r.Label()), at)
	}
	return volumes.notify(NoticeSnapshotsDamaged, &v, text(v.label()), at)
}

// detach treats the repository like that of a deleted volume, so that the files get a snapshot in a new one. A volume
// without files of its own keeps it, because it would otherwise start empty without a warning.
func (r *SnapshotRepository) detach(tx *Tx) error {
	v, err := tx.Volume(r.Volume)
	if err != nil || v.Repository != r.ID || !v.exists() || r.Substitute {
		return err
	}
	v.Repository, v.AwaitsSnapshot, r.Repair = "", true, ""
	return v.save(tx)
}

// shortcomings explains why a recovery point may lack more than the changes since its time.
func (r *SnapshotRepository) shortcomings() msg.Text {
	var skipped, inconsistent, incomplete msg.Text
	if !r.SkippedPoint.IsZero() {
		skipped = msg.New("The newer snapshot of %s is damaged.", msg.Moment(r.SkippedPoint))
	}
	if !r.RecoveryPoint.Consistent {
		inconsistent = "The recovery point is not consistent, so check the app's databases."
	}
	if r.RecoveryPoint.Incomplete() {
		incomplete = "The recovery point is incomplete, because some files could not be read."
	}
	return msg.Join(" ", msg.New("The recovery point is from %s.", msg.Moment(r.RecoveryPoint.Time)), skipped,
		inconsistent, incomplete)
}
