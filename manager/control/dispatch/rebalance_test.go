package dispatch_test

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// settled is long enough for a host to settle, and for the moves to it.
const settled = 8 * time.Minute

// crowd starts the app web on the only host.
func (f *fixture) crowd(replicas int, change func(*spec.Spec)) *memory.Host {
	d1 := f.Host("d1")
	d1.Connect(f.m1.Manager)
	f.container("web", func(s *spec.Spec) {
		if s.Replicas = replicas; change != nil {
			change(s)
		}
	})
	memory.Pass(time.Second)
	return d1
}

// replicaHosts returns the host of each instance of web.
func (f *fixture) replicaHosts() (hosts []string) {
	for _, in := range f.poolOf("web") {
		hosts = append(hosts, in.Node)
	}
	slices.Sort(hosts)
	return hosts
}

// observed is what a move must not change.
type observed struct {
	status          state.Status
	revision        uint64
	outcome         state.Outcome
	events, notices int
}

func (f *fixture) observeWeb() (o observed, ready int) {
	pool := f.poolOf("web")
	f.View(func(tx *state.Tx) error {
		c, _, err := tx.Container("web")
		require.NoError(f, err)
		all, err := tx.Answering(&c)
		require.NoError(f, err)
		notices, err := tx.NoticesOf("u1")
		require.NoError(f, err)
		o = observed{c.Status, c.Revision, state.RolloutOf(new(c.Workload()), pool).Outcome, 0, len(notices)}
		ready = len(all)
		return tx.EventsFrom(0, func(*state.Event) bool { o.events++; return true })
	})
	return o, ready
}

// passUnnoticed lets time pass, in which web must look the same, and have at most one extra instance.
func (f *fixture) passUnnoticed(d time.Duration, replicas int) {
	f.Helper()
	before, _ := f.observeWeb()
	for range d / (2 * time.Second) {
		memory.Pass(2 * time.Second)
		now, ready := f.observeWeb()
		require.Equal(f, before, now)
		require.GreaterOrEqual(f, ready, replicas)
		require.LessOrEqual(f, len(f.poolOf("web")), replicas+1)
	}
}

// awaitMove returns the trial instance of the next move.
func (f *fixture) awaitMove() state.Instance {
	f.Helper()
	for range settled / time.Second {
		memory.Pass(time.Second)
		for _, in := range f.poolOf("web") {
			if in.Rebalances() {
				return in
			}
		}
	}
	require.FailNow(f, "no replica moves")
	return state.Instance{}
}

func TestRebalance_AfterAHostJoinsReturnsOrIsActivated(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.crowd(4, nil)
		d2 := f.Host("d2")
		session := d2.Connect(f.m1.Manager)
		requireSpreads := func() {
			t.Helper()
			memory.Pass(4 * time.Minute)
			require.Equal(t, []string{"d1", "d1", "d1", "d1"}, f.replicaHosts(), "the host has not settled")
			f.passUnnoticed(4*time.Minute, 4)
			require.Equal(t, []string{"d1", "d1", "d2", "d2"}, f.replicaHosts())
		}
		requireSpreads()

		session.Close()
		memory.Pass(2 * memory.Grace)
		session = d2.Connect(f.m1.Manager)
		memory.Pass(4 * time.Minute)
		session.Close() // it flaps
		d2.Connect(f.m1.Manager)
		requireSpreads()

		f.Do(&state.NodeAvailabilitySet{Node: "d2", Availability: state.Draining})
		memory.Pass(settled)
		f.Do(&state.NodeAvailabilitySet{Node: "d2", Availability: state.Active})
		requireSpreads()

		commands := f.Commands()
		memory.Pass(settled)
		require.Equal(t, commands, f.Commands(), "a balanced site writes nothing")
	})
}

func TestRebalance_WaitsForVisitorsUntilAnUpdate(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.crowd(2, nil)
		pool := f.poolOf("web")
		f.Manager("m2", nil).Tell(&wire.Visits{Open: map[string]int{pool[0].ID: 5, pool[1].ID: 1}})
		f.Host("d2").Connect(f.m1.Manager)
		memory.Pass(settled + 2*dispatch.DefaultInstanceDrain)
		require.Len(t, f.instances("web"), 3)
		require.NotZero(t, f.read(pool[1].ID).LeavingSince, "the less visited one leaves")

		f.act("web", state.Restart)
		memory.Pass(2 * dispatch.DefaultInstanceDrain)
		require.Equal(t, []string{"d1", "d2"}, f.replicaHosts())
	})
}

func TestRebalance_GivesUpOnAHostThatFails(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.crowd(2, func(s *spec.Spec) { s.MaxRetries = 0 })
		before := f.instances("web")
		var starts atomic.Int32
		d2 := f.Host("d2")
		d2.Fails = func(o *wire.Order) string {
			if o.Action != "start" {
				return ""
			}
			starts.Add(1)
			return "no space left on device"
		}
		d2.Connect(f.m1.Manager)
		f.Host("d3") // it has never connected
		memory.Pass(time.Second)
		f.passUnnoticed(settled, 2)
		require.EqualValues(t, 1, starts.Load())
		memory.Pass(time.Hour)
		require.EqualValues(t, 3, starts.Load())
		require.Equal(t, before, f.instances("web"))
		require.True(t, d1.Has(before[0]))
		require.Len(t, f.poolOf("web"), 2)
	})
}

func TestRebalance_IsCanceled(t *testing.T) {
	for name, interrupt := range map[string]func(*fixture, *memory.Host, *memory.Session, state.Instance){
		"by a crash": func(f *fixture, d2 *memory.Host, _ *memory.Session, trial state.Instance) {
			d2.Lose(trial.ID)
			require.NoError(f, d2.TakeInventory())
			f.passUnnoticed(time.Minute, 2)
		},
		"by the loss of the host": func(_ *fixture, _ *memory.Host, s *memory.Session, _ state.Instance) { s.Close() },
		"by a drain": func(f *fixture, _ *memory.Host, _ *memory.Session, _ state.Instance) {
			f.Do(&state.NodeAvailabilitySet{Node: "d2", Availability: state.Draining})
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.crowd(2, nil)
				before := f.instances("web")
				d2 := f.Host("d2")
				session := d2.Connect(f.m1.Manager)
				interrupt(f, d2, session, f.awaitMove())
				memory.Pass(3 * memory.Grace)
				require.Equal(t, before, f.instances("web"))
				require.Len(t, f.poolOf("web"), 2)
			})
		})
	}
}

func TestRebalance_YieldsToActions(t *testing.T) {
	for action, want := range map[state.Action][]string{state.Restart: {"d1", "d2"}, state.Stop: nil} {
		t.Run(string(action), func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.crowd(2, nil)
				f.Do(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: new(int64(3))}})
				f.Host("d2").Connect(f.m1.Manager)
				trial := f.awaitMove()
				f.act("web", action)
				memory.Pass(time.Minute)
				require.Equal(t, want, f.replicaHosts())
				require.NotContains(t, f.instances("web"), trial.ID)
			})
		})
	}
}

func TestRebalance_YieldsToADeployment(t *testing.T) {
	for name, displaced := range map[string]bool{"during the trial": false, "while the old replica has users": true} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.crowd(2, nil)
				f.Do(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: new(int64(3))}})
				f.Host("d2").Connect(f.m1.Manager)
				trial := f.awaitMove()
				if displaced {
					f.Manager("m2", nil).Tell(&wire.Visits{Open: map[string]int{trial.Replaces: 1}})
					memory.Pass(2 * dispatch.DefaultInstanceDrain)
					require.True(t, f.read(trial.Replaces).Displaced)
				}
				c := f.definition("web")
				c.Spec.Tag = "2"
				f.Do(&state.ContainerUpdated{Container: "web", Spec: c.Spec, Seen: c.ModifiedAt, Deploy: true,
					Time: time.Now().UTC()})
				for range 60 {
					memory.Pass(time.Second)
					_, ready := f.observeWeb()
					require.Positive(t, ready)
				}
				pool := f.poolOf("web")
				require.Equal(t, state.OutcomeSucceeded, f.definition("web").Deployment.Outcome)
				require.Len(t, pool, 2)
				for _, in := range pool {
					require.Equal(t, "2", in.Spec.Tag)
					require.False(t, in.Trial)
				}
			})
		})
	}
}

func TestRebalance_ContinuesAfterAFailedRemoval(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.crowd(2, nil)
		f.container("zoo", func(s *spec.Spec) { s.Replicas = 2 })
		memory.Pass(time.Second)
		d2 := f.Host("d2")
		d2.Fails = func(o *wire.Order) string { return map[string]string{"delete": "device is busy"}[o.Action] }
		d2.Connect(f.m1.Manager)
		trial := f.awaitMove()
		f.act("web", state.Stop)
		memory.Pass(settled)
		require.True(t, f.read(trial.ID).Rebalances(), "it remains")
		pool := f.poolOf("zoo")
		require.Len(t, pool, 2)
		require.NotEqual(t, pool[0].Node, pool[1].Node)
	})
}

func TestRebalance_WaitsForLevel7(t *testing.T) {
	runAt(t, state.ReleaseA3110a68, func(t *testing.T, f *fixture) {
		f.crowd(2, nil)
		f.Refuse(func(c state.Command) error {
			if state.LevelOf(c) > state.ReleaseA3110a68 {
				t.Errorf("%T was proposed at level 6", c)
			}
			return nil
		})
		f.Host("d2").Connect(f.m1.Manager)
		memory.Pass(settled)
		require.Equal(t, []string{"d1", "d1"}, f.replicaHosts())

		f.Refuse(nil)
		f.Do(&state.FeatureLevelReached{Level: state.Level7})
		memory.Pass(settled)
		require.Equal(t, []string{"d1", "d2"}, f.replicaHosts())
	})
}

func TestRebalance_SurvivesALeaderChange(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2, m2 := f.crowd(2, nil), f.Host("d2"), f.manager("m2", nil)
		d2.Connect(f.m1.Manager)
		d1.Connect(m2.Manager)
		d2.Connect(m2.Manager)
		trial := f.awaitMove()
		f.m1.stop()
		m2.lead()
		f.passUnnoticed(time.Minute, 2)
		require.Equal(t, []string{"d1", "d2"}, f.replicaHosts())
		require.Contains(t, f.instances("web"), trial.ID)
	})
}

func TestRebalance_LeavesAppsThatCannotMove(t *testing.T) {
	for name, prepare := range map[string]func(*fixture){
		"constraint": func(f *fixture) {
			f.crowd(2, func(s *spec.Spec) { s.Constraints = []string{"node.name == d1"} })
		},
		"quota": func(f *fixture) {
			f.crowd(2, nil)
			f.Do(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: new(int64(2))}})
		},
		"suspended": func(f *fixture) {
			d1 := f.crowd(2, suspendable)
			for _, in := range f.poolOf("web") {
				f.suspend(d1, in.ID, time.Hour)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				prepare(f)
				f.Host("d2").Connect(f.m1.Manager)
				memory.Pass(time.Minute)
				commands := f.Commands()
				memory.Pass(settled)
				require.Equal(t, commands, f.Commands())
				require.Equal(t, []string{"d1", "d1"}, f.replicaHosts())
			})
		})
	}
}
