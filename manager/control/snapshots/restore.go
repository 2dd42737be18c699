package snapshots

import (
	"cmp"
	"context"
	"errors"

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
		err = l.with(ctx, claim{purpose: forRestore, repository: s.Repository}, restore)
	}
	if !errors.Is(err, errNotLeading) {
		return userError(err)
	}
	// Other managers have no claim. They only read, and restic verifies what it reads, so the worst that the leader's
	// work can cause is a missing file. The next attempt then loads the new index.
	for range unclaimedAttempts {
		if err = restore(ctx); !errors.As(err, new(*repositoryError)) {
			break
		}
	}
	return userError(err)
}

func (c *Controller) restore(ctx context.Context, s state.Snapshot, node string, into transfer.Volume,
	progress func(transfer.Progress)) error {
	ctx, cancel := context.WithTimeout(ctx, jobTimeout)
	defer cancel()
	_, _ = c.cfg.Content.Await(ctx) // open reports the error
	repo, err := c.open(&state.SnapshotRepository{ID: s.Repository, Volume: s.Volume})
	if err != nil {
		return err
	}
	if exists, err := repo.has(ctx, repo.key(snapshotFiles, s.ID)); err != nil || !exists {
		return cmp.Or[error](err, fault.New(fault.NotFound, "The snapshot no longer exists."))
	}
	server := newServer(repo, readOnly)
	if progress != nil { // restic 0.14 reports no progress, so the compressed bytes stand in for it
		server.sent = func(total int64) { progress(transfer.Progress{Done: min(total, s.Bytes), Total: s.Bytes}) }
	}
	return server.run(ctx, c.cfg.Hosts, node, transfer.Call{
		Job: transfer.RestoreSnapshot{Volume: into, Password: repo.password, Snapshot: s.ID, Bytes: s.Bytes},
		// A restore for another user, such as an administrator, shows its errors to them.
		Private: c.store.MayBePersonal(s.Volume),
	})
}
