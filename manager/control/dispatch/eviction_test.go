package dispatch_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

const noNftables = "The kernel lacks nftables."

var (
	verified  = wire.EgressStatus{Verified: true}
	unchecked = wire.EgressStatus{}
	broken    = wire.EgressStatus{Problem: msg.Verbatim(noNftables)}
)

// enforcing connects a host, and returns a function that changes its status and waits for the next lease.
func (f *fixture) enforcing(name string, first wire.EgressStatus,
	change ...func(*memory.Host)) (*memory.Host, func(wire.EgressStatus)) {
	var status atomic.Pointer[wire.EgressStatus]
	status.Store(&first)
	host := f.Host(name)
	host.Volumes = &simhost.Volumes{}
	host.Egress = func() wire.EgressStatus { return *status.Load() }
	for _, one := range change {
		one(host)
	}
	host.Connect(f.m1.Manager)
	memory.Pass(time.Millisecond)
	return host, func(next wire.EgressStatus) {
		status.Store(&next)
		memory.Pass(6 * time.Second)
	}
}

func (f *fixture) oldHost(name string) *memory.Host {
	host := f.Host(name)
	host.IgnoresEgress = true
	host.Connect(f.m1.Manager)
	return host
}

func (f *fixture) requireWaits(m *leader, id, reason string) {
	f.Helper()
	memory.Pass(time.Second)
	require.True(f, f.read(id).Status.Pending())
	text, _ := m.Progress(id)
	require.Contains(f, text.String(), reason)
}

func (f *fixture) poolOf(id string) (pool []state.Instance) {
	f.View(func(tx *state.Tx) (err error) {
		pool, err = tx.PoolOf(id)
		return err
	})
	return pool
}

func mountsData(s *spec.Spec) { s.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}} }

func TestEnforcement_RestrictsPlacement(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.oldHost("d1")
		f.enforcing("d2", broken)
		host, report := f.enforcing("d3", unchecked)
		memory.Pass(time.Second)
		require.Empty(t, f.m1.Warnings(), "no project is restricted")

		f.Do(&state.SiteNetworkChanged{Egress: &egress.Policy{Restricted: true}})
		f.container("c1", nil)
		f.container("replicas", func(s *spec.Spec) { s.Replicas = 2 })
		f.open(spec.PerUser)
		ids := []string{"c1", "per user", f.poolOf("replicas")[0].ID, f.poolOf("replicas")[1].ID}
		for _, id := range ids {
			f.requireWaits(f.m1, id, "d1 needs a newer agent to enforce the project's egress policy. d2 cannot "+
				"enforce the project's egress policy. "+noNftables+" d3 has not verified yet")
		}
		warnings := f.m1.Warnings()
		require.Len(t, warnings, 2)
		require.Contains(t, warnings["d1"][0].String(), "too old to enforce egress policies")
		require.Contains(t, warnings["d2"][0].String(), noNftables)
		require.ErrorContains(t, f.m1.AwaitEnforcement(t.Context(), "d2"), noNftables)
		require.False(t, f.m1.Hosts()["d3"].EgressVerified)

		report(verified)
		for _, id := range ids {
			f.requireOn(host, id)
		}
		require.True(t, f.m1.Hosts()["d3"].EgressVerified)
	})
}

func TestEnforcement_UncheckedOnlyDelays(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host, report := f.enforcing("d1", verified)
		f.restrict("none")
		for _, id := range []string{"runs", "restarts", "resumes"} {
			f.container(id, nil)
		}
		memory.Pass(time.Second)
		f.act("resumes", state.Pause)
		other, _ := f.enforcing("d2", verified)
		report(unchecked)
		m2 := f.changeLeader(func() {
			f.act("restarts", state.Restart)
			f.act("resumes", state.Unpause)
		}, other, host)
		installs := make(chan error, 1)
		go func() { installs <- m2.AwaitEnforcement(t.Context(), "d1") }()
		memory.Pass(time.Minute)
		require.Empty(t, installs)
		f.requireWaits(m2, "restarts", "d1 has not verified yet")
		f.requireWaits(m2, "resumes", "d1 has not verified yet")
		require.True(t, m2.Unenforced(f.read("restarts")))

		report(verified)
		require.NoError(t, <-installs)
		for _, id := range []string{"runs", "restarts", "resumes"} {
			f.requireOn(host, id)
		}
		require.EqualValues(t, 1, f.read("runs").Status.Generation)
	})
}

func TestEnforcement_FailoverAndDrainWaitForAVerifiedHost(t *testing.T) {
	for _, cause := range []string{"failover", "drain"} {
		t.Run(cause, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				session := f.Host("d1").Connect(f.m1.Manager)
				target, report := f.enforcing("d2", broken)
				f.restrict("none")
				f.container("c1", nil)
				memory.Pass(time.Second)
				if cause == "failover" {
					session.Close()
				} else {
					f.Do(&state.NodeAvailabilitySet{Node: "d1", Availability: state.Draining})
				}
				memory.Pass(2 * memory.Grace)
				require.Equal(t, "d1", f.read("c1").Node)
				text, _ := f.m1.Progress("c1")
				require.Contains(t, text.String(), noNftables)
				report(verified)
				f.requireOn(target, "c1")
			})
		})
	}
}

func TestEnforcement_VolumesMoveOnlyToVerifiedHosts(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var target atomic.Value
		f.Refuse(func(c state.Command) error { // the simulated hosts copy nothing
			if advanced, ok := c.(*state.VolumeTransferAdvanced); ok {
				target.Store(advanced.To)
				return errors.New("not now")
			}
			return nil
		})
		f.m1.stop()
		f.m1 = f.manager("m2", func(cfg *dispatch.Config) { cfg.Transfers = noTransfers{} })
		f.m1.lead()
		transfers := func(h *memory.Host) { h.SupportsBundles = true }
		_, source := f.enforcing("d1", verified, transfers)
		f.enforcing("d2", broken, transfers)
		_, report := f.enforcing("d3", unchecked, transfers)
		f.restrict("none")
		f.container("c1", mountsData)
		memory.Pass(time.Second)
		source(broken)
		f.act("c1", state.Start)
		f.requireWaits(f.m1, "c1", noNftables)
		f.Do(&state.VolumeTransferRequested{ID: "t1", Volume: state.VolumeRef{Project: "p1", Name: "data"},
			Kind: state.TransferMove, At: time.Now().UTC()})
		f.requireWaits(f.m1, "c1", "d3 has not verified yet")
		memory.Pass(time.Minute)
		require.Nil(t, target.Load())

		report(verified)
		require.Equal(t, "d3", target.Load(), "the start moves the volume")
	})
}

type noTransfers struct{}

func (noTransfers) Run(context.Context, string, transfer.Call) error { return transfer.ErrUnsupported }

func TestEviction_MovesWhatCanMoveAndStopsTheRest(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host, report := f.enforcing("d1", verified)
		f.container("plain", nil)
		f.container("paused", nil)
		f.container("volume", mountsData)
		f.container("pinned", func(s *spec.Spec) { s.Constraints = []string{"node.name==d1"} })
		f.open(spec.PerUser)
		f.act("paused", state.Pause)
		other, _ := f.enforcing("d2", verified)
		report(broken)
		f.requireOn(host, "plain")

		f.restrict("none")
		memory.Pass(time.Second)
		for _, id := range []string{"plain", "per user"} {
			f.requireOn(other, id)
			require.False(t, host.Has(id))
			require.Contains(t, f.log(id), "The app is moving to another Docker host. d1 cannot enforce the project's "+
				"egress policy. "+noNftables)
		}
		for _, id := range []string{"paused", "volume", "pinned"} {
			require.Equal(t, "exited", f.read(id).Status.Shown().String(), id)
			require.True(t, host.Has(id))
			require.Contains(t, strings.Join(f.log(id), "\n"), "was stopped, and its volumes are kept. d1 cannot")
		}

		f.act("paused", state.Start)
		f.act("volume", state.Start)
		f.requireWaits(f.m1, "volume", noNftables)
		f.requireOn(other, "paused")
		report(verified)
		f.requireOn(host, "volume")
	})
}

func TestEviction_WithoutAnotherHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.oldHost("d1")
		f.container("restarts", nil)
		f.container("replicas", func(s *spec.Spec) { s.Replicas = 2 })
		memory.Pass(time.Second)
		m2 := f.changeLeader(func() {
			f.act("restarts", state.Restart)
			f.restrict("none")
		}, host)
		require.Equal(t, "exited", f.read("restarts").Status.Shown().String())
		for _, in := range f.poolOf("replicas") {
			require.False(t, host.Has(in.ID))
			f.requireWaits(m2, in.ID, "d1 needs a newer agent")
		}
		before := f.Commands()
		memory.Pass(time.Minute)
		require.Equal(t, before, f.Commands())

		f.restrict("open")
		for _, in := range f.poolOf("replicas") {
			f.requireOn(host, in.ID)
		}
	})
}

func TestEviction_MovesToAHostThatTheNewLeaderHasNotHeardYet(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.oldHost("d1")
		f.container("c1", nil)
		memory.Pass(time.Second)
		other, _ := f.enforcing("d2", verified)
		m2 := f.changeLeader(func() {
			f.m1.End()
			f.restrict("none")
		}, host)
		require.False(t, host.Has("c1"))
		f.requireWaits(m2, "c1", "d2 is not connected.")
		other.Connect(m2.Manager)
		memory.Pass(3 * time.Second)
		f.requireOn(other, "c1")
	})
}

func TestEviction_RepeatsAFailedStopWithoutNotifyingAgain(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host, _ := f.enforcing("d1", broken, func(h *memory.Host) {
			h.Stalls = func(o *wire.Order) bool { return o.Action == string(state.Stop) }
		})
		f.container("c1", nil)
		memory.Pass(time.Second)
		f.restrict("none")
		for generation := uint64(2); generation <= 4; generation++ {
			memory.Pass(time.Minute)
			in := f.read("c1")
			require.Equal(t, generation, in.Status.Generation, "a stop in progress is left alone")
			f.Do(&state.ContainerReported{Container: "c1", Node: "d1", Generation: generation, Seq: 1, Done: true,
				State: state.Failed, DockerID: in.DockerID, Time: time.Now().UTC()})
			require.NoError(t, host.TakeInventory())
		}
		f.View(func(tx *state.Tx) error {
			notices, err := tx.NoticesOf("u1")
			require.Len(t, notices, 1)
			return err
		})
	})
}

func TestEviction_MovesTrialAndSeatInstances(t *testing.T) {
	for _, mode := range []string{"replicas", "seats"} {
		t.Run(mode, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				var slow atomic.Bool
				host, _ := f.enforcing("d1", broken, func(h *memory.Host) {
					h.LacksBundles = func(o *wire.Order) bool { return slow.Load() && o.Action == string(state.Start) }
				})
				id := "c-" + mode
				if mode == "seats" {
					f.open(spec.Seats)
				} else {
					f.container(id, func(s *spec.Spec) { s.Replicas = 2 })
				}
				memory.Pass(time.Second)
				slow.Store(true)
				c := f.definition(id)
				c.Spec.Tag = "2"
				f.Do(&state.ContainerUpdated{Container: id, Spec: c.Spec, Seen: c.ModifiedAt, Deploy: true,
					Time: time.Now().UTC()})
				memory.Pass(time.Second)
				pool := f.poolOf(id)
				require.True(t, slices.ContainsFunc(pool, func(in state.Instance) bool {
					return in.Trial && in.Node == "d1"
				}))

				f.restrict("none")
				for _, in := range pool {
					f.requireWaits(f.m1, in.ID, noNftables)
					require.Empty(t, f.read(in.ID).Node)
					require.False(t, host.Has(in.ID))
				}
				other, _ := f.enforcing("d2", verified)
				memory.Pass(time.Minute)
				require.Equal(t, state.OutcomeSucceeded, f.definition(id).Deployment.Outcome)
				require.NotEmpty(t, f.poolOf(id))
				for _, in := range f.poolOf(id) {
					f.requireOn(other, in.ID)
				}
			})
		})
	}
}

func (f *fixture) definition(id string) (c state.Container) {
	f.View(func(tx *state.Tx) (err error) {
		c, _, err = tx.Container(id)
		return err
	})
	return c
}

func TestEviction_KeepsAPersonalVolume(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host, report := f.enforcing("d1", verified)
		f.restrict("none")
		f.made("notebook", func(s *spec.Spec) {
			s.Instances = spec.PerUser
			s.Volumes = []spec.VolumeMount{{Name: "home-" + spec.UserPlaceholder, Path: "/home"}}
		})
		f.Do(&state.InstanceWanted{Container: "notebook", ID: "own", User: "u1", UserName: "ana",
			Time: time.Now().UTC()})
		memory.Pass(time.Second)
		f.requireOn(host, "own")
		f.enforcing("d2", verified)
		report(broken)
		memory.Pass(time.Minute)
		require.Equal(t, "exited", f.read("own").Status.Shown().String())

		f.act("own", state.Start)
		f.requireWaits(f.m1, "own", noNftables)
		report(verified)
		f.requireOn(host, "own")
	})
}
