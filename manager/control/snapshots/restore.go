package snapshots

import (
	"context"
	"errors"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
)

// unclaimedAttempts limits the attempts of a restore whose files a concurrent prune may have repacked.
const unclaimedAttempts = 3

// Restore fills a staging volume on a node with a snapshot, as from state.Tx.FindSnapshot. It first removes what an
// earlier attempt has left there. It runs on this manager and ends with ctx, so the caller alone owns the staging
// volume, and must remove it. progress is optional and must not block.
func (c *Controller) Restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
	progress func(transfer.Progress)) error {
	if s.ID == "" || into.Staging == "" {
		return errors.New("a restore needs a snapshot and a staging volume")
	}
	restore := func(ctx context.Context) error { return c.restore(ctx, s, node, into, progress) }
	l, err := c.awaitLeadership(ctx)
	if err == nil {
		err = l.with(ctx, claim{purpose: forRestore, repository: s.Repository}, func(ctx context.Context) error {
			return l.noteDamage(ctx, &s, restore(ctx))
		})
	}
	if !errors.Is(err, errNotLeading) {
		return userError(err)
	}
	// Other managers have no claim. They only read, and restic verifies what it reads, so the worst that the leader's
	// work can cause is a missing file. The next attempt then loads the new index.
	for range unclaimedAttempts {
		if err = restore(ctx); !isDamage(err) {
			break
		}
	}
	return userError(err)
}

// noteDamage repairs the repository if that is why a restore has failed, so that the next attempt of a failover uses a
// readable snapshot. It returns the failure.
func (l *leadership) noteDamage(ctx context.Context, s *state.Snapshot, failure error) error {
	if !isDamage(failure) && !errors.Is(failure, errVanished) {
		return failure
	}
	repo, err := l.open(&state.SnapshotRepository{ID: s.Repository, Volume: s.Volume})
	switch {
	case err != nil:
	case isDamage(failure):
		err = l.repair(ctx, repo, repairOptions{cause: failure, failed: s.ID})
	default:
		err = l.repairIfDamaged(ctx, repo)
	}
	if err != nil && ctx.Err() == nil {
		l.cfg.Logger.Warn("damaged snapshots cannot be repaired", "volume", s.Volume.Name, "error", err)
	}
	return failure
}

var errVanished = fault.New(fault.NotFound, "The snapshot no longer exists.")

func (c *Controller) restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
	progress func(transfer.Progress)) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	repo, err := c.openSnapshot(ctx, &s)
	if err != nil {
		return err
	}
	server := newServer(repo, readOnly)
	if progress != nil { // restic 0.14 reports no progress, so the compressed bytes stand in for it
		server.sent = func(total int64) { progress(transfer.Progress{Done: min(total, s.Bytes), Total: s.Bytes}) }
	}
	err = server.run(ctx, c.cfg.Hosts, node, transfer.Call{
		Job: transfer.RestoreSnapshot{Volume: into, Password: repo.password, Snapshot: s.ID, Bytes: s.Bytes},
		// A restore for another user, such as an administrator, shows its errors to them.
		Private: c.store.MayBePersonal(s.Volume),
	})
	if !errors.As(err, new(*transfer.Failure)) {
		return err
	}
	// The host's word is no evidence of damage, and its failure can have other causes.
	if damage := repo.lookUp(ctx, s.ID); isDamage(damage) {
		return damage
	}
	for key := range server.served {
		if corrupt, _ := blob.IsCorrupt(ctx, repo.store, key); corrupt && key != repo.key("", configFile) {
			return errCorrupt(key)
		}
	}
	return err
}
