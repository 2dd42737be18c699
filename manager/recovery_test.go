package manager_test

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager"
	"kiosc/manager/node/backup"
	"kiosc/manager/service/site"
)

func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	all := three(t)
	_, others := leader(all)
	token := all[0].joinToken("agent", false)
	var out site.NodeStatus
	require.NoError(t, others[0].ask("POST /kioscadmin/api/nodes/label/m1",
		map[string]any{"set": map[string]string{"a": "b"}}, &out))
	var raw []byte
	require.ErrorContains(t, others[1].ask("POST /kioscadmin/api/backup", map[string]string{"passphrase": "short"},
		&raw), "passphrase")
	require.NoError(t, others[1].ask("POST /kioscadmin/api/backup", map[string]string{"passphrase": passphrase}, &raw))
	file := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(file, raw, 0o600))
	for _, secret := range []string{passphrase, ""} {
		header, err := backup.Verify(file, secret)
		require.NoError(t, err)
		require.Equal(t, all[0].status().ClusterID, header.ClusterID)
	}
	key, err := os.ReadFile(filepath.Join(all[0].cfg.DataDir, "cluster.key"))
	require.NoError(t, err)
	require.NotContains(t, string(raw), string(key))

	// A damaged one is refused.
	for name, damage := range map[string]func([]byte) []byte{
		"cut":     func(b []byte) []byte { return b[:len(b)-100] },
		"altered": func(b []byte) []byte { c := bytes.Clone(b); c[len(c)/2] ^= 1; return c },
		"other":   func([]byte) []byte { return []byte(strings.Repeat("x", 1000)) },
		"empty":   func([]byte) []byte { return nil },
	} {
		bad := filepath.Join(t.TempDir(), "bad")
		require.NoError(t, os.WriteFile(bad, damage(raw), 0o600))
		_, err := backup.Verify(bad, "")
		require.Error(t, err, name)
	}

	for _, n := range all {
		require.NoError(t, n.end())
	}
	cfg := config(t, "phoenix")
	options := backup.RestoreOptions{
		File:           file,
		DataDir:        cfg.DataDir,
		Passphrase:     "another passphrase",
		Name:           "phoenix",
		ClusterAddress: cfg.ClusterListen,
	}
	_, err = backup.Restore(context.Background(), options)
	require.Error(t, err, "the wrong passphrase")
	options.Passphrase = passphrase
	_, err = backup.Restore(context.Background(), options)
	require.NoError(t, err)
	n := start(t, cfg)
	s := n.wait("it leads alone", func(s site.ClusterStatus) bool { return s.Quorum && voters(s) == 1 })
	require.Len(t, s.Nodes, 1)
	require.Equal(t, "phoenix", s.Nodes[0].Name)
	// It has the CA, can write, and takes in others.
	next := config(t, "next")
	next.Join, next.Token = []string{n.cfg.ClusterListen}, n.joinToken("manager", false)
	start(t, next)
	n.wait("the next one votes", func(s site.ClusterStatus) bool { return voters(s) == 2 })
	_, err = backup.Restore(context.Background(), options)
	require.ErrorContains(t, err, "not empty")

	t.Log("without a backup, one of the old managers goes on when the majority is lost")
	recovers(t, all[1].cfg, token)
}

// recovers has a manager of three that have ended lead alone. token is the one for agents.
func recovers(t *testing.T, survivor manager.Config, token string) {
	t.Helper()
	require.NoError(t, backup.Recover(survivor.DataDir, survivor.ClusterListen, survivor.Logger))
	n := start(t, survivor)
	n.wait("it leads alone", func(s site.ClusterStatus) bool { return s.Quorum })
	require.Equal(t, token, n.joinToken("agent", false))
	for _, gone := range []string{"m1", "m3"} {
		require.NoError(t, n.ask("DELETE /kioscadmin/api/nodes/delete/"+gone, nil, nil))
	}
	require.Len(t, n.status().Nodes, 1)
}
