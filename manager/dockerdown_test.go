package manager_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/service/site"
)

// hostStatus is a Docker host as the manager shows it; without content where it doesn't know the host.
func (n *node) hostStatus(name string) site.NodeStatus {
	n.Helper()
	for _, one := range n.status().Nodes {
		if one.Name == name {
			return one
		}
	}
	return site.NodeStatus{}
}

// TestADeadDockerEngine_IsSeen has one of two hosts lose its Docker Engine, which gets nothing new until it is back.
func TestADeadDockerEngine_IsSeen(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, withMetrics)
	token := n.token()
	placed := make(chan string, 16)
	var away atomic.Bool
	first := &simhost.Host{Name: "d1", Ordered: func(*wire.Order) { placed <- "d1" }, Away: away.Load}
	n.host(first)
	n.begun(token, "first")
	require.Equal(t, "d1", <-placed)
	n.host(&simhost.Host{Name: "d2", Ordered: func(*wire.Order) { placed <- "d2" }})
	n.wait("the second is ready", func(site.ClusterStatus) bool { return n.hostStatus("d2").Health == "ready" })
	n.begun(token, "second")
	require.Equal(t, "d2", <-placed)

	away.Store(true)
	n.wait("it is seen", func(site.ClusterStatus) bool { return n.hostStatus("d1").Health == "no-docker" })
	require.Contains(t, n.hostStatus("d1").Warnings[0].String(), "Docker Engine does not respond")
	require.Equal(t, "1 of 2 Docker hosts checked, 1 Docker containers; no response from Docker on d1",
		n.run("check").Last.Summary.String())
	all := n.metrics()
	for _, line := range []string{`kiosc_nodes{availability="active",health="no-docker"} 1`,
		`kiosc_nodes{availability="active",health="ready"} 1`,
		`kiosc_node_warnings{node="d1"} 1`, `kiosc_node_warnings{node="d2"} 0`} {
		require.Contains(t, all, "\n"+line)
	}
	for _, title := range []string{"third", "fourth", "fifth"} {
		n.begun(token, title)
		require.Equal(t, "d2", <-placed, "however many it has")
	}
	away.Store(false)
	n.wait("it is back", func(site.ClusterStatus) bool { return n.hostStatus("d1").Health == "ready" })
	require.Empty(t, n.hostStatus("d1").Warnings)
	n.begun(token, "sixth")
	require.Equal(t, "d1", <-placed)
}

// TestAHostThatNeverConnects joins and is not heard of again.
func TestAHostThatNeverConnects(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, shortGrace, withMetrics)
	token, err := pki.ParseJoinToken(n.joinToken("agent", false))
	require.NoError(t, err)
	join := func() error {
		_, csr, err := pki.NewKey()
		require.NoError(t, err)
		_, err = wire.AskToJoin(t.Context(), []string{n.cfg.ClusterListen}, token,
			&wire.JoinRequest{
				Versions: []uint16{wire.Version},
				Secret:   token.Secret,
				Role:     "agent",
				Name:     "d1",
				CSR:      csr,
			})
		return err
	}
	require.NoError(t, join())
	n.host(&simhost.Host{Name: "d2", Ordered: func(*wire.Order) {}})
	id := n.begun(n.token(), "app")
	n.running(n.token(), id)
	require.ErrorContains(t, join(), "or remove the old node with: kiosc node rm d1")
	require.Never(t, func() bool { return n.hostStatus("d1").Health != "new" }, 7*time.Second, 200*time.Millisecond,
		"longer than the grace period")
	require.Nil(t, n.hostStatus("d1").LastContact)
	all := n.metrics()
	require.Contains(t, all, `kiosc_nodes{availability="active",health="new"} 1`)
	require.Contains(t, all, `kiosc_nodes{availability="active",health="down"} 0`)
	require.NoError(t, n.ask("DELETE /kioscadmin/api/nodes/delete/d1", nil, nil))
	require.NoError(t, join())
}
