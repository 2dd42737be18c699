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
	"kiosc/cluster/store"
	"kiosc/manager/node/datadir"
)

// RestoreOptions say where a backup goes.
type RestoreOptions struct {
	File, DataDir, Passphrase string
	// UndecodedPassphrase is optional, see Passphrase.Undecoded.
	UndecodedPassphrase string
	// Name and ClusterAddress are those of the manager that goes on with the cluster.
	Name, ClusterAddress string
}

// Restore makes an empty data directory that of the only manager of the cluster in a backup. The cluster's former
// managers are removed, their certificates no longer count; its agents come back as soon as they reach the new manager.
// The returned header says what was restored.
func Restore(ctx context.Context, o RestoreOptions) (Header, error) {
	f, err := os.Open(o.File)
	if err != nil {
		return Header{}, fmt.Errorf("opening the backup: %w", err)
	}
	defer f.Close()
	return RestoreFile(ctx, f, o)
}

// RestoreFile is Restore for an open file. It ignores o.File.
func RestoreFile(ctx context.Context, f *os.File, o RestoreOptions) (Header, error) {
	b, err := read(f)
	if err != nil {
		return Header{}, err
	}
	c, err := b.open(Passphrase{o.Passphrase, o.UndecodedPassphrase}, o.DataDir)
	if err != nil {
		return b.Header, err
	}
	if entries, err := os.ReadDir(o.DataDir); err == nil && len(entries) > 0 {
		return b.Header, fmt.Errorf("the data directory %s is not empty; specify another one", o.DataDir)
	}
	lock, err := datadir.Lock(o.DataDir)
	if err != nil {
		return b.Header, err
	}
	defer lock.Close()
	if err := restore(ctx, b.Header, c, o); err != nil {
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

// restoredTerm also exceeds the terms of clusters that were restored earlier, from any backup, because the clock
// advances faster than elections.
func restoredTerm(backup uint64, now time.Time) uint64 {
	return max(backup+termGap, uint64(max(0, now.UnixMicro())))
}

func restore(ctx context.Context, h Header, c *contents, o RestoreOptions) error {
	path := filepath.Join(o.DataDir, datadir.StateFile)
	if err := store.Create(path, c.records); err != nil {
		return err
	}
	store, err := state.Open(path)
	if err != nil {
		return err
	}
	defer store.Close()
	var cluster state.Cluster
	var level state.FeatureLevel
	if err := store.View(func(tx *state.Tx) (err error) {
		level = tx.FeatureLevel()
		cluster, _, err = tx.Cluster()
		return err
	}); err != nil {
		return err
	}
	caKey, err := c.keys.Open(cluster.SealedCAKey, state.CAContext)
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
	index := store.AppliedIndex()
	var entries []state.Entry
	for _, command := range []state.Command{
		&state.VolumeRecordsRestored{},
		&state.ContentStoreRestored{At: now},
		&state.ClusterRestored{At: now, Manager: state.Node{
			ID: identity.NodeID, Name: o.Name, Role: state.ManagerNode, JoinedAt: now, Address: o.ClusterAddress}},
	} {
		if _, content := command.(*state.ContentStoreRestored); !content || level >= state.LevelOf(command) {
			index++
			entries = append(entries, state.Entry{Index: index, Command: command})
		}
	}
	results, err := store.Apply(entries)
	if err := errors.Join(err, firstErr(results)); err != nil {
		return fmt.Errorf("preparing the restored state: %w", err)
	}
	err = consensus.Seed(filepath.Join(o.DataDir, datadir.RaftDir), store,
		consensus.Member{ID: identity.NodeID, Address: o.ClusterAddress}, index, restoredTerm(h.Term, now))
	if err != nil {
		return err
	}
	if err := pki.SaveCA(o.DataDir, cluster.CACertificate, cluster.SealedCAKey); err != nil {
		return err
	}
	if err := pki.SaveKeys(filepath.Join(o.DataDir, datadir.KeyFile), c.keys); err != nil {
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
		return fmt.Errorf("the directory is not a manager's data directory: %w", err)
	}
	path := filepath.Join(dataDir, datadir.StateFile)
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("clearing the state file: %w", err)
	}
	store, err := state.Open(path)
	if err != nil {
		return err
	}
	defer store.Close()
	return consensus.Recover(filepath.Join(dataDir, datadir.RaftDir), store,
		consensus.Member{ID: identity.NodeID, Address: clusterAddress}, logger, skip...)
}
