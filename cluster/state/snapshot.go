package state

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/store"
)

var (
	bucketSnapshotRepositories = bucket("snapshot_repositories") // project id, volume name, id → SnapshotRepository
	bucketSnapshots            = bucket("snapshots")             // repository id, snapshot id → Snapshot
	metaSnapshotAdoption       = []byte("snapshot_adoption")     // exists from a restore until the store is searched
)

// TopicSnapshots is touched when snapshots or their repositories change.
const TopicSnapshots = "snapshots"

// SnapshotReason is the occasion of a snapshot.
type SnapshotReason string

// The occasions.
const (
	SnapshotScheduled SnapshotReason = "scheduled"
	SnapshotStopped   SnapshotReason = "stopped" // an instance that mounts the volume has stopped
	SnapshotManual    SnapshotReason = "manual"
	SnapshotFinal     SnapshotReason = "final" // the volume is about to be deleted
	// SnapshotRestored is the first snapshot of files that come from an import or from a deleted volume.
	SnapshotRestored SnapshotReason = "restored"
	// SnapshotSafety holds files that are being discarded. It is never a recovery point. It needs Level7.
	SnapshotSafety SnapshotReason = "safety"
	// SnapshotRepair stores the files again after damage in the store. It needs Level7.
	SnapshotRepair SnapshotReason = "repair"
)

// ShortSnapshotID is the length to which a snapshot's ID can be abbreviated, as in restic.
const ShortSnapshotID = 8

// Snapshot is a restic snapshot of a volume that a manager has accepted.
type Snapshot struct {
	// ID is restic's: 64 hexadecimal digits.
	ID         string
	Volume     VolumeRef
	Repository string
	// Time is the start of the snapshot on the manager's clock.
	Time   time.Time
	Reason SnapshotReason
	// Node and Epoch identify the copy of the volume that was read.
	Node  string
	Epoch uint64
	// Files and Bytes are the size of the content. Added is what the snapshot has added to the store.
	Files, Bytes, Added int64 `cbor:",omitempty"`
	// Consistent means that no app could write meanwhile, because all were stopped or paused, or that none did.
	Consistent bool `cbor:",omitempty"`
	// ExpiredAt is set once retention has dropped the snapshot. It is then kept only for backups that refer to it.
	ExpiredAt time.Time `cbor:",omitzero"`
	// Omitted counts the paths that could not be read. Omission names the first ones with their causes, so it is as
	// private as the files, and the store's unencrypted receipts lack it.
	Omitted  int    `cbor:",omitempty" json:",omitempty"`
	Omission string `cbor:",omitempty" json:"-"`
	// DamagedAt is when a verification has found the snapshot unreadable.
	DamagedAt time.Time `cbor:",omitzero" json:"-"`
	// LossAt is the time of the next snapshot, if that has lost most files.
	LossAt time.Time `cbor:",omitzero" json:",omitzero"`
}

func (s *Snapshot) needs() FeatureLevel {
	if s.Reason == SnapshotSafety || s.Reason == SnapshotRepair || s.Omitted != 0 || s.Omission != "" || s.Damaged() ||
		!s.LossAt.IsZero() {
		return Level7
	}
	return 0
}

func (s *Snapshot) key() []byte { return key(s.Repository, s.ID) }

// SnapshotFailure describes the failed attempts since the last snapshot.
type SnapshotFailure struct {
	Count  int
	At     time.Time // of the last attempt
	Reason string
	// ReasonMsg is Reason for translation; see msg.Stored.
	ReasonMsg msg.Text `cbor:",omitempty" json:"-"`
}

// SnapshotRepository is the restic repository of one volume. It outlives the volume, and a new volume with the same
// name gets another one.
type SnapshotRepository struct {
	ID     string
	Volume VolumeRef
	// Owner is the visitor's ID for a personal volume. The names are those at the time of the latest snapshot.
	Owner, OwnerName, ProjectTitle string `cbor:",omitempty"`
	// RecoveryPoint is the snapshot that stands for the volume's current files, and the only one that Kiosc restores
	// automatically. Its ID is empty if there is none. After a restore, it can belong to a deleted volume's repository.
	RecoveryPoint Snapshot `cbor:"Latest,omitzero"`
	// Replaced is the last restore or import.
	Replaced Replacement `cbor:",omitzero"`
	// Substitute means that the current copy was created empty in place of a lost one. Until a restore, an import or a
	// manual snapshot, the recovery point stays that of the lost files.
	Substitute bool            `cbor:",omitempty"`
	Failure    SnapshotFailure `cbor:",omitzero"`
	// Changed means that the files may differ from the recovery point. Stops counts the instances that have stopped.
	Changed bool   `cbor:",omitempty"`
	Stops   uint64 `cbor:",omitempty"`
	// DeletedAt is when the leader noticed that the volume is gone, which takes a moment.
	DeletedAt time.Time `cbor:",omitzero"`
	// Erased means that the repository's files have yet to be removed. It has no snapshots.
	Erased bool `cbor:",omitempty"`
	// Garbage means that snapshots were removed since PrunedAt.
	Garbage  bool      `cbor:",omitempty"`
	PrunedAt time.Time `cbor:",omitzero"`
	// Damage is what the last verification has found, and Repair what remains to be done about it.
	Damage msg.Text   `cbor:",omitempty"`
	Repair RepairStep `cbor:",omitempty"`
	// SkippedPoint is the time of a damaged snapshot that would otherwise be the recovery point.
	SkippedPoint time.Time `cbor:",omitzero"`
}

func (r *SnapshotRepository) needs() FeatureLevel {
	if r.Substitute || r.Replaced != (Replacement{}) || r.Repair != "" || !r.SkippedPoint.IsZero() {
		return Level7
	}
	return r.RecoveryPoint.needs()
}

func (r *SnapshotRepository) key() []byte { return key(r.Volume.Project, r.Volume.Name, r.ID) }

// SnapshotRepository returns a repository by ID.
func (tx *Tx) SnapshotRepository(v VolumeRef, id string) (SnapshotRepository, bool, error) {
	return get[SnapshotRepository](tx, bucketSnapshotRepositories, key(v.Project, v.Name, id))
}

// CurrentRepository returns the repository of an existing or lost volume, or the zero value.
func (tx *Tx) CurrentRepository(r VolumeRef) (SnapshotRepository, error) {
	v, err := tx.Volume(r)
	if err != nil || v.Repository == "" {
		return SnapshotRepository{}, err
	}
	repository, _, err := tx.SnapshotRepository(r, v.Repository)
	return repository, err
}

// SnapshotRepositories returns all repositories, including those of deleted volumes.
func (tx *Tx) SnapshotRepositories() ([]SnapshotRepository, error) { return tx.repositories(nil) }

// RepositoriesOf returns the repositories of all volumes that have had this name.
func (tx *Tx) RepositoriesOf(r VolumeRef) ([]SnapshotRepository, error) {
	return tx.repositories(key(r.Project, r.Name, ""))
}

func (tx *Tx) repositories(prefix []byte) (list []SnapshotRepository, err error) {
	err = each(tx, bucketSnapshotRepositories, prefix, func(_ []byte, r SnapshotRepository) bool {
		list = append(list, r)
		return true
	})
	return list, err
}

// VolumeIsDeleted reports whether the repository's volume has been deleted.
func (tx *Tx) VolumeIsDeleted(r *SnapshotRepository) (bool, error) {
	v, err := tx.Volume(r.Volume)
	return v.Repository != r.ID, err
}

// DeletedVolumes returns the repositories of the deleted volumes that still have snapshots, or whose files are kept
// for a final one. A name can occur more than once, and can be in use again. project is optional.
func (tx *Tx) DeletedVolumes(project string) (list []SnapshotRepository, err error) {
	var prefix []byte
	if project != "" {
		prefix = key(project, "")
	}
	all, err := tx.repositories(prefix)
	if err != nil {
		return nil, err
	}
	held, err := tx.HeldRepositories()
	for _, r := range all {
		deleted, err := tx.VolumeIsDeleted(&r)
		if err != nil {
			return nil, err
		}
		if !deleted {
			continue
		}
		restorable, err := tx.HasSnapshots(&r)
		if err != nil {
			return nil, err
		}
		if restorable || held[r.ID] && !r.Erased {
			list = append(list, r)
		}
	}
	return list, err
}

// SnapshotsOf returns the snapshots of an existing or lost volume, newest first.
func (tx *Tx) SnapshotsOf(r VolumeRef) ([]Snapshot, error) {
	v, err := tx.Volume(r)
	if err != nil || v.Repository == "" {
		return nil, err
	}
	return tx.SnapshotsIn(v.Repository)
}

// HasSnapshots reports whether a repository offers anything to restore, even if that is not a recovery point.
func (tx *Tx) HasSnapshots(r *SnapshotRepository) (bool, error) {
	if r.RecoveryPoint.ID != "" || r.ID == "" {
		return r.RecoveryPoint.ID != "", nil
	}
	list, err := tx.SnapshotsIn(r.ID)
	return len(list) > 0, err
}

// HasAnySnapshot reports whether the site has a snapshot of any volume.
func (tx *Tx) HasAnySnapshot() bool { return tx.count(bucketSnapshots, nil, 1) > 0 }

// SnapshotsIn returns the snapshots in a repository, newest first.
func (tx *Tx) SnapshotsIn(repository string) ([]Snapshot, error) {
	list, err := tx.StoredSnapshots(repository)
	return slices.DeleteFunc(list, func(s Snapshot) bool { return !s.ExpiredAt.IsZero() }), err
}

// StoredSnapshots is SnapshotsIn with the expired snapshots.
func (tx *Tx) StoredSnapshots(repository string) (list []Snapshot, err error) {
	err = each(tx, bucketSnapshots, key(repository, ""), func(_ []byte, s Snapshot) bool {
		list = append(list, s)
		return true
	})
	slices.SortFunc(list, func(a, b Snapshot) int { return cmp.Or(b.Time.Compare(a.Time), cmp.Compare(a.ID, b.ID)) })
	return list, err
}

// FindSnapshot looks for a snapshot by its full or short ID, also among the deleted volumes that had this name.
func (tx *Tx) FindSnapshot(r VolumeRef, id string) (Snapshot, bool, error) {
	repositories, err := tx.RepositoriesOf(r)
	if err != nil || len(id) < ShortSnapshotID {
		return Snapshot{}, false, err
	}
	for _, repository := range repositories {
		list, err := tx.SnapshotsIn(repository.ID)
		if err != nil {
			return Snapshot{}, false, err
		}
		if i := slices.IndexFunc(list, func(s Snapshot) bool { return strings.HasPrefix(s.ID, id) }); i >= 0 {
			return list[i], true, nil
		}
	}
	return Snapshot{}, false, nil
}

// SnapshotAdoptionPending reports whether the content store has yet to be searched for snapshots, after a restore or a
// reset of the store. An automatic restore must wait for that. It stays true while the store is unavailable.
func (tx *Tx) SnapshotAdoptionPending() bool { return tx.raw(store.Meta, metaSnapshotAdoption) != nil }
