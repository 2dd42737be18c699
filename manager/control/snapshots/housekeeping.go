package snapshots

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

const (
	// houseGap separates two rounds of housekeeping, and houseRetry follows one that has failed.
	houseGap   = time.Second
	houseRetry = 2 * time.Second
	// houseTimeout limits a round. The next one continues it.
	houseTimeout = time.Hour
	// maxAdopted limits the snapshots in one command.
	maxAdopted = 1000
)

// keepHouse does what cannot wait for garbage collection: adoption after a restore, erasure, and noting deletions.
func (l *leadership) keepHouse() {
	changed, stop := l.store.Watch(state.TopicSnapshots, state.TopicContainers)
	defer stop()
	for delay := houseRetry; l.ctx.Err() == nil; {
		began, gap, wait := time.Now(), houseGap, scanEvery
		if err := l.houseRound(); err == nil {
			delay = houseRetry
		} else if l.ctx.Err() == nil {
			if delay == houseRetry && !errors.Is(err, errLater) {
				l.cfg.Logger.Warn("the snapshots in the content store cannot be updated; retrying", "error", err)
			}
			gap, wait, delay = delay, 0, min(delay+houseRetry, scanEvery)
		}
		select {
		case <-time.After(max(gap, min(20*time.Since(began), scanEvery/3))):
		case <-l.ctx.Done():
		}
		select {
		case <-time.After(wait):
		case <-changed:
		case <-l.ctx.Done():
		}
	}
}

func (l *leadership) houseRound() error {
	ctx, cancel := context.WithTimeout(l.ctx, houseTimeout)
	defer cancel()
	var adopting, early bool
	var erased, deleted, outdated []state.SnapshotRepository
	described := make(map[string]descriptor)
	err := l.store.View(func(tx *state.Tx) error {
		adopting, early = tx.SnapshotAdoptionPending(), tx.AwaitsLevel7()
		all, err := tx.SnapshotRepositories()
		held, unreadable := tx.HeldRepositories()
		err = errors.Join(err, unreadable)
		for _, r := range all {
			gone, unreadable := tx.VolumeIsDeleted(&r)
			switch err = errors.Join(err, unreadable); {
			case r.Erased:
				erased = append(erased, r)
			case gone && r.DeletedAt.IsZero() && !held[r.ID]:
				deleted = append(deleted, r)
			case r.DeletedAt.IsZero() && r.Replaced.At.IsZero(): // each snapshot writes the rest
			case l.described[r.ID] == descriptorOf(&r):
				described[r.ID] = l.described[r.ID]
			default:
				outdated = append(outdated, r)
			}
		}
		return err
	})
	if err != nil {
		return err
	}
	l.described = described
	for _, r := range erased {
		err = errors.Join(err, l.erase(ctx, &r))
	}
	for _, r := range deleted {
		err = errors.Join(err, l.noteDeletion(ctx, &r))
	}
	switch {
	case adopting && early:
		return errors.Join(err, errLater)
	case adopting: // the store's descriptors are newer than the records
		return errors.Join(err, l.adoptAll(ctx))
	}
	for _, r := range outdated {
		err = errors.Join(err, l.updateDescriptor(ctx, &r))
	}
	return err
}

// errLater has a round repeated soon, although nothing has failed.
var errLater = errors.New("housekeeping must wait")

func (l *leadership) erase(ctx context.Context, r *state.SnapshotRepository) error {
	return l.with(ctx, claim{purpose: forErasure, repository: r.ID}, func(ctx context.Context) error {
		repo, err := l.open(r)
		if err == nil {
			err = repo.remove(ctx)
		}
		if err == nil {
			_, err = l.cfg.Node.Propose(ctx, &state.SnapshotRepositoryRemoved{Volume: r.Volume, Repository: r.ID})
		}
		return err
	})
}

// noteDeletion starts the retention period of a deleted volume.
func (l *leadership) noteDeletion(ctx context.Context, r *state.SnapshotRepository) error {
	if !l.cfg.ClockRight() {
		return nil
	}
	_, err := l.cfg.Node.Propose(ctx, &state.SnapshotsMaintained{Volume: r.Volume, Repository: r.ID, Deleted: true,
		At: time.Now().UTC()})
	return err
}

// updateDescriptor records a deletion, a restore or an import in the store.
func (l *leadership) updateDescriptor(ctx context.Context, r *state.SnapshotRepository) error {
	if l.Off() != nil { // which is reported elsewhere
		return nil
	}
	repo, err := l.open(r)
	if err != nil {
		return err
	}
	run, _ := l.try(ctx, claim{purpose: forMaintenance, repository: r.ID})
	if run == nil {
		return errLater
	}
	if err := run(func(ctx context.Context) error { return l.describe(ctx, repo) }); err != nil {
		return err
	}
	l.described[r.ID] = descriptorOf(r)
	return nil
}

// adoptAll compares all repositories with the records of a restored backup.
func (l *leadership) adoptAll(ctx context.Context) error {
	all, err := l.allRepositories(ctx)
	if err != nil {
		return err
	}
	reconcile := func(ctx context.Context, repo *repository) error {
		if _, err := l.reconcile(ctx, repo); err != nil {
			return err
		}
		return l.dropVanished(ctx, repo)
	}
	// Replacements come last, because a restored snapshot can belong to another repository.
	for _, step := range []func(context.Context, *repository) error{reconcile, l.adoptReplacement} {
		for _, r := range all {
			if err := l.maintain(ctx, &r, step); err != nil {
				return err
			}
		}
	}
	ended := &state.SnapshotAdoptionEnded{}
	if level, _ := l.store.FeatureLevel(); level >= state.Level7 {
		ended.At = time.Now().UTC()
	}
	_, err = l.cfg.Node.Propose(ctx, ended)
	return err
}

// storedRepositories returns the repositories in the store by ID, with only their IDs and volumes.
func storedRepositories(ctx context.Context, store blob.Store) (map[string]state.SnapshotRepository, error) {
	found := make(map[string]state.SnapshotRepository)
	return found, store.List(ctx, Prefix, func(info blob.Info) error {
		if r, ok := repositoryOf(info.Key); ok && found[r.ID].ID == "" {
			found[r.ID] = r
		}
		return nil
	})
}

// repositoryOf returns the ID and the volume of the repository that has a file.
func repositoryOf(key string) (r state.SnapshotRepository, ok bool) {
	parts := strings.SplitN(strings.TrimPrefix(key, Prefix), "/", 4)
	if len(parts) < 4 {
		return r, false
	}
	r = state.SnapshotRepository{ID: parts[2], Volume: state.VolumeRef{Project: parts[0], Name: parts[1]}}
	return r, r.Valid()
}

// allRepositories returns the recorded repositories and those in the store, least recently pruned first.
func (l *leadership) allRepositories(ctx context.Context) ([]state.SnapshotRepository, error) {
	store, err := l.cfg.Content.Await(ctx)
	if err != nil {
		return nil, err
	}
	found, err := storedRepositories(ctx, store)
	err = errors.Join(err, l.store.View(func(tx *state.Tx) error {
		recorded, err := tx.SnapshotRepositories()
		for _, r := range recorded {
			found[r.ID] = r
		}
		return err
	}))
	return slices.SortedFunc(maps.Values(found), func(a, b state.SnapshotRepository) int {
		return a.PrunedAt.Compare(b.PrunedAt)
	}), err
}

// maintain runs f with a claim on the repository, and repeats it after a preemption.
func (l *leadership) maintain(ctx context.Context, r *state.SnapshotRepository,
	f func(context.Context, *repository) error) error {
	for {
		err := l.with(ctx, claim{purpose: forMaintenance, repository: r.ID}, func(ctx context.Context) error {
			repo, err := l.open(r)
			if err != nil {
				return err
			}
			return f(ctx, repo)
		})
		if errors.Is(err, errErased) {
			return nil
		}
		if !errors.Is(err, errPreempted) {
			return err
		}
		select { // lets the other claim go first
		case <-time.After(houseGap):
		case <-ctx.Done():
		}
	}
}

// reconcile adopts the snapshots that only the store knows. It returns the snapshot files that no manager has accepted.
func (l *leadership) reconcile(ctx context.Context, repo *repository) (strays []string, err error) {
	record, recorded, err := l.recordOf(repo)
	if err != nil || record.Erased {
		return nil, err
	}
	files, err := repo.ids(ctx, snapshotFiles)
	if err != nil {
		return nil, err
	}
	receipts, err := repo.ids(ctx, receiptFiles)
	if err != nil {
		return nil, err
	}
	for _, s := range recorded {
		if !receipts[s.ID] && files[s.ID] && repo.putReceipt(ctx, s) != nil {
			l.cfg.Logger.Warn("the receipt of a snapshot cannot be written", "volume", repo.volume.Name)
		}
		delete(files, s.ID)
	}
	var found []state.Snapshot
	for id := range files {
		var s state.Snapshot
		switch ok, err := repo.getJSON(ctx, repo.receiptKey(id), &s); {
		case err != nil:
			return nil, err
		case ok && s.ID == id:
			found = append(found, s)
		case !receipts[id]:
			strays = append(strays, id)
		}
	}
	return strays, l.adopt(ctx, repo, found)
}

// dropVanished drops the records of the snapshots that the store lacks after a restore or a reset. Retention explains
// those that are older than a remaining one. The others are reported first.
func (l *leadership) dropVanished(ctx context.Context, repo *repository) error {
	_, recorded, err := l.recordOf(repo)
	if err != nil {
		return err
	}
	files, err := repo.ids(ctx, snapshotFiles)
	if err != nil {
		return err
	}
	gone := state.SnapshotsMaintained{Volume: repo.volume, Repository: repo.id}
	lost := state.SnapshotsVerified{Volume: repo.volume, Repository: repo.id, Partial: true, At: time.Now().UTC()}
	superseded := false
	for _, s := range recorded {
		if files[s.ID] {
			superseded = superseded || s.Reason != state.SnapshotSafety
			continue
		}
		if gone.Removed = append(gone.Removed, s.ID); !superseded && s.ExpiredAt.IsZero() {
			lost.Unreadable = append(lost.Unreadable, s.ID)
			lost.Damage = msg.OfError(userError(errMissing(repo.key(snapshotFiles, s.ID))))
		}
	}
	if len(lost.Unreadable) > 0 && l.cfg.Operations.Recorded() {
		_, err = l.cfg.Node.Propose(ctx, &lost)
	}
	if err != nil || len(gone.Removed) == 0 {
		return err
	}
	l.cfg.Logger.Warn("snapshots are no longer in the content store", "volume", repo.volume.Name,
		"snapshots", len(gone.Removed))
	_, err = l.cfg.Node.Propose(ctx, &gone)
	return err
}

func (l *leadership) adopt(ctx context.Context, repo *repository, found []state.Snapshot) error {
	if len(found) == 0 {
		return nil
	}
	var d descriptor
	if _, err := repo.getJSON(ctx, repo.key(receiptFiles, descriptorFile), &d); err != nil {
		return err
	}
	// The first command decides about the volume, so it needs the newest snapshot.
	slices.SortFunc(found, func(a, b state.Snapshot) int { return b.Time.Compare(a.Time) })
	for part := range slices.Chunk(found, maxAdopted) {
		if _, err := l.cfg.Node.Propose(ctx, &state.SnapshotsAdopted{
			Repository: state.SnapshotRepository{ID: repo.id, Volume: repo.volume, Owner: d.Owner,
				OwnerName: d.OwnerName, ProjectTitle: d.ProjectTitle, DeletedAt: d.DeletedAt},
			Snapshots: part,
		}); err != nil {
			return err
		}
	}
	return nil
}

// adoptReplacement keeps a snapshot of discarded files from becoming the recovery point because it is the newest.
func (l *leadership) adoptReplacement(ctx context.Context, repo *repository) error {
	var d descriptor
	if _, err := repo.getJSON(ctx, repo.key(receiptFiles, descriptorFile), &d); err != nil || d.Replaced.At.IsZero() {
		return err
	}
	_, err := l.cfg.Node.Propose(ctx,
		&state.ReplacementAdopted{Volume: repo.volume, Repository: repo.id, Replacement: d.Replaced})
	return err
}
