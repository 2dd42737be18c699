package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

func (f *fixture) health(node string) (h state.Health) {
	f.Helper()
	f.View(func(tx *state.Tx) error {
		n, _, err := tx.Node(node)
		h = n.Health
		return err
	})
	return h
}

// TestFailover_AfterTheGracePeriod cuts a host off without a word, and lets it come back.
func TestFailover_AfterTheGracePeriod(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		session := d1.Connect(f.m1.Manager)
		for _, id := range []string{"runs", "stopped", "stopping", "deleting", "restarting"} {
			f.container(id, nil)
		}
		memory.Pass(time.Second)
		f.act("stopped", state.Stop)
		memory.Pass(time.Second)
		d2.Connect(f.m1.Manager)
		session.Lose()
		f.act("stopping", state.Stop)
		f.act("deleting", state.Delete)
		f.act("restarting", state.Restart)
		memory.Pass(memory.Grace - 10*time.Second)
		require.Equal(t, state.Ready, f.health("d1"))
		require.Equal(t, "d1", f.read("runs").Node)
		require.False(t, d2.Has("runs"), "the first host may still serve it")

		memory.Pass(20 * time.Second)
		require.Equal(t, state.Down, f.health("d1"))
		f.requireOn(d2, "runs")
		f.requireOn(d2, "restarting")
		require.Contains(t, f.log("runs"), "The Docker host d1 is down. Log lines that it had not sent yet are lost. "+
			"The app is restarting on d2.")
		require.Equal(t, state.Exited, f.read("stopping").Status.State)
		require.Empty(t, f.read("deleting").ID)
		require.Equal(t, "d1", f.read("stopped").Node, "nothing is lost with it yet")

		session.Close()
		d1.Connect(f.m1.Manager)
		memory.Pass(10 * time.Second)
		require.Equal(t, state.Ready, f.health("d1"))
		for _, id := range []string{"runs", "restarting", "deleting"} {
			require.False(t, d1.Has(id), id)
		}
		require.True(t, d1.Has("stopped"))
		f.requireOn(d2, "runs")
	})
}

func TestFailover_WaitsForAnotherHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		session := d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		session.Close()
		memory.Pass(memory.Grace + 5*time.Second)
		require.Equal(t, state.Down, f.health("d1"))
		text, _ := f.m1.Progress("c1")
		require.Equal(t, "There is no other Docker host.", text.String())
		d1.Connect(f.m1.Manager)
		memory.Pass(5 * time.Second)
		f.requireOn(d1, "c1")
		require.Len(t, f.log("c1"), 2, "nothing has happened to it")
	})
}

// TestFailover_OfARemovedHost needs no grace: an agent that was removed is served nothing.
func TestFailover_OfARemovedHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		session := d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		d2.Connect(f.m1.Manager)
		session.Close()
		f.Do(&state.NodeRemoved{Node: "d1", Force: true, At: time.Now().UTC()})
		memory.Pass(2 * time.Second)
		f.requireOn(d2, "c1")
		require.NotContains(t, f.m1.Hosts(), "d1")
	})
}

// TestFailover_NotWhileAnotherManagerSeesTheHost cuts a host off from the leader alone.
func TestFailover_NotWhileAnotherManagerSeesTheHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		m2 := f.manager("m2", nil)
		d1, d2 := f.Host("d1"), f.Host("d2")
		session := d1.Connect(f.m1.Manager)
		d1.Connect(m2.Manager)
		d2.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		f.requireOn(d1, "c1")
		session.Lose()
		memory.Pass(3 * memory.Grace)
		f.requireOn(d1, "c1")
		f.act("c1", state.Stop)
		memory.Pass(time.Second)
		require.Equal(t, state.Exited, f.read("c1").Status.State, "orders go through the other manager")
	})
}

func TestLease_EndsBeforeTheGracePeriod(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		answered := time.Now()
		for seq := uint64(1); seq < 5; seq++ {
			lease, err := wire.ReadAs[*wire.Lease](stream)
			require.NoError(t, err)
			require.Equal(t, seq, lease.Seq)
			require.Less(t, lease.Duration, memory.Grace)
			require.Less(t, 3*time.Since(answered), lease.Duration, "one may be lost")
			answered = time.Now()
			require.NoError(t, wire.Write(stream, &wire.LeaseAck{Seq: seq}))
		}
		// A host that answers no more gets no lease: it would last for longer than the leader waits.
		_, err := wire.ReadAs[*wire.Lease](stream)
		require.NoError(t, err)
		_, err = wire.Read(stream)
		require.Error(t, err)
	})
}

// TestNextLeader_GoesOnWithWhatTheLastHasBegun ends a leader after it has sent an order, and before it hears that this
// is done.
func TestNextLeader_GoesOnWithWhatTheLastHasBegun(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		m2 := f.manager("m2", nil)
		d1 := f.Host("d1")
		orders := make(chan *wire.Order, 10)
		hold, term := make(chan struct{}), f.m1.Term()
		d1.Ordered = func(o *wire.Order) {
			orders <- o
			if o.Term == term {
				<-hold
			}
		}
		d1.Connect(f.m1.Manager)
		d1.Connect(m2.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		require.Equal(t, term, (<-orders).Term)
		f.m1.stop()
		_, err := f.m1.Check(t.Context())
		require.Equal(t, fault.Unavailable, fault.CodeOf(err))
		require.Empty(t, f.m1.Hosts())

		close(hold)
		m2.lead()
		memory.Pass(5 * time.Second)
		again := <-orders
		require.Greater(t, again.Term, term)
		require.Equal(t, uint64(1), again.Generation)
		f.requireOn(d1, "c1")
		require.Empty(t, orders, "each leader orders once")
	})
}

// TestDeadHost_WhileLeadersChange has each of two managers lead for less than the grace period, in turn.
func TestDeadHost_WhileLeadersChange(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.m1.stop()
		// As the managers do: each second the leader's word on the host reaches the others.
		word := make(map[string]dispatch.LastContact)
		managers := make([]*leader, 2)
		for i, id := range []string{"m1", "m2"} {
			other := []string{"m2", "m1"}[i]
			managers[i] = f.manager(id, func(cfg *dispatch.Config) {
				cfg.LastSeen = func(string) dispatch.LastContact { return word[other] }
			})
		}
		d1, d2 := f.Host("d1"), f.Host("d2")
		managers[0].lead()
		sessions := []*memory.Session{d1.Connect(managers[0].Manager), d1.Connect(managers[1].Manager)}
		f.container("c1", nil)
		memory.Pass(time.Second)
		for _, m := range managers {
			d2.Connect(m.Manager)
		}
		for _, s := range sessions {
			s.Close()
		}
		gone := time.Now()
		for turn := 0; f.health("d1") != state.Down; turn++ {
			require.Less(t, time.Since(gone), 2*memory.Grace, "it is found out in spite of them")
			m := managers[turn%2]
			m.lead()
			for range 10 {
				memory.Pass(time.Second)
				if host, ok := m.Hosts()["d1"]; ok {
					word[m.ID()] = dispatch.LastContact{Seen: time.Now().Add(-host.Unseen), At: time.Now()}
				}
			}
			m.stop()
		}
		require.Greater(t, time.Since(gone), memory.Grace-5*time.Second, "the host was last heard a moment before")
	})
}

// TestNewLeader_GivesHostsTimeToComeBack begins to lead long after another leader has last told of a host.
func TestNewLeader_GivesHostsTimeToComeBack(t *testing.T) {
	for name, c := range map[string]struct {
		seen, told time.Duration // how long ago
		down       bool
	}{
		"missed by the leader before": {seen: 2 * memory.Grace, told: time.Second, down: true},
		"told too long ago":           {seen: 2 * memory.Grace, told: 8 * time.Second},
		"heard of a moment ago":       {seen: 3 * time.Second, told: time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				session := f.Host("d1").Connect(f.m1.Manager)
				memory.Pass(time.Second)
				session.Close()
				f.m1.stop()
				now := time.Now()
				m2 := f.manager("m2", func(cfg *dispatch.Config) {
					cfg.LastSeen = func(string) dispatch.LastContact {
						return dispatch.LastContact{Seen: now.Add(-c.seen), At: now.Add(-c.told)}
					}
				})
				m2.lead()
				memory.Pass(2 * time.Second)
				require.Equal(t, state.Ready, f.health("d1"), "it may be about to come back")
				memory.Pass(3 * time.Second)
				require.Equal(t, c.down, f.health("d1") == state.Down)
				memory.Pass(memory.Grace)
				require.Equal(t, state.Down, f.health("d1"))
			})
		})
	}
}

// TestFailover_KeepsTheImage has a tag move while an app runs, and the app's host go down.
func TestFailover_KeepsTheImage(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		one := d1.Connect(f.m1.Manager)
		f.container("c1", func(s *spec.Spec) { s.PullPolicy = spec.PullAlways })
		memory.Pass(time.Second)
		f.requireOn(d1, "c1")
		var ordered wire.Spec
		d2.Ordered = func(o *wire.Order) { ordered = o.Spec }
		d2.Connect(f.m1.Manager)
		one.Lose()
		memory.Pass(2 * memory.Grace)
		f.requireOn(d2, "c1")
		require.Equal(t, &wire.ExactImage{ID: "sha256:simulated"}, ordered.Exact)
	})
}
