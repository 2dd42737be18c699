package dispatch_test

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

// restrict sets the project's policy, and lets the leader act on it.
func (f *fixture) restrict(text string) {
	f.Helper()
	policy, err := egress.Parse(text)
	require.NoError(f, err)
	f.Do(&state.EgressChanged{Project: "p1", Policy: &policy})
	memory.Pass(time.Millisecond)
}

// received records a host's orders and policies. The result returns those since its last call.
func received(host *memory.Host) func() []string {
	var mu sync.Mutex
	var list []string
	host.Received = func(msg any) {
		mu.Lock()
		defer mu.Unlock()
		switch m := msg.(type) {
		case *wire.Order:
			list = append(list, m.Action+" "+m.Container)
		case *wire.Egress:
			list = append(list, m.Project+": "+m.Policy.String())
		}
	}
	return func() (since []string) {
		memory.Pass(time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		since, list = list, nil
		return since
	}
}

// changeLeader replaces m1 with a leader that knows only the state.
func (f *fixture) changeLeader(meanwhile func(), hosts ...*memory.Host) *leader {
	f.m1.stop()
	meanwhile()
	m2 := f.manager("m2", nil)
	m2.lead()
	for _, host := range hosts {
		host.Connect(m2.Manager)
	}
	memory.Pass(time.Second)
	return m2
}

func TestEgress_PrecedesOrdersAndFollowsChanges(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.Host("d1")
		got := received(host)
		host.Connect(f.m1.Manager)
		f.restrict("none")
		require.Empty(t, got(), "the project has nothing on the host")
		f.container("c1", nil)
		require.Equal(t, []string{"p1: none", "start c1"}, got())
		f.act("c1", state.Pause)
		require.Equal(t, []string{"pause c1"}, got())
		f.act("c1", state.Unpause)
		require.Equal(t, []string{"p1: none", "unpause c1"}, got())

		f.restrict("example.org:443")
		require.Equal(t, []string{"p1: example.org:443"}, got())
		f.Do(&state.SiteNetworkChanged{Egress: &egress.Policy{Restricted: true}})
		require.NoError(t, host.TakeInventory())
		require.Empty(t, got(), "its policy is unchanged")
		f.Do(&state.EgressChanged{Project: "p1", Inherit: true})
		require.Equal(t, []string{"p1: none"}, got())

		f.changeLeader(func() { f.restrict("open") }, host)
		require.Equal(t, []string{"p1: open"}, got())
	})
}

func TestEgress_ArrivesWhileDockerDoesNotRespond(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var away atomic.Bool
		host := f.Host("d1")
		host.Away = away.Load
		got := received(host)
		host.Connect(f.m1.Manager)
		f.container("c1", nil)
		got()
		f.changeLeader(func() { away.Store(true) }, host)
		require.Equal(t, []string{"p1: open"}, got())
		f.restrict("none")
		memory.Pass(2 * memory.Grace)
		require.Equal(t, []string{"p1: none"}, got())
		away.Store(false)
		memory.Pass(memory.Grace)
		require.Equal(t, []string{"p1: none"}, got())
		f.requireOn(host, "c1")
	})
}

func TestEgress_IsNotSentToAnOldAgent(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.Host("d1")
		var away atomic.Bool
		host.IgnoresEgress, host.Away = true, away.Load
		got := received(host)
		host.Connect(f.m1.Manager)
		f.container("c1", nil)
		require.Equal(t, []string{"start c1"}, got())
		f.act("c1", state.Stop)
		f.restrict("none")
		f.act("c1", state.Start)
		require.Equal(t, []string{"stop c1"}, got())

		f.act("c1", state.Stop)
		got()
		away.Store(true)
		f.changeLeader(func() {}, host)
		memory.Pass(memory.Grace)
		require.Empty(t, got())
	})
}
