package snapshots

import (
	"cmp"
	"context"
	"slices"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Verify checks the repositories, and reads all of their data if full is set. It repairs those that are damaged.
func (c *Controller) Verify(ctx context.Context, _ blob.Store, full bool, report func(msg.Text)) (first error) {
	l, err := c.awaitLeadership(ctx)
	if err != nil {
		return err
	}
	var all []state.SnapshotRepository
	if err := c.store.View(func(tx *state.Tx) (err error) {
		all, err = tx.SnapshotRepositories()
		return err
	}); err != nil {
		return err
	}
	for _, r := range all {
		var damage msg.Text
		err := l.maintain(ctx, &r, func(ctx context.Context, repo *repository) error {
			found, err := l.verify(ctx, repo, full)
			damage = cmp.Or(found, damage) // a preempted attempt may have found it
			return err
		})
		switch {
		case damage != "":
			report(msg.New("The snapshots of the volume %s are damaged. %s", r.Label(), damage))
			first = cmp.Or(first, userError(err)) // the other repositories may be damaged, too
		case err != nil:
			return userError(err)
		}
	}
	return first
}

// Corrupt repairs the repository that has a file with the wrong hash.
func (c *Controller) Corrupt(ctx context.Context, _ blob.Store, key string) error {
	r, ok := repositoryOf(key)
	l, err := c.awaitLeadership(ctx)
	if err != nil || !ok {
		return err
	}
	return userError(l.maintain(ctx, &r, func(ctx context.Context, repo *repository) error {
		return l.repair(ctx, repo, repairOptions{cause: errCorrupt(key)})
	}))
}

// verify returns the damage of one repository, even if the repair fails or leaves none.
func (l *leadership) verify(ctx context.Context, repo *repository, full bool) (msg.Text, error) {
	r, recorded, err := l.recordOf(repo)
	if err != nil || len(recorded) == 0 {
		return "", err
	}
	if r.Damage != "" && l.cfg.Operations.Recorded() {
		failure := l.repair(ctx, repo, repairOptions{full: full})
		r, _, err = l.recordOf(repo)
		return r.Damage, cmp.Or(failure, err)
	}
	if err = l.check(ctx, repo, full); !isDamage(err) {
		return "", err
	}
	return msg.OfError(userError(err)), l.repair(ctx, repo, repairOptions{cause: err})
}

func (l *leadership) check(ctx context.Context, repo *repository, full bool) error {
	_, recorded, err := l.recordOf(repo)
	if err == nil {
		err = repo.checkPresent(ctx, recorded)
	}
	if err != nil {
		return err
	}
	if full {
		return repo.inspect(ctx, "check", "--read-data")
	}
	return repo.inspect(ctx, "check")
}

// repairIfDamaged finds the snapshots that have vanished, before retention relies on them.
func (l *leadership) repairIfDamaged(ctx context.Context, repo *repository) error {
	var adopting bool
	if err := l.store.View(func(tx *state.Tx) error {
		adopting = tx.SnapshotAdoptionPending()
		return nil
	}); err != nil {
		return err
	}
	if adopting || !l.cfg.Operations.Recorded() {
		return l.dropVanished(ctx, repo)
	}
	_, recorded, err := l.recordOf(repo)
	if err != nil {
		return err
	}
	unmarked := slices.DeleteFunc(recorded, func(s state.Snapshot) bool { return s.Damaged() })
	if err = repo.checkPresent(ctx, unmarked); isDamage(err) {
		return l.repair(ctx, repo, repairOptions{cause: err})
	}
	return err
}
