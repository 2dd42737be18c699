package manager_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/consensus"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/manager"
)

// TestNew_RefusesWhatDoesNotBelongTogether damages or replaces one file of a manager's directory after the other.
func TestNew_RefusesWhatDoesNotBelongTogether(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	require.NoError(t, n.end())
	key := []byte("of a thirty-two byte long cluster")[:32]
	half := func(raw []byte) []byte { return raw[:len(raw)/2] }
	for name, c := range map[string]struct {
		file  string
		to    func([]byte) []byte
		cause error
		says  string
	}{
		"another key": {"cluster.key", func([]byte) []byte { return key }, pki.ErrKeys,
			"not this cluster's key"},
		"a shorter key": {"cluster.key", func(raw []byte) []byte { return raw[:31] }, pki.ErrKeys, "has 31 bytes"},
		"a line end": {"cluster.key", func(raw []byte) []byte { return append(bytes.Clone(raw), '\n') },
			pki.ErrKeys, "trailing newline"},
		"an empty key": {"cluster.key", func([]byte) []byte { return nil }, pki.ErrKeys, "has 0 bytes"},
		"half a node":  {"node/node.pem", half, pki.ErrIdentity, "node.pem is damaged"},
		"an empty node": {"node/node.pem", func([]byte) []byte { return nil }, pki.ErrIdentity,
			"node.pem is damaged"},
		"an empty Raft log": {"raft/raft.db", func([]byte) []byte { return nil }, consensus.ErrLost, "kiosc node rm"},
	} {
		path := filepath.Join(n.cfg.DataDir, c.file)
		whole, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, c.to(whole), 0o600))
		_, err = manager.New(t.Context(), n.cfg)
		require.ErrorIs(t, err, c.cause, name)
		require.ErrorContains(t, err, c.says, name)
		require.NoError(t, os.WriteFile(path, whole, 0o600))
	}
	// Another cluster's key with its CA: only the state tells.
	ca := filepath.Join(n.cfg.DataDir, "ca.pem")
	require.NoError(t, os.Rename(ca, ca+".away"))
	require.NoError(t, os.Rename(filepath.Join(n.cfg.DataDir, "cluster.key"), ca+".key"))
	require.NoError(t, os.WriteFile(filepath.Join(n.cfg.DataDir, "cluster.key"), key, 0o600))
	_, err := manager.New(t.Context(), n.cfg)
	require.ErrorIs(t, err, pki.ErrKeys)
	require.NoError(t, os.Rename(ca+".away", ca))
	require.NoError(t, os.Rename(ca+".key", filepath.Join(n.cfg.DataDir, "cluster.key")))

	// Without its certificate and its log it doesn't begin a new cluster, although it may begin one.
	require.NoError(t, os.Rename(filepath.Join(n.cfg.DataDir, "raft"), ca+".raft"))
	require.NoError(t, os.Rename(filepath.Join(n.cfg.DataDir, "node"), ca+".node"))
	_, err = manager.New(t.Context(), n.cfg)
	require.ErrorIs(t, err, pki.ErrIdentity)
	require.NoError(t, os.Rename(ca+".node", filepath.Join(n.cfg.DataDir, "node")))
	_, err = manager.New(t.Context(), n.cfg)
	require.ErrorIs(t, err, consensus.ErrLost)
	require.NoError(t, os.RemoveAll(filepath.Join(n.cfg.DataDir, "raft")))
	require.NoError(t, os.Rename(ca+".raft", filepath.Join(n.cfg.DataDir, "raft")))

	start(t, n.cfg).joinToken("agent", false)
}

// TestNew_WithACertificateOfAWrongClock starts a manager that had renewed its certificate while its machine's clock was
// ahead.
func TestNew_WithACertificateOfAWrongClock(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	require.NoError(t, n.end())
	own, err := pki.LoadKeys(filepath.Join(n.cfg.DataDir, "cluster.key"))
	require.NoError(t, err)
	certificate, sealed, err := pki.LoadCA(n.cfg.DataDir)
	require.NoError(t, err)
	key, err := pki.NewKeyring(own).Open(sealed, state.CAContext)
	require.NoError(t, err)
	ca, err := pki.ParseCA(certificate, key)
	require.NoError(t, err)
	node := filepath.Join(n.cfg.DataDir, "node")
	id, err := pki.LoadIdentity(node)
	require.NoError(t, err)
	csr, err := id.Request()
	require.NoError(t, err)
	early, err := ca.Issue(csr, id.Role, id.NodeID, id.ClusterID, time.Now().AddDate(0, 0, 10), 0)
	require.NoError(t, err)
	id, err = id.Renewed(early)
	require.NoError(t, err)
	require.NoError(t, id.Save(node))

	start(t, n.cfg)
	id, err = pki.LoadIdentity(node)
	require.NoError(t, err)
	require.True(t, id.Valid(time.Now()), "other nodes let it in")
}
