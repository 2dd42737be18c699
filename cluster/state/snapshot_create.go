package state

import (
	"errors"
	"regexp"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
)

// NoticeSnapshotsFailing is sent when FailingSnapshots attempts in a row have failed.
const NoticeSnapshotsFailing NoticeKind = "snapshots_failing"

// FailingSnapshots is the number of consecutive failures from which a volume needs attention.
const FailingSnapshots = 3

const maxSnapshotFailure = 1000 // bytes

var (
	repositoryID = regexp.MustCompile(`^` + uuidPattern + `$`)
	snapshotID   = regexp.MustCompile(`^[0-9a-f]{64}$`)
)

// Valid reports whether the repository's names are well-formed, and thus safe in a key of the content store.
func (r *SnapshotRepository) Valid() bool { return r.Volume.valid() && repositoryID.MatchString(r.ID) }

func (r *SnapshotRepository) save(tx *Tx) error {
	tx.touch(TopicSnapshots)
	return errors.Join(tx.put(bucketSnapshotRepositories, r.key(), r), tx.indexVolume(r.key(), true))
}

// describeOwner copies the names that are needed after the volume, its project or its owner is gone.
func (r *SnapshotRepository) describeOwner(tx *Tx) error {
	v, err := tx.Volumes().Describe(r.Volume)
	if err == nil && v.record.Repository == r.ID {
		r.Owner, r.OwnerName = v.Owner.ID, v.Owner.Name
		if v.ProjectTitle != "" {
			r.ProjectTitle = v.ProjectTitle
		}
	}
	return err
}

// MayWrite reports whether the instance's process runs or is about to.
func (in *Instance) MayWrite() bool {
	return in.Status.Active() || in.Status.State == Running || in.Status.State == Restarting ||
		in.Status.State == Paused
}

// noteStop marks the volumes of an instance that has stopped, which may itself be gone before the leader looks.
func (tx *Tx) noteStop(old, in *Instance) error {
	if len(old.Spec.Volumes) == 0 || tx.FeatureLevel() < ReleaseA3110a68 || !old.MayWrite() {
		return nil
	}
	for _, v := range old.Spec.Volumes {
		if in.MayWrite() && slices.Contains(in.Spec.Volumes, v) {
			continue
		}
		list, err := tx.RepositoriesOf(VolumeRef{old.Project, v.Name})
		for _, r := range list {
			if r.DeletedAt.IsZero() { // includes that of a volume which this command has deleted
				r.Changed, r.Stops = true, r.Stops+1
				err = errors.Join(err, r.save(tx))
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// SnapshotSource is the copy of a volume that a snapshot may read.
type SnapshotSource struct {
	Node  string
	Epoch uint64
	// Final means that the volume is deleted, and that its host keeps the data until the snapshot is taken.
	Final bool
}

// SnapshotSource returns the copy that belongs in a repository, or a *fault.Error if none can be read now. The
// repository's ID is empty if the volume has none yet.
func (tx *Tx) SnapshotSource(r *SnapshotRepository) (SnapshotSource, error) {
	v, err := tx.Volume(r.Volume)
	if err != nil {
		return SnapshotSource{}, err
	}
	if v.Repository != r.ID || !v.exists() {
		held, err := tx.HeldVolumeDeletions()
		for _, d := range held {
			if d.Repository == r.ID && !r.Erased {
				return SnapshotSource{d.Node, d.Epoch, true}, nil
			}
		}
		if err == nil {
			err = fault.New(fault.Conflict,
				msg.New("The volume %s does not exist on any Docker host, so there is no data to snapshot.", v.Name))
		}
		return SnapshotSource{}, err
	}
	t, err := tx.TransferOf(r.Volume)
	switch {
	case err != nil:
	case v.Partial:
		err = v.CheckComplete()
	case t.Locks() && !(t.InPlace() && t.Phase == TransferSwitching): // which saves the files that it will overwrite
		err = fault.New(fault.Conflict, msg.New("The volume %s is being transferred. Try again afterwards.", v.Name))
	case tx.AwaitsVolumesOf(v.Host) || tx.SnapshotAdoptionPending():
		err = fault.New(fault.Unavailable,
			"Kiosc is still checking volumes and snapshots after a restore. Try again later.")
	case !t.Locks():
		err = v.CheckReviewed()
	}
	return SnapshotSource{Node: v.Host, Epoch: v.Epoch}, err
}

// ExistingVolumes returns the volumes that have a current copy.
func (tx *Tx) ExistingVolumes() ([]Volume, error) {
	list, err := tx.volumesWhere(func([]byte) bool { return true })
	return slices.DeleteFunc(list, func(v Volume) bool {
		return !v.exists() || tx.raw(bucketNodes, []byte(v.Host)) == nil
	}), err
}

// RecordedVolumes returns the volumes that have a current copy or are lost.
func (tx *Tx) RecordedVolumes() ([]Volume, error) {
	list, err := tx.volumesWhere(func([]byte) bool { return true })
	return slices.DeleteFunc(list, func(v Volume) bool { return !v.exists() && !v.Lost }), err
}

// SnapshotRepositoryCreated gives a volume a repository, unless it has one. Applied, it returns the volume's
// SnapshotRepository.
type SnapshotRepositoryCreated struct {
	ID     string
	Volume VolumeRef
}

func (c *SnapshotRepositoryCreated) apply(tx *Tx) (any, error) {
	r, err := tx.CurrentRepository(c.Volume)
	if err != nil || r.ID != "" {
		return r, err
	}
	r.Volume = c.Volume
	if _, err := tx.SnapshotSource(&r); err != nil {
		return nil, err
	}
	if r.ID = c.ID; !r.Valid() || tx.raw(bucketSnapshotRepositories, r.key()) != nil {
		return nil, errInvalidSnapshot
	}
	v, err := tx.Volume(c.Volume)
	v.Repository = r.ID
	err = errors.Join(err, v.save(tx), r.describeOwner(tx))
	return r, errors.Join(err, r.save(tx))
}

var errInvalidSnapshot = fault.New(fault.Invalid, "The snapshot is not valid.")

// SnapshotTaken records a snapshot. It is refused unless the copy that was read is still the current one.
type SnapshotTaken struct {
	Snapshot Snapshot
	// Stops is SnapshotRepository.Stops at the start of the snapshot.
	Stops uint64
}

func (c *SnapshotTaken) needs() FeatureLevel { return c.Snapshot.needs() }

func (c *SnapshotTaken) apply(tx *Tx) (any, error) {
	s := c.Snapshot
	r, known, err := tx.SnapshotRepository(s.Volume, s.Repository)
	if err != nil {
		return nil, err
	}
	if !known || !snapshotID.MatchString(s.ID) || !s.ExpiredAt.IsZero() || s.Damaged() ||
		tx.raw(bucketSnapshots, s.key()) != nil {
		return nil, errInvalidSnapshot
	}
	source, err := tx.SnapshotSource(&r)
	if err != nil {
		return nil, err
	}
	if source.Node != s.Node || source.Epoch != s.Epoch {
		return nil, fault.New(fault.Conflict,
			msg.New("The volume %s was moved or replaced during the snapshot. Try again.", s.Volume.Name))
	}
	v, err := tx.Volume(s.Volume)
	if err != nil {
		return nil, err
	}
	if r.Substitute && s.Reason != SnapshotManual || v.Review != nil && !source.Final {
		s.Reason = SnapshotSafety
	}
	if r.Failure = (SnapshotFailure{}); s.Reason != SnapshotSafety || tx.FeatureLevel() < Level7 {
		err = errors.Join(r.noteLosses(tx, &s), r.endAwaitingSnapshot(tx))
		r.RecoveryPoint, r.SkippedPoint, r.Changed, r.Substitute = s, time.Time{}, r.Stops != c.Stops, false
		if r.Repair == RepairSnapshot {
			r.Repair = RepairCheck
		}
	}
	err = errors.Join(err, r.describeOwner(tx))
	return nil, errors.Join(err, tx.put(bucketSnapshots, s.key(), s), r.save(tx))
}

func (r *SnapshotRepository) endAwaitingSnapshot(tx *Tx) error {
	v, err := tx.Volume(r.Volume)
	if err != nil || !v.AwaitsSnapshot || v.Repository != r.ID {
		return err
	}
	v.AwaitsSnapshot = false
	return v.save(tx)
}

// SnapshotFailed records a failed attempt, and notifies the volume's owner if there have been several.
type SnapshotFailed struct {
	Volume     VolumeRef
	Repository string
	Reason     msg.Text
	At         time.Time
}

// count adds the failure to a repository, and returns its reason as it is stored.
func (c *SnapshotFailed) count(r *SnapshotRepository) msg.Text {
	reason := msg.Truncate(c.Reason, maxSnapshotFailure)
	r.Failure = SnapshotFailure{Count: r.Failure.Count + 1, At: c.At, Reason: reason.String(), ReasonMsg: reason}
	return reason
}

func (c *SnapshotFailed) apply(tx *Tx) (any, error) {
	r, err := tx.CurrentRepository(c.Volume)
	if err != nil {
		return nil, err
	}
	if r.ID == "" || r.ID != c.Repository {
		return nil, c.applyToDeleted(tx)
	}
	reason := c.count(&r)
	if r.Failure.Count == FailingSnapshots {
		volumes := tx.Volumes()
		v, unreadable := volumes.Describe(c.Volume)
		text := msg.New("The last %d snapshots of the volume %s have failed. %s", FailingSnapshots, v.label(), reason)
		err = errors.Join(unreadable, volumes.notify(NoticeSnapshotsFailing, &v, text, c.At))
	}
	return nil, errors.Join(err, r.save(tx))
}
