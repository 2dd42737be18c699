package manager_test

import (
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

// addresses are where a manager has the cluster's managers, by their names.
func (n *node) addresses() map[string]string {
	all := make(map[string]string)
	for _, one := range n.status().Nodes {
		all[one.Name] = one.Address
	}
	return all
}

// TestAManagerComesBackAtAnotherAddress moves one after the other, the leader last, and then all at once.
func TestAManagerComesBackAtAnotherAddress(t *testing.T) {
	t.Parallel()
	all := three(t)
	at := make(map[string]string)
	for _, n := range all {
		at[n.cfg.Name] = n.cfg.ClusterListen
	}
	move := func(n *node) *node {
		require.NoError(t, n.end())
		n.cfg.ClusterListen = testbed.FreeAddr(t)
		at[n.cfg.Name] = n.cfg.ClusterListen
		return start(t, n.cfg)
	}
	known := func(all []*node) {
		t.Helper()
		for _, n := range all {
			require.Eventually(t, func() bool {
				s := n.status()
				return s.Quorum && voters(s) == 3 &&
					!slices.ContainsFunc(s.Nodes, func(one site.NodeStatus) bool {
						return at[one.Name] != one.Address || one.Lag > 2
					})
			}, soon, 20*time.Millisecond, "%s has %v, not %v", n.cfg.Name, n.addresses(), at)
		}
	}
	l, others := leader(all)
	for _, n := range append(others, l) {
		i := slices.Index(all, n)
		all[i] = move(n)
		began := time.Now()
		known(all)
		t.Logf("%s is back after %s", n.cfg.Name, time.Since(began))
	}

	for _, n := range all {
		require.NoError(t, n.end())
	}
	for i, n := range all {
		all[i] = move(n)
	}
	all[0].wait("none finds another", func(s site.ClusterStatus) bool { return !s.Quorum })
	var out client.ReconnectResult
	err := all[0].ask("POST /kioscadmin/api/cluster/reconnect",
		map[string][]string{"addresses": []string{testbed.FreeAddr(t), all[0].cfg.ClusterListen}}, &out)
	require.ErrorContains(t, err, "No other manager of this cluster was found")
	require.ErrorContains(t, err, "this is the manager's own address")
	// An address that never responds delays the managers that are found, because they dial it too.
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer silent.Close()
	require.NoError(t, all[0].ask("POST /kioscadmin/api/cluster/reconnect",
		map[string][]string{"addresses": {at["m2"], at["m3"], silent.Addr().String()}}, &out))
	require.ElementsMatch(t, []string{"m2", "m3"}, out.Found, out.Missing)
	require.Contains(t, out.Missing, silent.Addr().String())
	require.Contains(t, at, out.Leader)
	known(all)
}
