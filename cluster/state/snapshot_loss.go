package state

import (
	"errors"
	"slices"
	"time"

	"kiosc/cluster/msg"
)

// The kinds of notifications about files that a new snapshot lacks.
const (
	NoticeFilesLost          NoticeKind = "files_lost"          // most files have disappeared since the last one
	NoticeSnapshotIncomplete NoticeKind = "snapshot_incomplete" // some files could not be read
)

const (
	// KeepBeforeLoss is how long the last snapshot before a sudden loss is kept.
	KeepBeforeLoss = 90 * 24 * time.Hour
	// minLostFiles keeps a few temporary files beside a large one from counting as a loss.
	minLostFiles = 10
	// lossQuiet is how long no further notification follows for a loss of the same size, as in a cache.
	lossQuiet = 24 * time.Hour
)

// Incomplete reports whether the snapshot lacks paths that could not be read.
func (s *Snapshot) Incomplete() bool { return s.Omitted > 0 }

// lostMost reports whether more than half of an earlier snapshot's files are gone.
func (s *Snapshot) lostMost(earlier *Snapshot) bool {
	lost := earlier.Files - s.Files
	return lost > s.Files && (lost >= minLostFiles || s.Files == 0 || earlier.Bytes-s.Bytes > s.Bytes)
}

// noteLosses compares the next recovery point with the current one.
func (r *SnapshotRepository) noteLosses(tx *Tx, next *Snapshot) error {
	newlyIncomplete := next.Omitted > 2*r.RecoveryPoint.Omitted
	lostMost := next.lostMost(&r.RecoveryPoint)
	if tx.FeatureLevel() < Level7 || !newlyIncomplete && !lostMost {
		return nil
	}
	volumes := tx.Volumes()
	v, err := volumes.Describe(r.Volume)
	if err != nil || v.record.Repository != r.ID {
		return err
	}
	if newlyIncomplete { // notifications also reach administrators, so they name no file
		err = volumes.notify(NoticeSnapshotIncomplete, &v, msg.New("The latest snapshot of the volume %s is "+
			"incomplete. Paths that could not be read: %d.", v.label(), next.Omitted), next.Time)
	}
	if lostMost {
		err = errors.Join(err, r.keepBeforeLoss(tx, &v, next))
	}
	return err
}

func (r *SnapshotRepository) keepBeforeLoss(tx *Tx, v *VolumeInfo, next *Snapshot) error {
	list, err := tx.SnapshotsIn(r.RecoveryPoint.Repository)
	i := slices.IndexFunc(list, func(s Snapshot) bool { return s.ID == r.RecoveryPoint.ID })
	if err != nil || i < 0 {
		return err
	}
	before := list[i]
	before.LossAt = next.Time
	if err := tx.put(bucketSnapshots, before.key(), before); err != nil {
		return err
	}
	if slices.ContainsFunc(list, func(s Snapshot) bool {
		return s.ID != before.ID && s.Files >= before.Files && next.Time.Sub(s.LossAt).Abs() < lossQuiet &&
			s.Time.After(r.Replaced.At)
	}) {
		return nil
	}
	text := msg.New("The number of files in the volume %s has dropped from %d to %d. The snapshot %s of %s still has "+
		"them.", v.label(), before.Files, next.Files, before.ID[:ShortSnapshotID], msg.Moment(before.Time))
	return tx.Volumes().notify(NoticeFilesLost, v, text, next.Time)
}
