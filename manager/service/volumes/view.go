package volumes

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// Volume is a volume as an actor may see it.
type Volume struct {
	state.VolumeInfo
	Status client.VolumeStatus
	// Host has the current copy. It is the zero Node if there is none.
	Host  state.Node
	Size  *int64 // nil until it is measured
	Limit int64  // 0 for none

	// RecoveryPoint is the snapshot that a failover or a restore without an ID uses. RecoveryWarning says why it does
	// not stand for the current files.
	RecoveryPoint   *Snapshot
	RecoveryWarning msg.Text
	// Unprotected means that damage in the store affects, or may affect, the newest recovery point.
	Unprotected bool
	// AwaitsSnapshot means that restored or imported files are about to get their first snapshot.
	AwaitsSnapshot bool
	// FinalSnapshot means that a deletion would take a snapshot first.
	FinalSnapshot bool
	// Kept are the hosts that keep the files of a deleted volume with this name until it has its final snapshot.
	// KeptProblem says why the last attempt has failed.
	Kept        []client.VolumeConflict
	KeptProblem msg.Text
	// FormerProjectTitle is set for a deleted volume of a deleted project.
	FormerProjectTitle string
	// Repository tells apart the deleted volumes that had the same name.
	Repository string
	// SnapshotsOff means that none can be taken. SnapshotProblem then says why, and otherwise why the last one failed.
	SnapshotsOff     bool
	SnapshotProblem  msg.Text
	RecoverableUntil time.Time

	Conflicts []client.VolumeConflict
	// Review says why it is unclear which copy is the newest, after the restore of a backup. Undecided means that Kiosc
	// waits for a user's choice.
	Review    msg.Text
	Undecided bool
	// Transfer is the current or last one, if any.
	Transfer *Transfer
	// CannotMove says why the volume cannot leave a host that is being drained. Stays means that a drain does not
	// wait for it, because the cluster has no means to move it.
	CannotMove msg.Text
	Stays      bool

	// Lists omit the remaining fields. Snapshots are sorted newest first.
	Snapshots []Snapshot
	Can       Permissions
	// Member means that the actor may see the project's containers.
	Member bool
	// Targets are the other hosts that are up and active, for those who may move the volume.
	Targets []state.Node
}

// Snapshot is a snapshot of a volume, or of a deleted one with the same name and owner.
type Snapshot struct {
	state.Snapshot
	OfDeleted bool
}

// snapshotView omits the names of unreadable files, which authorize adds for those who may read the volume.
func snapshotView(s state.Snapshot, ofDeleted bool) *Snapshot {
	s.Omission = ""
	return &Snapshot{s, ofDeleted}
}

// KeptUntil returns how long the snapshot is kept because most files were lost after it, or the zero time.
func (s *Snapshot) KeptUntil() time.Time {
	if s.LossAt.IsZero() || s.OfDeleted {
		return time.Time{}
	}
	return s.LossAt.Add(state.KeepBeforeLoss)
}

// Pattern returns the name as containers write it, with spec.UserPlaceholder.
func (v *Volume) Pattern() string {
	if !v.Personal() {
		return v.Name
	}
	return strings.Replace(v.Name, v.Owner.ID, spec.UserPlaceholder, 1)
}

// HasData reports whether a Docker host has a current copy, although it may be down.
func (v *Volume) HasData() bool { return v.Host.ID != "" }

// FinalPending reports whether the volume is deleted, and its last changes are in no snapshot yet.
func (v *Volume) FinalPending() bool { return v.Status == client.VolumeDeleted && len(v.Kept) > 0 }

// Recorded reports whether the volume exists or is lost.
func (v *Volume) Recorded() bool { return v.HasData() || v.Status == client.VolumeLost }

// known is false for a name that no volume has, had or is about to have.
func (v *Volume) known() bool { return v.Status != client.VolumeNotCreated || v.Transfer != nil }

// reader builds views in one transaction, and caches what many volumes have in common.
type reader struct {
	*Service
	tx      *state.Tx
	actor   auth.Actor
	volumes *state.Volumes
	nodes   map[string]state.Node
	access  map[string]*access         // by project
	mounted map[string]map[string]bool // project, volume name → an active instance mounts it
	held    map[state.VolumeRef][]state.VolumeDeletion
}

func (s *Service) read(a auth.Actor, f func(*reader) error) error {
	return s.store.View(func(tx *state.Tx) error {
		r, err := s.newReader(tx, a)
		if err != nil {
			return err
		}
		return f(r)
	})
}

func (s *Service) newReader(tx *state.Tx, a auth.Actor) (*reader, error) {
	r := &reader{
		Service: s,
		tx:      tx,
		actor:   a,
		volumes: tx.Volumes(),
		nodes:   make(map[string]state.Node),
		access:  make(map[string]*access),
		mounted: make(map[string]map[string]bool),
		held:    make(map[state.VolumeRef][]state.VolumeDeletion),
	}
	agents, err := tx.Agents()
	if err != nil {
		return nil, err
	}
	for _, n := range agents {
		r.nodes[n.ID] = n
	}
	held, err := tx.HeldVolumeDeletions()
	for _, d := range held {
		r.held[d.Volume] = append(r.held[d.Volume], d)
	}
	return r, err
}

func (r *reader) accessTo(project string) (in *access, err error) {
	if in = r.access[project]; in == nil {
		in, err = accessTo(r.tx, r.actor, project)
		r.access[project] = in
	}
	return in, err
}

func (r *reader) inUse(ref state.VolumeRef) (bool, error) {
	if names, cached := r.mounted[ref.Project]; cached {
		return names[ref.Name], nil
	}
	names := make(map[string]bool)
	instances, err := r.tx.InstancesIn(ref.Project)
	for _, in := range instances {
		for _, m := range in.Spec.Volumes {
			names[m.Name] = names[m.Name] || in.Status.Active()
		}
	}
	r.mounted[ref.Project] = names
	return names[ref.Name], err
}

// current describes the volume that has a name now. Its status is VolumeNotCreated if there is none.
func (r *reader) current(info state.VolumeInfo) (v Volume, err error) {
	v = Volume{VolumeInfo: info, Status: client.VolumeNotCreated}
	record, err := r.tx.Volume(v.VolumeRef)
	if err != nil {
		return v, err
	}
	switch used, err := r.inUse(v.VolumeRef); {
	case err != nil:
		return v, err
	case record.Lost:
		v.Status = client.VolumeLost
	case record.Host == "" || record.Reserved:
	case r.nodes[record.Host].Health == state.Down:
		v.Status, v.Host = client.VolumeHostDown, r.nodes[record.Host]
	case used && !record.Undecided(): // its instances only wait
		v.Status, v.Host = client.VolumeInUse, r.nodes[record.Host]
	default:
		v.Status, v.Host = client.VolumeAvailable, r.nodes[record.Host]
	}
	for _, id := range record.Copies {
		if n, known := r.nodes[id]; known {
			v.Conflicts = append(v.Conflicts,
				client.VolumeConflict{Host: n.Name, HostID: id, Reachable: n.Health != state.Down})
		}
	}
	v.Review, v.Undecided = record.ReviewText(), record.Undecided()
	size, err := r.volumes.Size(&v.VolumeInfo)
	if err != nil {
		return v, err
	}
	if v.Limit = size.Limit; !size.MeasuredAt.IsZero() {
		v.Size = &size.Bytes
	}
	repository, err := r.tx.CurrentRepository(v.VolumeRef)
	if err != nil {
		return v, err
	}
	if point := repository.RecoveryPoint; point.ID != "" {
		v.RecoveryPoint = snapshotView(point, point.Repository != repository.ID)
	}
	v.AwaitsSnapshot = record.AwaitsSnapshot && !record.Partial && v.HasData()
	v.RecoveryWarning, v.Unprotected = recoveryWarning(&record, &repository), repository.Unprotected()
	if v.FinalSnapshot, err = r.tx.GetsFinalSnapshot(&record); err != nil {
		return v, err
	}
	if err := r.addKept(&v, ""); err != nil {
		return v, err
	}
	if failure := repository.Failure; failure.Count > 0 {
		v.SnapshotProblem = msg.New("The last snapshot failed: %s", msg.Stored(failure.Reason, failure.ReasonMsg))
	}
	t, err := r.tx.TransferOf(v.VolumeRef)
	v.Transfer = r.transfer(&t)
	v.CannotMove, v.Stays = r.cannotMove(&v, &t)
	return v, err
}

func recoveryWarning(record *state.Volume, repository *state.SnapshotRepository) msg.Text {
	switch {
	case repository.Substitute:
		return "The volume was lost and replaced with an empty one. Its recovery point still holds the lost files, " +
			"and scheduled snapshots are suspended. Restore it, or take a snapshot to keep the new files instead."
	case repository.Repair == state.RepairIndex && repository.SkippedPoint.IsZero():
		return "The content store is damaged, so the recovery point may be unreadable. Kiosc is checking and " +
			"repairing the snapshots."
	case repository.Unprotected() && repository.RecoveryPoint.ID == "":
		return "The recovery point is damaged, and no earlier one is readable. The volume is unprotected until " +
			"Kiosc has stored its files again."
	case repository.Unprotected():
		return msg.New("The snapshot of %s is damaged, so the recovery point is an earlier one. Later changes are "+
			"unprotected until Kiosc has stored the files again.", msg.Moment(repository.SkippedPoint))
	case repository.RecoveryPoint.Incomplete():
		return msg.New("The recovery point is incomplete. Paths that could not be read: %d. Rename or remove them, "+
			"and take a snapshot.", repository.RecoveryPoint.Omitted)
	case repository.RecoveryPoint.ID == "" && (record.AwaitsSnapshot || !repository.Replaced.At.IsZero()):
		return "The current files have no snapshot yet, so the volume has no recovery point and is not restored " +
			"automatically."
	}
	return ""
}

// addKept adds the hosts that keep deleted files with the volume's name and owner. repository is optional, and selects
// one deleted volume.
func (r *reader) addKept(v *Volume, repository string) error {
	for _, d := range r.held[v.VolumeRef] {
		of, known, err := r.tx.SnapshotRepository(d.Volume, d.Repository)
		if err != nil {
			return err
		}
		if !known || of.Erased || repository != "" && of.ID != repository || of.Owner != "" && of.Owner != v.Owner.ID {
			continue
		}
		n := r.nodes[d.Node]
		v.Kept = append(v.Kept, client.VolumeConflict{Host: n.Name, HostID: n.ID, Reachable: n.Health != state.Down})
		if failure := of.Failure; failure.Count > 0 {
			v.KeptProblem = msg.New("The final snapshot failed: %s", msg.Stored(failure.Reason, failure.ReasonMsg))
		}
	}
	return nil
}

// deletedInfo corrects the owner of a deleted volume. Its record is gone, so the repository knows the owner best.
func deletedInfo(info state.VolumeInfo, repository *state.SnapshotRepository) state.VolumeInfo {
	if repository.Owner != "" && repository.Owner != info.Owner.ID {
		info.Owner, info.Containers = state.User{ID: repository.Owner, Name: repository.OwnerName}, nil
	}
	return info
}

// deleted describes the deleted volume of a repository. It counts as recoverable only once its files are saved.
func (r *reader) deleted(info state.VolumeInfo, repository *state.SnapshotRepository) (Volume, error) {
	v := Volume{VolumeInfo: deletedInfo(info, repository), Status: client.VolumeDeleted, Repository: repository.ID}
	if v.ProjectTitle == "" {
		v.FormerProjectTitle = repository.ProjectTitle
	}
	err := r.addKept(&v, repository.ID)
	if point := repository.RecoveryPoint; point.ID != "" {
		v.RecoveryPoint = snapshotView(point, true)
	}
	if v.RecoveryPoint != nil && !v.FinalPending() {
		v.Size, v.RecoverableUntil = &v.RecoveryPoint.Bytes, r.recoverableUntil(repository.DeletedAt)
	}
	return v, err
}

// lastDeleted returns the repository that stands for a name without a volume: one whose files are kept, or else the one
// with the newest snapshot. It is nil if nothing is left.
func (r *reader) lastDeleted(repositories []state.SnapshotRepository) (last *state.SnapshotRepository, _ error) {
	var newest time.Time
	for i := range repositories {
		one := &repositories[i]
		held := func(d state.VolumeDeletion) bool { return d.Repository == one.ID }
		if !one.Erased && slices.ContainsFunc(r.held[one.Volume], held) {
			return one, nil
		}
		snapshots, err := r.tx.SnapshotsIn(one.ID)
		if err != nil {
			return nil, err
		}
		if len(snapshots) > 0 && (last == nil || snapshots[0].Time.After(newest)) {
			last, newest = one, snapshots[0].Time
		}
	}
	return last, nil
}

// recoverableUntil accepts a zero time for a deletion that the leader has yet to notice.
func (s *Service) recoverableUntil(deletedAt time.Time) time.Time {
	return cmp.Or(deletedAt, time.Now().UTC().Truncate(time.Minute)).Add(s.cfg.Snapshots.KeepDeleted())
}

// detail describes a name with all of its snapshots. If no volume has it now, that is the latest deleted one.
func (r *reader) detail(ref state.VolumeRef) (v Volume, err error) {
	info, err := r.volumes.Describe(ref)
	if err != nil {
		return v, err
	}
	if v, err = r.current(info); err != nil {
		return v, err
	}
	repositories, err := r.tx.RepositoriesOf(ref)
	if err != nil {
		return v, err
	}
	if v.Status == client.VolumeNotCreated {
		last, err := r.lastDeleted(repositories)
		if err != nil {
			return v, err
		}
		if last != nil {
			gone, err := r.deleted(info, last)
			if err != nil {
				return v, err
			}
			gone.Transfer, gone.Limit = v.Transfer, v.Limit
			v = gone
		}
	}
	for _, repository := range repositories {
		if repository.Owner != "" && repository.Owner != v.Owner.ID {
			continue
		}
		deleted, err := r.tx.VolumeIsDeleted(&repository)
		if err != nil {
			return v, err
		}
		snapshots, err := r.tx.SnapshotsIn(repository.ID)
		if err != nil {
			return v, err
		}
		for _, one := range snapshots {
			v.Snapshots = append(v.Snapshots, Snapshot{one, deleted})
		}
	}
	slices.SortStableFunc(v.Snapshots, func(a, b Snapshot) int { return b.Time.Compare(a.Time) })
	return v, nil
}

// authorize returns a volume if the actor may see it and may do something with it. The volume need not exist.
func (s *Service) authorize(a auth.Actor, ref state.VolumeRef, allowed action) (v Volume, err error) {
	if a.User.ID != "" {
		ref.Name = strings.Replace(ref.Name, spec.UserPlaceholder, a.User.ID, 1)
	}
	if !ref.Valid() {
		return v, errNoVolume
	}
	err = s.read(a, func(r *reader) error {
		in, err := r.accessTo(ref.Project)
		if err != nil {
			return err
		}
		if v, err = r.detail(ref); err != nil {
			return err
		}
		if !in.sees(v.Owner.ID) || in.deleted && !v.known() {
			return errNoVolume
		}
		v.Can = in.permissions(&v)
		for i, one := range v.Snapshots {
			if !v.Can.Export {
				v.Snapshots[i].Omission = ""
			} else if v.RecoveryPoint != nil && v.RecoveryPoint.ID == one.ID {
				v.RecoveryPoint.Omission = one.Omission
			}
		}
		v.Member = in.can(auth.ViewContainer)
		for _, n := range r.nodes {
			if v.Can.Move && n.ID != v.Host.ID && n.Health != state.Down && n.Availability != state.Draining {
				v.Targets = append(v.Targets, n)
			}
		}
		slices.SortFunc(v.Targets, func(a, b state.Node) int { return human.Compare(a.Name+a.ID, b.Name+b.ID) })
		return allowed(in, &v)
	})
	if err != nil {
		return Volume{}, err
	}
	return v, nil
}

// find is authorize for a volume that exists, is lost, can be recovered or is being created.
func (s *Service) find(a auth.Actor, ref state.VolumeRef, allowed action) (Volume, error) {
	v, err := s.authorize(a, ref, allowed)
	if err == nil && !v.known() {
		return Volume{}, errNoVolume
	}
	return v, err
}

// Get returns a volume with its snapshots. Here and in all other methods, spec.UserPlaceholder in the name stands for
// the actor.
func (s *Service) Get(a auth.Actor, ref state.VolumeRef) (Volume, error) {
	v, err := s.find(a, ref, (*access).view)
	if err != nil {
		return v, err
	}
	off := s.cfg.Snapshots.Off()
	if off == nil && (v.Status == client.VolumeAvailable || v.Status == client.VolumeInUse) {
		off = s.cfg.Snapshots.OffOn(v.Host.ID)
	}
	if off != nil {
		v.SnapshotsOff, v.AwaitsSnapshot = true, false
	}
	if off != nil && v.KeptProblem == "" { // which has the same cause
		v.SnapshotProblem = msg.OfError(off)
	}
	return v, nil
}
