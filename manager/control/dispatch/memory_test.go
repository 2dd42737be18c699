package dispatch_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

func suspendable(s *spec.Spec) { s.SuspendAfter = 60 }

// suspend has a host report an instance that occupies 1 GiB as suspended. An idle time of 0 resumes it.
func (f *fixture) suspend(host *memory.Host, id string, idle time.Duration) {
	f.Helper()
	memory.Pass(time.Second)
	in := f.read(id)
	o := wire.Observed{Container: id, DockerID: in.DockerID, Placement: in.Placement, State: "running", IP: in.IP}
	if idle > 0 {
		o.Suspended = &wire.Suspension{Idle: idle, Memory: gib}
	}
	host.Have(o)
	require.NoError(f, host.TakeInventory())
	memory.Pass(time.Millisecond)
	require.Equal(f, idle > 0, f.read(id).Status.Suspended())
}

func (f *fixture) active(ids ...string) (list []string) {
	for _, id := range ids {
		if f.read(id).Status.Active() {
			list = append(list, id)
		}
	}
	return list
}

// onDemand starts an instance whose ID is its mode.
func (f *fixture) onDemand(mode spec.Mode, change func(*spec.Spec)) {
	id := "c-" + string(mode)
	f.made(id, func(s *spec.Spec) {
		if s.Instances = mode; mode == spec.Seats {
			s.Seats = 2
		}
		change(s)
	})
	f.Do(&state.InstanceWanted{Container: id, ID: string(mode), User: "u1", UserName: "ana", Time: time.Now().UTC()})
}

func TestSuspension_LeasesCarryTheIdleTimes(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var last atomic.Pointer[wire.Lease]
		host := f.Host("d1")
		host.Received = func(msg any) {
			if lease, ok := msg.(*wire.Lease); ok {
				last.Store(lease)
			}
		}
		host.Connect(f.m1.Manager)
		f.container("c1", suspendable)
		f.container("never", nil)
		memory.Pass(6 * time.Second)
		require.Equal(t, map[string]time.Duration{"c1": time.Minute}, last.Load().Suspend)

		f.suspend(host, "c1", time.Minute)
		in := f.read("c1")
		require.Equal(t, state.ShownSuspended, in.Status.Shown().String())
		require.True(t, in.Serves())
		require.False(t, in.Status.Differs())
		f.suspend(host, "c1", 0)
		require.Subset(t, f.log("c1"), []string{
			"The app was suspended because it is idle. The next request resumes it.",
			"The app was resumed.",
		})

		f.act("c1", state.Stop)
		memory.Pass(6 * time.Second)
		require.Empty(t, last.Load().Suspend)
	})
}

func TestMemory_LowHostStopsSuspendedAppsInOrder(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var available atomic.Uint64
		available.Store(50 * gib)
		host := f.Host("d1")
		host.Ack = func(ack *wire.LeaseAck) { ack.Memory = wire.Memory{Available: available.Load(), Total: 100 * gib} }
		host.Connect(f.m1.Manager)
		for _, id := range []string{"awake", "recent", "old", "older"} {
			f.container(id, suspendable)
		}
		f.onDemand(spec.PerUser, suspendable)
		f.onDemand(spec.Seats, suspendable)
		for id, hours := range map[string]time.Duration{"recent": 1, "old": 2, "older": 3, "seats": 4, "per user": 5} {
			f.suspend(host, id, hours*time.Hour)
		}
		all := []string{"older", "old", "recent", "seats", "per user", "awake"}
		memory.Pass(time.Minute)
		require.Equal(t, all, f.active(all...))

		for _, step := range []struct{ available, stopped uint64 }{{5 * gib / 2, 2}, {7 * gib / 2, 3}, {3 * gib, 4}, {0, 5}} {
			available.Store(step.available)
			memory.Pass(10 * time.Second)
			require.Equal(t, all[step.stopped:], f.active(all...))
			available.Store(50 * gib)
			memory.Pass(time.Minute)
		}
		require.Contains(t, f.log("old"), "The suspended app was stopped because its Docker host needed the memory. "+
			"The app has no volume, so files saved in it are discarded when it stops or restarts.")
	})
}

func TestMemory_KeepsAppsThatAreNeeded(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var low atomic.Bool
		host := f.Host("d1")
		host.Ack = func(ack *wire.LeaseAck) {
			if low.Load() {
				ack.Memory.Total = 100 * gib
			}
		}
		host.Connect(f.m1.Manager)
		f.container("resumed", suspendable)
		f.container("reviewed", suspendable)
		now := time.Now().UTC()
		f.Do(&state.LinkCreated{Link: state.Link{ID: "l1", Hash: []byte("l1"), Container: "reviewed", Label: "Journal",
			Review: true, MaxVisitors: 1, CreatedAt: now, ExpiresAt: now.Add(time.Hour)}})
		f.container("replicas", func(s *spec.Spec) { s.Replicas, s.SuspendAfter = 2, 60 })
		f.onDemand(spec.Seats, func(s *spec.Spec) { s.MinInstances, s.SuspendAfter = 1, 60 })
		memory.Pass(time.Second)
		pool := f.poolOf("replicas")
		for _, id := range []string{"resumed", "reviewed", pool[0].ID, "seats"} {
			f.suspend(host, id, time.Hour)
		}
		seen := f.read("resumed")
		f.suspend(host, "resumed", 0)
		f.Do(&state.ActionScheduled{Container: seen.ID, Generation: seen.Status.Generation, Seen: state.Running,
			Action: state.Stop, Suspended: true, At: time.Now().UTC()})
		low.Store(true)
		memory.Pass(time.Minute)
		all := []string{"resumed", "reviewed", "seats", pool[0].ID, pool[1].ID}
		require.Equal(t, all, f.active(all...))

		f.suspend(host, pool[1].ID, time.Hour)
		memory.Pass(time.Minute)
		require.Equal(t, all[:3], f.active(all...))
		require.Empty(t, f.poolOf("replicas"), "the replicas are not replaced")
	})
}

func TestMemory_StartStopsSuspendedAppsWithReservations(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.Host("d1")
		host.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		var total int64
		f.View(func(tx *state.Tx) error {
			n, _, err := tx.Node(host.ID)
			total = n.MemoryBytes
			return err
		})
		reserving := func(quarters int64) func(*spec.Spec) {
			return func(s *spec.Spec) { s.ReservedMemory, s.SuspendAfter = total/4*quarters, 60 }
		}
		f.container("unreserved", suspendable)
		for _, id := range []string{"awake", "recent", "old"} {
			f.container(id, reserving(1))
		}
		f.onDemand(spec.PerUser, reserving(1))
		for id, hours := range map[string]time.Duration{"recent": 1, "old": 2, "per user": 3, "unreserved": 4} {
			f.suspend(host, id, hours*time.Hour)
		}
		all := []string{"old", "recent", "per user", "unreserved", "awake"}

		f.container("too large", reserving(4))
		f.requireWaits(f.m1, "too large", "of memory available")
		require.Equal(t, all, f.active(all...), "stopping them would not help")

		f.container("new", reserving(1))
		memory.Pass(time.Second)
		f.requireOn(host, "new")
		require.Equal(t, all[1:], f.active(all...))

		f.act("old", state.Start) // it is still placed on the host
		memory.Pass(time.Second)
		f.requireOn(host, "old")
		require.Equal(t, all[2:], f.active(all[1:]...))
	})
}
