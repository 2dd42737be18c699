package testbed

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	bolt "go.etcd.io/bbolt"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/manager/node/datadir"
)

// records are the raw values of a state by "bucket/key".
type records map[string]string

func (r records) index() uint64 { return binary.BigEndian.Uint64([]byte(r["meta/index"])) }

// RequireSameState waits until all managers have applied the same log entry, and compares their states byte for byte.
// It needs Options.Shared.
func (c *Cluster) RequireSameState() {
	c.Helper()
	first := c.managers[0]
	for _, m := range c.managers[1:] {
		requireSame(c.TB, first.Name+" and "+m.Name, func() (a, b records) {
			return readRecords(c.TB, first.copyData()), readRecords(c.TB, m.copyData())
		})
	}
}

// RequireReplay replays a copy of the manager's Raft log, and compares the result with its state byte for byte. It
// needs Options.Shared.
func (m *Manager) RequireReplay() {
	m.Helper()
	requireSame(m.TB, m.Name+" and its replayed log", func() (live, replayed records) {
		copied, empty := m.copyData(), m.TempDir()
		store, err := state.Open(filepath.Join(empty, datadir.StateFile))
		require.NoError(m, err)
		require.NoError(m, consensus.Recover(filepath.Join(copied, datadir.RaftDir), store,
			consensus.Member{ID: m.Name, Address: m.clusterAddr}, slog.New(slog.DiscardHandler)))
		require.NoError(m, store.Close())
		return readRecords(m.TB, copied), readRecords(m.TB, empty)
	})
}

func requireSame(t testing.TB, what string, read func() (a, b records)) {
	t.Helper()
	var a, b records
	wait(t, clusterLimit, func() string { return what + " are at the same index" }, func() bool {
		a, b = read()
		return a.index() == b.index()
	})
	var differences []string
	for key, value := range a {
		if other, exists := b[key]; !exists || other != value {
			differences = append(differences, fmt.Sprintf("%q:\n  %.2000q\n  %.2000q", key, value, other))
		}
		delete(b, key)
	}
	for key := range b {
		differences = append(differences, fmt.Sprintf("%q is only in the second", key))
	}
	require.Zero(t, len(differences), "%s differ:\n%s", what,
		strings.Join(differences[:min(len(differences), 5)], "\n"))
}

// copyData copies the state and the Raft log while the process is suspended.
func (m *Manager) copyData() (dir string) {
	m.Helper()
	require.True(m, m.Running(), "%s has exited", m.Name)
	require.NoError(m, syscall.Kill(m.PID(), syscall.SIGSTOP))
	defer func() { require.NoError(m, syscall.Kill(m.PID(), syscall.SIGCONT)) }()
	_, err := syscall.Wait4(m.PID(), nil, syscall.WUNTRACED, nil) // until all its threads have stopped
	require.NoError(m, err)
	dir = m.TempDir()
	raw, err := os.ReadFile(filepath.Join(m.Dir, datadir.StateFile))
	require.NoError(m, err)
	require.NoError(m, os.WriteFile(filepath.Join(dir, datadir.StateFile), raw, 0o600))
	require.NoError(m, os.CopyFS(filepath.Join(dir, datadir.RaftDir), os.DirFS(filepath.Join(m.Dir, datadir.RaftDir))))
	return dir
}

// readRecords reads the state in a temporary directory, and deletes the directory.
func readRecords(t testing.TB, dir string) records {
	t.Helper()
	defer os.RemoveAll(dir)
	db, err := bolt.Open(filepath.Join(dir, datadir.StateFile), 0o600, &bolt.Options{ReadOnly: true})
	require.NoError(t, err)
	defer db.Close()
	all := make(records)
	require.NoError(t, db.View(func(tx *bolt.Tx) error {
		return tx.ForEach(func(name []byte, bucket *bolt.Bucket) error {
			return bucket.ForEach(func(key, value []byte) error {
				all[string(name)+"/"+string(key)] = string(value)
				return nil
			})
		})
	}))
	return all
}
