package snapshots

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/operation"
)

const (
	// jobTimeout ends a snapshot or restore that still makes progress. Stalled ones end much earlier.
	jobTimeout = 24 * time.Hour
	// maxPause is how long an app may be paused. The snapshot then continues while the app runs.
	maxPause = 2 * time.Minute
	// maxDefaultPause applies if only the site's default asks for the pause.
	maxDefaultPause = 30 * time.Second
	// maxOmission limits what a host says about unreadable paths, in bytes.
	maxOmission = 1000
	// cleanupTimeout limits the removal of a failed snapshot's files.
	cleanupTimeout = 5 * time.Minute
)

// ensureRecord gives the volume a repository if it has none.
func (l *leadership) ensureRecord(ctx context.Context, r *state.SnapshotRepository) error {
	if r.ID != "" {
		return nil
	}
	created, err := l.cfg.Node.Propose(ctx, &state.SnapshotRepositoryCreated{ID: uuid.NewString(), Volume: r.Volume})
	if err == nil {
		*r = created.(state.SnapshotRepository)
	}
	return err
}

// userError turns the failure of a job into a sentence.
func userError(err error) error {
	if err == nil || errors.As(err, new(*fault.Error)) || errors.Is(err, context.Canceled) {
		return err
	}
	text := msg.Capitalize(msg.OfError(err))
	if !strings.HasSuffix(text.String(), ".") {
		text = msg.New("%s.", text)
	}
	if errors.Is(err, transfer.ErrUnsupported) { // retrying does not help
		return fault.New(fault.Conflict, text)
	}
	return fault.New(fault.Unavailable, text)
}

// usage is what the state says about a volume that is about to be read.
type usage struct {
	record   state.SnapshotRepository
	source   state.SnapshotSource
	inUse    bool
	pausing  bool // a container asks for it
	optedOut bool // a container ignores the site's defaults
}

func (l *leadership) usageOf(r *state.SnapshotRepository) (u usage, err error) {
	err = l.store.View(func(tx *state.Tx) error {
		var known bool
		if u.record, known, err = tx.SnapshotRepository(r.Volume, r.ID); err != nil || !known || u.record.Erased {
			return cmp.Or(err, errErased)
		}
		if u.source, err = tx.SnapshotSource(&u.record); err != nil || u.source.Final {
			return err
		}
		instances, err := tx.InstancesIn(r.Volume.Project)
		for _, in := range instances {
			if in.MayWrite() && slices.ContainsFunc(in.Spec.Volumes, func(v spec.VolumeMount) bool {
				return v.Name == r.Volume.Name
			}) {
				c, _, unreadable := tx.Container(in.Container) // an instance can run an earlier revision
				u.inUse, u.pausing, err = true, u.pausing || c.Spec.SnapshotPause, errors.Join(err, unreadable)
				u.optedOut = u.optedOut || c.Spec.IgnoreSnapshotDefaults
			}
		}
		return err
	})
	return u, err
}

// take takes a snapshot and finishes its operation, or records why it has failed. The caller holds the claim.
func (l *leadership) take(ctx context.Context, run *snapshotRun, r state.SnapshotRepository) error {
	before, err := l.usageOf(&r)
	if err != nil {
		return err
	}
	repo, err := l.open(&r)
	if err != nil {
		return err
	}
	s := state.Snapshot{Volume: r.Volume, Repository: r.ID, Reason: run.Input.Reason, Node: before.source.Node,
		Epoch: before.source.Epoch}
	if s.Reason == state.SnapshotSafety && !l.cfg.Operations.Recorded() {
		s.Reason = state.SnapshotManual // feature level 6 has no such reason
	}
	if before.record.Substitute && s.Reason != state.SnapshotManual {
		s.Reason = state.SnapshotSafety // as the state records it, so that the receipt agrees
	}
	if before.record.IndexIsStale() {
		if before.record, err = l.repairFirst(ctx, repo); err != nil {
			return l.noteFailure(ctx, &r, before.source, userError(err))
		}
	}
	server := newServer(repo, appendOnly)
	if err := l.backUp(ctx, run, server, &s, before); err != nil {
		l.discard(server, &r)
		return l.noteFailure(ctx, &r, before.source, userError(err))
	}
	after, _ := l.usageOf(&r) // the command repeats the checks
	s.Consistent = s.Consistent || !before.inUse && !after.inUse && after.record.Stops == before.record.Stops
	if _, err := run.Finish(operation.Outcome[state.Snapshot]{
		Result: s,
		Effect: &state.SnapshotTaken{Snapshot: s, Stops: before.record.Stops},
		Event:  takenEvent(run.Operation.Event, &s),
	}); err != nil {
		if fault.CodeOf(err) == fault.Conflict { // otherwise, the command may still be applied
			l.discard(server, &r)
		}
		return err
	}
	if err := errors.Join(repo.putReceipt(l.ctx, s), l.describeLoss(l.ctx, repo, &s), l.describe(l.ctx, repo),
		l.expire(l.ctx, repo)); err != nil {
		l.cfg.Logger.Warn("garbage collection must complete a snapshot", "volume", r.Volume.Name, "error", err)
	}
	return nil
}

// repairFirst makes a damaged repository ready for a snapshot, and returns its new record.
func (l *leadership) repairFirst(ctx context.Context, repo *repository) (state.SnapshotRepository, error) {
	if err := l.repair(ctx, repo, repairOptions{now: true}); err != nil {
		return state.SnapshotRepository{}, err
	}
	u, err := l.usageOf(&state.SnapshotRepository{ID: repo.id, Volume: repo.volume})
	if err != nil || u.record.IndexIsStale() {
		return u.record, fault.New(fault.Unavailable, "The volume's snapshots are being repaired. Try again later.")
	}
	return u.record, nil
}

// backUp runs restic on the host, and completes s. A first pass keeps a pause short, because the second one reads only
// the files that have changed since. By default, there is no second pass if nothing has changed during the first.
func (l *leadership) backUp(ctx context.Context, run *snapshotRun, server *server, s *state.Snapshot, u usage) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	repo, pause := server.repo, u.inUse && (run.Input.Pause || u.pausing)
	report := func(p transfer.Progress) {
		run.Report(operation.Progress{Step: "Reading the files", Bytes: max(0, p.Done), TotalBytes: max(0, p.Total)})
	}
	report(transfer.Progress{})
	if reachable, _ := l.cfg.Hosts.Reachable(s.Node); !reachable {
		return msg.Error(msg.New("the Docker host %s cannot be reached", l.store.NodeName(s.Node)))
	}
	if err := repo.initialize(ctx); err != nil {
		return err
	}
	job := transfer.TakeSnapshot{
		Volume:        transfer.Volume{Project: s.Volume.Project, Name: s.Volume.Name},
		Password:      repo.password,
		DetectChanges: u.inUse && !pause,
		// The files are discarded after a safety or final snapshot.
		AllowIncomplete: l.cfg.Operations.Recorded() && s.Reason != state.SnapshotSafety && !u.source.Final,
	}
	reread := u.record.Repair != "" || u.record.Damage != "" && !l.cfg.Operations.Recorded()
	if ok, _ := repo.has(ctx, repo.key(snapshotFiles, u.record.RecoveryPoint.ID)); ok && !reread {
		job.Parent = u.record.RecoveryPoint.ID
	}
	pass := func() (err error) {
		var result transfer.SnapshotResult
		job.Time = time.Now().UTC()
		call := transfer.Call{Job: job, Result: &result, Progress: report,
			Private: u.record.Owner != "" || l.store.MayBePersonal(s.Volume)}
		if err := server.run(ctx, l.cfg.Hosts, s.Node, call); err != nil {
			return err
		}
		s.Time, s.Files, s.Bytes, s.Added = job.Time, max(0, result.Files), max(0, result.Bytes), server.added
		if result.Omitted > 0 && !job.AllowIncomplete {
			return msg.Error("the Docker host has stored an incomplete snapshot")
		}
		s.Consistent = job.Pause > 0 && result.Paused || job.DetectChanges && result.Unchanged
		if s.Omitted, s.Omission = max(0, result.Omitted), ""; s.Incomplete() {
			s.Omission = human.Truncate(human.Sanitize(result.Omission), maxOmission)
		}
		s.ID, err = server.takeSnapshotID()
		return err
	}
	switch err := pass(); {
	case err != nil:
		return err
	case pause:
		job.Pause = maxPause
	case u.inUse && !s.Consistent && !u.optedOut && l.settings().Pause && l.cfg.Operations.Recorded():
		job.Pause = maxDefaultPause
	default:
		return nil
	}
	job.Parent, job.DetectChanges = s.ID, false
	if err := pass(); err != nil {
		return err
	}
	return repo.store.Delete(ctx, repo.key(snapshotFiles, job.Parent))
}

// discard removes what a job has uploaded for a snapshot that does not count. That frees a full store, and keeps a
// host's unaccepted files from affecting other snapshots.
func (l *leadership) discard(server *server, r *state.SnapshotRepository) {
	ctx, cancel := context.WithTimeout(l.ctx, cleanupTimeout)
	defer cancel()
	if err := server.undo(ctx); err != nil && l.ctx.Err() == nil {
		_, noted := l.cfg.Node.Propose(l.ctx,
			&state.SnapshotsMaintained{Volume: r.Volume, Repository: r.ID, Garbage: true})
		l.cfg.Logger.Warn("the files of a failed snapshot are left for garbage collection", "volume", r.Volume.Name,
			"error", errors.Join(err, noted))
	}
}

// noteFailure records a failure, unless the snapshot was canceled or its volume has moved or is gone.
func (l *leadership) noteFailure(ctx context.Context, r *state.SnapshotRepository, source state.SnapshotSource,
	cause error) error {
	if ctx.Err() != nil || errors.Is(cause, errNotLeading) {
		return cause
	}
	if now, err := l.usageOf(r); err != nil || now.source != source {
		return cmp.Or(err, cause)
	}
	l.cfg.Logger.Warn("a snapshot failed", "project", r.Volume.Project, "volume", r.Volume.Name, "error", cause)
	_, _ = l.cfg.Node.Propose(ctx, &state.SnapshotFailed{ // the cause matters more to the caller
		Volume:     r.Volume,
		Repository: r.ID,
		Reason:     msg.OfError(cause),
		At:         time.Now().UTC(),
	})
	return cause
}
