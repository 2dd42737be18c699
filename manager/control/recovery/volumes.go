package recovery

import (
	"cmp"
	"slices"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

const (
	// lateness is what a snapshot may take beyond two intervals before it counts as overdue.
	lateness = 15 * time.Minute
	// maxUnscheduled is how long changes may lack a snapshot on a site without a schedule.
	maxUnscheduled = 24 * time.Hour
)

// assessment holds what all volumes are judged by.
type assessment struct {
	now time.Time
	// interval is 0 without a schedule.
	interval time.Duration
	// off says why no snapshot can be restored.
	off      error
	vanished []state.Snapshot
	// instances are those of project.
	project   string
	instances []state.Instance
}

// writingSince returns since when a volume may be written to without a break.
func (a *assessment) writingSince(tx *state.Tx, v state.VolumeRef) (since time.Time, inUse bool, err error) {
	if a.project != v.Project { // the volumes are sorted by project
		a.project = v.Project
		a.instances, err = tx.InstancesIn(v.Project)
	}
	mounts := func(m spec.VolumeMount) bool { return m.Name == v.Name }
	for _, in := range a.instances {
		began := cmp.Or(in.Status.RunningSince, a.now)
		if in.MayWrite() && slices.ContainsFunc(in.Spec.Volumes, mounts) && (!inUse || began.Before(since)) {
			since, inUse = began, true
		}
	}
	return since, inUse, err
}

func (a *assessment) addTo(tx *state.Tx, out *site.Recovery) error {
	volumes, err := tx.RecordedVolumes()
	if err != nil {
		return err
	}
	for _, v := range volumes {
		r, _, err := tx.SnapshotRepository(v.VolumeRef, v.Repository)
		if err != nil {
			return err
		}
		if out.Volumes++; v.Lost {
			out.Lost++
		}
		if len(v.Copies) > 0 {
			out.Conflicts++
		}
		if a.off != nil {
			continue
		}
		// A restored snapshot may be old, but has the volume's files as of the restore.
		point := slices.MaxFunc([]time.Time{r.RecoveryPoint.Time, r.Replaced.At}, time.Time.Compare)
		var behind time.Time
		var inUse bool
		if r.RecoveryPoint.ID != "" {
			if behind, inUse, err = a.writingSince(tx, v.VolumeRef); err != nil {
				return err
			}
		}
		changed := !v.Lost && (r.Changed || r.RecoveryPoint.Epoch != v.Epoch)
		if changed || inUse && point.After(behind) {
			behind = point
		}
		if r.Damage != "" && tx.FeatureLevel() < state.Level7 { // which does not mark the affected snapshots
			r.Repair = state.RepairIndex
		}
		if problem, remedy := a.judge(&v, &r, behind); problem != "" {
			project, _, err := tx.Project(v.Project)
			if err != nil {
				return err
			}
			out.Exceptions = append(out.Exceptions, site.RecoveryException{
				Kind:    client.ExceptionVolume,
				Project: v.Project,
				Name:    v.Name,
				Subject: cmp.Or(project.Title, r.ProjectTitle, v.Project) + " / " + v.Name,
				Problem: problem,
				Remedy:  remedy,
				Page:    "/volumes/detail/" + v.Project + "/" + v.Name,
			})
			continue
		}
		out.RecoverableVolumes++
		if (changed || inUse) && (out.OldestPoint.IsZero() || point.Before(out.OldestPoint)) {
			out.OldestPoint = point
		}
	}
	return nil
}

// judge returns why a volume is not recoverable, if it is not. behind is since when it may have changes that its
// recovery point lacks, or the zero time.
func (a *assessment) judge(v *state.Volume, r *state.SnapshotRepository, behind time.Time) (problem, remedy msg.Text) {
	limit, snapshot := 2*a.interval+lateness, msg.Text("Take a snapshot, and check that its Docker host is up.")
	if a.interval == 0 {
		limit, snapshot = maxUnscheduled, "Take a snapshot, and enable scheduled snapshots."
	}
	if f := r.Failure; f.Count > 0 {
		snapshot = msg.New("Fix the cause of the last failure, and take a snapshot: %s", msg.Stored(f.Reason, f.ReasonMsg))
	}
	vanished := slices.ContainsFunc(a.vanished, func(s state.Snapshot) bool { return s.ID == r.RecoveryPoint.ID })
	switch {
	case v.Undecided():
		return "Kiosc cannot tell which of its copies is the newest.", "Choose a copy on the volume's page."
	case vanished:
		return "Its recovery point is missing from the content store.", "Run \"kiosc store verify\"."
	case r.Unprotected() && v.Lost:
		return "It is lost, and its snapshots are damaged.",
			"Restore the content store from a copy and verify it, or restore an earlier snapshot."
	case r.Unprotected():
		return "Its snapshots are damaged.", msg.Join(" ", "Kiosc stores the files again automatically.", snapshot)
	case r.RecoveryPoint.ID == "" && v.Lost:
		return "It is lost and has no recovery point.", "Import its files, or delete it."
	case r.RecoveryPoint.ID == "":
		return "It has no recovery point.", snapshot
	case r.Substitute:
		return "It was replaced with an empty one, and gets no scheduled snapshots.",
			"Restore its recovery point, or take a snapshot to keep the new files."
	case r.RecoveryPoint.Incomplete():
		return "Its recovery point is incomplete.", "Its owner must rename or remove the unreadable paths."
	case !behind.IsZero() && a.now.Sub(behind) > limit:
		return msg.New("Its changes since %s have no snapshot.", msg.Moment(behind)), snapshot
	}
	return "", ""
}
