package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager/datadir"
)

// Verify tells whether a file is a whole backup and, with its passphrase, whether everything in it can be restored. The
// error is Unopened where some secrets can't.
func Verify(path, passphrase string) (h Header, err error) {
	b, err := Open(path)
	if err != nil {
		return h, err
	}
	defer func() { err = errors.Join(err, b.Close()) }()
	return b.Header, b.Check(passphrase)
}

// RestoreOptions say where a backup goes.
type RestoreOptions struct {
	File, DataDir, Passphrase string
	// Name and ClusterAddress are those of the manager that goes on with the cluster.
	Name, ClusterAddress string
}

// Restore makes an empty data directory that of the only manager of the cluster in a backup. The cluster's former
// managers are removed, their certificates no longer count; its agents come back as soon as they reach the new manager.
// The returned header says what was restored.
func Restore(ctx context.Context, o RestoreOptions) (Header, error) {
	b, err := Open(o.File)
	if err != nil {
		return Header{}, err
	}
	defer b.Close()
	keys, err := b.Keys(o.Passphrase)
	if err != nil {
		return b.Header, err
	}
	if entries, err := os.ReadDir(o.DataDir); err == nil && len(entries) > 0 {
		return b.Header, fmt.Errorf("the data directory %s is not empty; give another one", o.DataDir)
	}
	lock, err := datadir.Lock(o.DataDir)
	if err != nil {
		return b.Header, err
	}
	defer lock.Close()
	if err := restore(ctx, b, keys, o); err != nil {
		return b.Header, errors.Join(err, clearDir(o.DataDir))
	}
	return b.Header, nil
}

// clearDir leaves nothing of a restoration that failed, so that it can be tried again.
func clearDir(dir string) error {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// termGap is how far the restored cluster's Raft term is ahead of the backup's. The old cluster may have had elections
// since, and its agents follow only a leader of no older term.
const termGap = 1 << 20

func restore(ctx context.Context, b *Backup, keys pki.Keys, o RestoreOptions) error {
	path := filepath.Join(o.DataDir, datadir.StateFile)
	store, err := state.Open(path)
	if err != nil {
		return err
	}
	defer store.Close()
	if err := b.State(store); err != nil {
		return err
	}
	var cluster state.Cluster
	if err := store.View(func(tx *state.Tx) (err error) {
		cluster, _, err = tx.Cluster()
		return err
	}); err != nil {
		return err
	}
	caKey, err := keys.Open(cluster.SealedCAKey, state.CAContext)
	if err != nil {
		return err
	}
	ca, err := pki.ParseCA(cluster.CACertificate, caKey)
	if err != nil {
		return err
	}
	now := time.Now().UTC()
	identity, err := pki.NewIdentity(ca, pki.RoleManager, uuid.NewString(), cluster.ID, now, 0)
	if err != nil {
		return err
	}
	index := store.AppliedIndex() + 1
	results, err := store.Apply([]state.Entry{{
		Index: index,
		Command: &state.ClusterRestored{At: now, Manager: state.Node{
			ID: identity.NodeID, Name: o.Name, Role: state.ManagerNode, JoinedAt: now, Address: o.ClusterAddress}},
	}})
	if err := errors.Join(err, firstErr(results)); err != nil {
		return fmt.Errorf("preparing the restored state: %w", err)
	}
	err = consensus.Seed(filepath.Join(o.DataDir, datadir.RaftDir), store,
		consensus.Member{ID: identity.NodeID, Address: o.ClusterAddress}, index, b.Term+termGap)
	if err != nil {
		return err
	}
	if err := pki.SaveCA(o.DataDir, cluster.CACertificate, cluster.SealedCAKey); err != nil {
		return err
	}
	if err := pki.SaveKeys(filepath.Join(o.DataDir, datadir.KeyFile), keys); err != nil {
		return err
	}
	return errors.Join(identity.Save(filepath.Join(o.DataDir, datadir.NodeDir)), ctx.Err())
}

func firstErr(results []state.Result) error {
	for _, r := range results {
		if r.Err != nil {
			return r.Err
		}
	}
	return nil
}

// Recover makes the manager of a data directory the only member of its cluster, with all that its log has. It is for a
// cluster whose majority is lost for good; the other managers must never be started again with their old data. The
// manager must not run. skip lists the indexes of entries that cannot be applied; see consensus.Recover.
func Recover(dataDir, clusterAddress string, logger consensus.Logger, skip ...uint64) error {
	lock, err := datadir.Lock(dataDir)
	if err != nil {
		return err
	}
	defer lock.Close()
	identity, err := pki.LoadIdentity(filepath.Join(dataDir, datadir.NodeDir))
	if err != nil {
		return fmt.Errorf("the directory is not that of a manager: %w", err)
	}
	path := filepath.Join(dataDir, datadir.StateFile)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("clearing the state's file: %w", err)
	}
	store, err := state.Open(path)
	if err != nil {
		return err
	}
	defer store.Close()
	return consensus.Recover(filepath.Join(dataDir, datadir.RaftDir), store,
		consensus.Member{ID: identity.NodeID, Address: clusterAddress}, logger, skip...)
}
