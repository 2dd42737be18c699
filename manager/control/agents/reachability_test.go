package agents_test

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

func TestShutdown_WaitsForRequestsButNotForStreams(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		f.Host("d1")
		tunnel, _, _ := f.hello("d1", nil)
		answer(tunnel, wire.ProxyAnswer{})
		request, err := f.m1.Dial(t.Context(), "d1", toApp)
		require.NoError(t, err)
		socket, err := f.m1.Dial(t.Context(), "d1", toApp)
		require.NoError(t, err)
		socket.(interface{ Endless() }).Endless()

		epoch := f.m1.Epoch()
		shutdown, err := tunnel.Open(t.Context(), wire.Shutdown, nil)
		require.NoError(t, err)
		memory.Pass(15 * time.Second)
		require.Greater(t, f.m1.Epoch(), epoch)
		for _, m := range []*memory.Manager{f.m1, m2} {
			reachable, stopping := m.Reachable("d1")
			require.True(t, reachable && stopping, m.ID())
		}
		require.True(t, shutdown.Quiet(), "a slow request is in progress")
		require.NoError(t, request.Close())
		require.NoError(t, shutdown.SetReadDeadline(time.Now().Add(time.Second)))
		require.ErrorIs(t, shutdown.Wait(), io.EOF)
	})
}

func TestReachable_ThroughAnotherManager(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		reachable := func(node string) bool {
			ok, _ := f.m1.Reachable(node)
			return ok
		}
		f.m1.Told("m2", &wire.PeerAgents{Nodes: []string{"d1", "d2"}, Silent: []string{"d2"}})
		require.True(t, reachable("d1"))
		require.False(t, reachable("d2"))
		memory.Pass(4 * time.Second)
		require.False(t, reachable("d1"), "the relaying manager is silent")
		f.m1.Told("m2", &wire.PeerStatus{})
		memory.Pass(time.Second)
		require.True(t, reachable("d1"))
		f.m1.Left("m2")
		require.False(t, reachable("d1"))
	})
}
