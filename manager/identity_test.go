package manager_test

import (
	"context"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
)

// hostAgent is one process of a simulated host's.
type hostAgent struct {
	*node
	stop  context.CancelFunc
	ended chan error
}

// process starts a host's agent, with a process of its own.
func (n *node) process(h *simhost.Host, id string) *hostAgent {
	n.Helper()
	token, err := pki.ParseJoinToken(n.joinToken("agent", false))
	require.NoError(n, err)
	ctx, cancel := context.WithCancel(context.Background())
	h.Process = id
	a := &hostAgent{n, cancel, make(chan error, 1)}
	ready := make(chan struct{})
	go func() { a.ended <- h.Run(ctx, n.cfg.ClusterListen, token, func() { close(ready) }) }()
	<-ready
	n.Cleanup(func() { cancel(); a.end() })
	return a
}

// end waits for the agent's end and returns why that was.
func (a *hostAgent) end() error {
	a.Helper()
	select {
	case err := <-a.ended:
		a.ended <- err
		return err
	case <-time.After(soon):
		require.FailNow(a, "the agent goes on")
		return nil
	}
}

// turnedAway starts an agent that isn't let in.
func (n *node) turnedAway(h *simhost.Host, id string) {
	n.Helper()
	require.ErrorContains(n, n.process(h, id).end(), "Another agent uses this node's identity: d1 (127.0.0.1)")
}

// TestTwoAgentsWithOneIdentity has a copy of a host's data directory in use on another host.
func TestTwoAgentsWithOneIdentity(t *testing.T) {
	t.Parallel()
	// Several steps must fit into one grace period, also on a busy machine.
	n := bootstrapped(t, func(cfg *manager.Config) { cfg.NodeGrace = 20 * time.Second })
	token := n.token()
	first := &simhost.Host{Name: "d1", Engine: "E1", Ordered: func(*wire.Order) {}}
	a := n.process(first, "one")
	id := n.started(token)
	state := func() string {
		var now described
		n.api(token, http.MethodGet, "/containers/api/detail/"+id, nil, &now)
		return now.State
	}
	warned := func(text string) func() bool {
		return func() bool {
			for _, w := range n.hostStatus("d1").Warnings {
				if len(w) >= len(text) && w.String()[:len(text)] == text {
					return true
				}
			}
			return false
		}
	}
	copied := &simhost.Host{
		Name:    "d2",
		Of:      first,
		Engine:  "E2",
		Ordered: func(*wire.Order) { t.Error("the copy got an order") },
	}
	n.turnedAway(copied, "two")
	require.Eventually(t, warned("Two agents use this identity: d1 (127.0.0.1) is connected, and d2 (127.0.0.1) is "+
		"rejected."), soon, 50*time.Millisecond)

	// The copy tries again while the agent is restarted.
	a.stop()
	require.NoError(t, a.end())
	n.turnedAway(copied, "two")
	a = n.process(first, "one again")
	n.turnedAway(copied, "two")

	// It is let in once the first one was away for the grace period, and then nothing is lost before another one is
	// over.
	a.stop()
	require.NoError(t, a.end())
	require.Eventually(t, func() bool { return len(n.hostStatus("d1").Managers) == 0 }, soon, 20*time.Millisecond)
	var b *hostAgent
	require.Eventually(t, func() bool {
		b = n.process(copied, "two")
		return len(n.hostStatus("d1").Managers) > 0
	}, soon, 200*time.Millisecond)
	require.Eventually(t, warned("It reconnected with a different Docker Engine"), soon, 50*time.Millisecond)
	require.Equal(t, "running", state())
	a = n.process(first, "one at last")
	require.Error(t, b.end(), "the agent with the known Docker Engine goes first")
	n.running(token, id)
	require.True(t, first.Has(id))

	// A copy that stays is the node; when the first one is back, what it still has is taken back.
	a.stop()
	require.NoError(t, a.end())
	moved := &simhost.Host{Name: "d1", Of: first, Engine: "E3", Ordered: func(*wire.Order) {}}
	b = n.process(moved, "three")
	require.Eventually(t, func() bool { return state() == "failed" }, soon, 50*time.Millisecond, "it is gone")
	b.stop()
	require.NoError(t, b.end())
	n.process(first, "one for ever")
	n.running(token, id)
	require.Contains(t, n.log(token, id), "was found again on its Docker host.")
}

// aCopyWhereTheAgentHasNoSession has a manager restart, which the simulated agent doesn't come back to.
func aCopyWhereTheAgentHasNoSession(t *testing.T, all []*node) {
	l, others := leader(all)
	first := &simhost.Host{Name: "d1", Engine: "E", Ordered: func(*wire.Order) {}}
	l.process(first, "one")
	with := func(n *node, names ...string) func() bool {
		return func() bool { return slices.Equal(names, n.hostStatus("d1").Managers) }
	}
	require.Eventually(t, with(l, "m1", "m2", "m3"), soon, 50*time.Millisecond)
	require.NoError(t, others[0].end())
	back := start(t, others[0].cfg)
	left := []string{l.cfg.Name, others[1].cfg.Name}
	slices.Sort(left)
	require.Eventually(t, with(back, left...), soon, 50*time.Millisecond)
	clone := &simhost.Host{
		Name:    "d1",
		Of:      first,
		Engine:  "E",
		Ordered: func(*wire.Order) { t.Error("the copy got an order") },
	}
	require.ErrorContains(t, l.process(clone, "two").end(), "Another agent uses this node's identity")
	require.Eventually(t, with(back, left...), soon, 50*time.Millisecond, "not by this one either")
}
