package snapshots

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/blob"
	"kiosc/cluster/state"
)

const (
	// houseGap separates two rounds of housekeeping, and houseRetry follows one that has failed.
	houseGap   = time.Second
	houseRetry = 2 * time.Second
	// houseTimeout limits a round. The next one continues it.
	houseTimeout = time.Hour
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
