package snapshots

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// sampleEvery is the time between two looks for vanished snapshots.
const sampleEvery = time.Minute

// repairRetries are the waits after failed repairs, for example in a full store. Each reads the whole repository.
var repairRetries = backoff.Policy{First: time.Minute, Max: 6 * time.Hour, Factor: 4}

// repairs continues the repairs that were interrupted, verifies those that are complete, and looks for vanished
// snapshots.
func (l *leadership) repairs() {
	changed, stop := l.store.Watch(state.TopicSnapshots)
	defer stop()
	for sampled, failures := time.Now(), 0; l.ctx.Err() == nil; {
		began := time.Now()
		var all []state.SnapshotRepository
		err := l.store.View(func(tx *state.Tx) (err error) {
			all, err = tx.SnapshotRepositories()
			return err
		})
		gap := max(houseGap, min(20*time.Since(began), scanEvery))
		for _, r := range all {
			if needsVerification(&r) {
				_, _ = l.cfg.Content.Await(l.ctx) // maintain reports the error
				err = errors.Join(err, l.maintain(l.ctx, &r, l.continueRepair))
			}
		}
		if time.Since(sampled) >= sampleEvery {
			sampled, err = time.Now(), errors.Join(err, l.markVanished(all))
		}
		if err != nil && l.ctx.Err() == nil {
			l.cfg.Logger.Warn("damaged snapshots cannot be repaired; retrying", "error", err)
			failures++
			_ = backoff.Sleep(l.ctx, repairRetries.Delay(failures))
			continue
		}
		failures = 0
		_ = backoff.Sleep(l.ctx, gap)
		select {
		case <-changed:
		case <-time.After(sampleEvery):
		case <-l.ctx.Done():
		}
	}
}

func needsVerification(r *state.SnapshotRepository) bool {
	return r.Repair == state.RepairIndex || r.Repair == state.RepairCheck
}

func (l *leadership) continueRepair(ctx context.Context, repo *repository) error {
	if r, _, err := l.recordOf(repo); err != nil || !needsVerification(&r) {
		return err
	}
	return l.repair(ctx, repo, repairOptions{})
}

// repairOptions say why a repository is repaired. The zero value verifies known damage again.
type repairOptions struct {
	// cause is damage that was just found.
	cause error
	// failed is the ID of the snapshot whose restore has found it, if any.
	failed string
	// full compares the hashes of all files, even if the damage is known.
	full bool
	// now means that a snapshot follows, so nothing may be deferred.
	now bool
}

// repairRun is one attempt to repair a repository.
type repairRun struct {
	*leadership
	repairOptions
	repo      *repository
	before    state.SnapshotRepository
	snapshots []state.Snapshot
}

// repair makes a repository safe for new snapshots, and records which of its snapshots can be read. It fails only if it
// cannot finish. The caller holds the claim.
func (l *leadership) repair(ctx context.Context, repo *repository, o repairOptions) error {
	r, recorded, err := l.recordOf(repo)
	if err != nil || r.ID == "" || !l.cfg.Operations.Recorded() {
		return err
	}
	run := repairRun{l, o, repo, r, recorded}
	damage := r.Damage
	if o.cause != nil { // the repair can take hours, and can be interrupted
		damage = msg.OfError(userError(o.cause))
		if err := run.record(ctx, state.SnapshotsVerified{Damage: damage, Partial: true}); err != nil {
			return err
		}
	}
	found, err := run.examine(ctx)
	if err != nil {
		// A store that rejects writes can still serve a failover.
		newest, unknown := repo.unreadable(ctx, recorded, true, repo.readAll)
		if unknown == nil && len(newest) > 0 {
			unknown = run.record(ctx, state.SnapshotsVerified{Damage: damage, Unreadable: newest, Partial: true})
		}
		return errors.Join(err, unknown)
	}
	if r.Repair == state.RepairCheck && slices.Contains(found.Unreadable, r.RecoveryPoint.ID) && run.canStoreAgain() {
		found.Unusable = true // another attempt would reuse the same data
	}
	if found.Damage != "" {
		l.cfg.Logger.Warn("snapshots are damaged", "project", r.Volume.Project, "volume", r.Volume.Name,
			"unreadable", len(found.Unreadable), "error", found.Damage.String())
	}
	return run.record(ctx, found)
}

func (r *repairRun) record(ctx context.Context, c state.SnapshotsVerified) error {
	c.Volume, c.Repository, c.At = r.repo.volume, r.repo.id, time.Now().UTC()
	_, err := r.cfg.Node.Propose(ctx, &c)
	return err
}

// canStoreAgain reports whether a Docker host has the volume's files, and could take their snapshot now.
func (r *repairRun) canStoreAgain() bool {
	u, err := r.usageOf(&r.before)
	return err == nil && r.reachable(u.source.Node) &&
		(r.now || !u.record.Substitute && r.OffOn(u.source.Node) == nil)
}

// examine returns the damage that remains after the repairs that are possible now.
func (r *repairRun) examine(ctx context.Context) (found state.SnapshotsVerified, err error) {
	if err := r.repo.checkKeys(ctx); isDamage(err) {
		return r.giveUp(ctx, err)
	} else if err != nil {
		return found, err
	}
	if r.cause != nil || r.full || r.before.IndexIsStale() {
		if found, err = r.removeCorrupt(ctx); err != nil || found.Damage != "" {
			return found, err
		}
	}
	if err = r.repo.restic(ctx, fullAccess, "rebuild-index"); isDamage(err) {
		err = r.repo.restic(ctx, fullAccess, "repair", "index") // its name since restic 0.16
	}
	if err != nil {
		return found, err
	}
	test, damage := r.repo.lookUp, r.repo.inspect(ctx, "check")
	if damage == nil { // a host can upload a pack whose hash is right and whose content is not
		test, damage = r.repo.readAll, r.repo.inspect(ctx, "check", "--read-data")
	}
	if damage == nil {
		test, damage = nil, r.repo.checkPresent(ctx, r.snapshots)
	}
	if !isDamage(damage) {
		return found, damage
	}
	found.Damage = msg.OfError(userError(damage))
	found.Unreadable, err = r.repo.unreadable(ctx, r.snapshots, false, test)
	return found, err
}

// giveUp describes a repository that cannot be opened. It is initialized again only if nothing of it could return from
// a copy of the store, because two master keys would then mix.
func (r *repairRun) giveUp(ctx context.Context, damage error) (found state.SnapshotsVerified, _ error) {
	for _, s := range r.snapshots {
		found.Unreadable = append(found.Unreadable, s.ID)
	}
	files, err := r.repo.list(ctx, dataFiles)
	found.Damage, found.Deferred = msg.OfError(userError(damage)), !r.canStoreAgain()
	found.Unusable = !found.Deferred && len(files)+len(r.snapshots) > 0
	return found, err
}

// removeCorrupt sets the corrupt files aside, or else returns why the repair ends here. A corrupt pack has intact data,
// too, so it stays until the volume can be stored again. A file that the disk cannot read is never removed, because the
// error may be temporary.
func (r *repairRun) removeCorrupt(ctx context.Context) (found state.SnapshotsVerified, _ error) {
	corrupt, failing, err := r.repo.findCorrupt(ctx)
	if err != nil || len(corrupt)+len(failing) == 0 {
		return found, err
	}
	damage := msg.OfError(userError(errCorrupt(slices.Concat(failing, corrupt)[0].Key)))
	hasPack := slices.ContainsFunc(corrupt, func(f blob.Info) bool {
		return strings.HasPrefix(f.Key, r.repo.prefix()+dataFiles)
	})
	if possible := r.canStoreAgain(); len(failing) > 0 || hasPack && !possible {
		found = state.SnapshotsVerified{Damage: damage, Deferred: true, Unusable: possible}
		found.Unreadable, err = r.repo.unreadable(ctx, r.snapshots, true, r.repo.readAll)
		if r.failed != "" {
			found.Unreadable = append(found.Unreadable, r.failed)
		}
		return found, err
	}
	err = r.record(ctx, state.SnapshotsVerified{Damage: damage, Partial: true})
	for _, f := range corrupt {
		if err == nil {
			err = r.repo.setAside(ctx, f)
		}
	}
	return found, err
}
