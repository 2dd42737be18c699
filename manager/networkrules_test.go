package manager_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
	"kiosc/manager/node/backup"
	"kiosc/manager/service/site"
)

// TestReleasedData_OpensWhole covers upgraded sites.
func TestNetworkRules_NewSiteAndRestore(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	n.wait("it leads", func(s site.ClusterStatus) bool { return s.Quorum })
	var network, restoredNetwork client.SiteNetwork
	require.NoError(t, n.ask("GET /project/api/egress/site", nil, &network))
	require.Equal(t, "open", network.Egress)
	require.True(t, network.ProtectHosts, "on a new site")

	require.NoError(t, n.ask("PATCH /project/api/egress/site",
		client.SiteNetworkInput{Egress: client.Set("none"), ProtectHosts: client.Set(false)}, &network))
	var projects []client.Project
	require.NoError(t, n.ask("GET /project/api/list", nil, &projects))
	path := "/project/api/egress/" + projects[0].UUID
	var policy, restoredPolicy client.Egress
	require.NoError(t, n.ask("PATCH "+path,
		client.EgressInput{Egress: client.Set("example.org:443"), Locked: client.Set(true)}, &policy))
	var raw []byte
	require.NoError(t, n.ask("POST /kioscadmin/api/backup", map[string]string{"passphrase": passphrase}, &raw))
	require.NoError(t, n.end())

	file := filepath.Join(t.TempDir(), "backup")
	require.NoError(t, os.WriteFile(file, raw, 0o600))
	cfg = config(t, "restored")
	cfg.Bootstrap = true
	_, err := backup.Restore(t.Context(), backup.RestoreOptions{
		File:           file,
		DataDir:        cfg.DataDir,
		Passphrase:     passphrase,
		Name:           cfg.Name,
		ClusterAddress: cfg.ClusterListen,
	})
	require.NoError(t, err)
	n = start(t, cfg)
	n.wait("it leads", func(s site.ClusterStatus) bool { return s.Quorum })
	require.NoError(t, n.ask("GET /project/api/egress/site", nil, &restoredNetwork))
	require.Equal(t, network, restoredNetwork)
	require.NoError(t, n.ask("GET "+path, nil, &restoredPolicy))
	require.Equal(t, policy, restoredPolicy)
}
