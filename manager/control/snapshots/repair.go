package snapshots

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// damagedSuffix marks a file that was moved to the directory of the receipts, where restic does not see it.
	damagedSuffix = ".damaged"
	// repairRetry is the wait after a repair has failed, for example in a full store.
	repairRetry = 5 * time.Minute
	// sampleEvery is the time between two looks for vanished snapshots.
	sampleEvery = time.Minute
)

func isDamage(err error) bool { return errors.As(err, new(*repositoryError)) }

// repairs continues the repairs that were interrupted, verifies those that are complete, and looks for vanished
// snapshots.
func (l *leadership) repairs() {
	changed, stop := l.store.Watch(state.TopicSnapshots)
	defer stop()
	for sampled := time.Now(); l.ctx.Err() == nil; {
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
			_ = backoff.Sleep(l.ctx, repairRetry)
			continue
		}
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
	return l.repair(ctx, repo, nil)
}

// repair makes a repository safe for new snapshots, and records which of its snapshots can be read. cause is the damage
// that was just found, or nil to verify known damage again. It fails only if it cannot finish. The caller holds the
// claim.
func (l *leadership) repair(ctx context.Context, repo *repository, cause error) error {
	r, recorded, err := l.recordOf(repo)
	if err != nil || r.ID == "" || !l.cfg.Operations.Recorded() {
		return err
	}
	damage := r.Damage
	if cause != nil {
		damage = msg.OfError(userError(cause))
	}
	record := func(c state.SnapshotsVerified) error {
		c.Volume, c.Repository, c.At = r.Volume, r.ID, time.Now().UTC()
		_, err := l.cfg.Node.Propose(ctx, &c)
		return err
	}
	if r.Damage == "" { // the repair can take hours, and can be interrupted
		if err := record(state.SnapshotsVerified{Damage: damage, Partial: true}); err != nil {
			return err
		}
	}
	found, err := repo.repair(ctx, recorded)
	if err != nil {
		// A store that rejects writes can still serve a failover.
		newest, unknown := repo.unreadable(ctx, recorded, true, dumpArgs)
		if unknown == nil && len(newest) > 0 {
			unknown = record(state.SnapshotsVerified{Damage: damage, Unreadable: newest, Partial: true})
		}
		return errors.Join(err, unknown)
	}
	if r.Repair == state.RepairCheck && slices.Contains(found.Unreadable, r.RecoveryPoint.ID) {
		found.Unusable = true // another attempt would reuse the same data
	}
	if found.Damage != "" {
		l.cfg.Logger.Warn("snapshots are damaged", "project", r.Volume.Project, "volume", r.Volume.Name,
			"unreadable", len(found.Unreadable), "error", found.Damage.String())
	}
	return record(found)
}

// repair sets corrupt files aside, rebuilds the index, and returns the damage that remains.
func (r *repository) repair(ctx context.Context, recorded []state.Snapshot) (found state.SnapshotsVerified, err error) {
	if err := r.setAsideCorrupt(ctx); err != nil {
		return found, err
	}
	if err := r.checkKeys(ctx); isDamage(err) {
		for _, s := range recorded {
			found.Unreadable = append(found.Unreadable, s.ID)
		}
		found.Damage = msg.OfError(userError(err))
		files, err := r.list(ctx, dataFiles)
		found.Unusable = len(files) > 0 // otherwise, the next snapshot initializes it again
		return found, err
	} else if err != nil {
		return found, err
	}
	if err = r.restic(ctx, fullAccess, "rebuild-index"); isDamage(err) {
		err = r.restic(ctx, fullAccess, "repair", "index") // its name since restic 0.16
	}
	if err != nil {
		return found, err
	}
	test, damage := statsArgs, r.restic(ctx, readOnly, "check")
	if damage == nil { // a host can upload a pack whose hash is right and whose content is not
		test, damage = dumpArgs, r.restic(ctx, readOnly, "check", "--read-data")
	}
	if damage == nil {
		test, damage = nil, r.checkPresent(ctx, recorded)
	}
	if !isDamage(damage) {
		return found, damage
	}
	found.Damage = msg.OfError(userError(damage))
	found.Unreadable, err = r.unreadable(ctx, recorded, false, test)
	return found, err
}

// checkKeys returns a *repositoryError only if the repository can certainly not be opened, and not if this manager's
// restic is at fault.
func (r *repository) checkKeys(ctx context.Context) error {
	if exists, err := r.has(ctx, r.key("", configFile)); err != nil {
		return err
	} else if !exists {
		return errMissing(r.key("", configFile))
	}
	err := r.restic(ctx, readOnly, "cat", "config")
	if !isDamage(err) {
		return err
	}
	for _, sign := range []string{"ciphertext verification failed", "wrong password or no key found", "too short"} {
		if strings.Contains(err.Error(), sign) {
			return err
		}
	}
	return msg.Error(msg.OfError(err))
}

// checkPresent returns a *repositoryError if a snapshot that should exist has no file.
func (r *repository) checkPresent(ctx context.Context, recorded []state.Snapshot) error {
	files, err := r.ids(ctx, snapshotFiles)
	if err != nil {
		return err
	}
	for _, s := range recorded {
		if !files[s.ID] && s.ExpiredAt.IsZero() {
			return errMissing(r.key(snapshotFiles, s.ID))
		}
	}
	return nil
}

// statsArgs look up all data of a snapshot in the index, which must be repaired. dumpArgs read that data.
func statsArgs(id string) []string { return []string{"stats", "--mode", "raw-data", id} }
func dumpArgs(id string) []string  { return []string{"dump", id, "/"} }

// unreadable returns the snapshots that are missing, or for which restic fails with the arguments of test, which is
// optional. If newestOnly is set, it stops at the first snapshot that could be a recovery point.
func (r *repository) unreadable(ctx context.Context, recorded []state.Snapshot, newestOnly bool,
	test func(id string) []string) (ids []string, err error) {
	files, err := r.ids(ctx, snapshotFiles)
	if err != nil {
		return nil, err
	}
	for _, s := range recorded {
		err = nil
		if files[s.ID] && test != nil {
			err = r.restic(ctx, readOnly, test(s.ID)...)
		}
		switch {
		case !files[s.ID] || isDamage(err):
			ids = append(ids, s.ID)
		case err != nil:
			return nil, err
		case newestOnly && s.Reason != state.SnapshotSafety:
			return ids, nil
		}
	}
	return ids, nil
}

// setAsideCorrupt moves the files whose content does not match their names out of restic's sight. restic would
// otherwise reuse their data. They are kept, because most of a pack's content may be intact.
func (r *repository) setAsideCorrupt(ctx context.Context) error {
	for _, dir := range []string{keyFiles, snapshotFiles, indexFiles, dataFiles} {
		files, err := r.list(ctx, dir)
		if err != nil {
			return err
		}
		for _, f := range files {
			if !fileName.MatchString(path.Base(f.Key)) {
				continue
			}
			corrupt, err := blob.IsCorrupt(ctx, r.store, f.Key)
			if corrupt {
				err = r.setAside(ctx, dir, f)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *repository) setAside(ctx context.Context, dir string, f blob.Info) error {
	content, err := r.store.Get(ctx, f.Key, 0, -1)
	if err != nil {
		return err
	}
	defer content.Close()
	if err := r.store.Put(ctx, r.key(receiptFiles, dir+"-"+path.Base(f.Key)+damagedSuffix), content, f.Size); err != nil {
		return err
	}
	return r.store.Delete(ctx, f.Key)
}

// removeSetAside removes the corrupt files of a repository that is intact again.
func (r *repository) removeSetAside(ctx context.Context) error {
	files, err := r.list(ctx, receiptFiles)
	for _, f := range files {
		if err == nil && strings.HasSuffix(f.Key, damagedSuffix) {
			err = r.store.Delete(ctx, f.Key)
		}
	}
	return err
}
