package dispatch_test

import (
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

// open gives a user an instance of a new container. The instance's ID is the mode.
func (f *fixture) open(mode spec.Mode) {
	id := "c-" + string(mode)
	f.made(id, func(s *spec.Spec) {
		if s.Instances = mode; mode == spec.Seats {
			s.Seats = 2
		}
	})
	f.Do(&state.InstanceWanted{Container: id, ID: string(mode), User: "u1", UserName: "ana", Time: time.Now().UTC()})
	memory.Pass(time.Second)
}

func TestPrivate_IsInOrdersAndInTheFirstLease(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var mu sync.Mutex
		private := make(map[string]bool)
		host := f.Host("d1")
		host.Ordered = func(o *wire.Order) {
			mu.Lock()
			defer mu.Unlock()
			private[o.Container] = o.Spec.Private
		}
		session := host.Connect(f.m1.Manager)
		f.container("single", nil)
		f.container("replicas", func(s *spec.Spec) { s.Replicas = 2 })
		f.open(spec.PerUser)
		f.open(spec.Seats)
		mu.Lock()
		require.Len(t, private, 5)
		maps.DeleteFunc(private, func(_ string, is bool) bool { return !is })
		require.Equal(t, []string{"per user", "seats"}, slices.Sorted(maps.Keys(private)))
		mu.Unlock()

		session.Close()
		memory.Pass(time.Second)
		stream := f.orders("d1", f.m1)
		require.NoError(t, wire.Write(stream, &wire.Inventory{Away: true}))
		for _, want := range [][]string{{"per user", "seats"}, nil} {
			lease, err := wire.ReadAs[*wire.Lease](stream)
			require.NoError(t, err)
			require.ElementsMatch(t, want, lease.Private)
			require.NoError(t, wire.Write(stream, &wire.LeaseAck{Seq: lease.Seq, DockerAway: true}))
		}
	})
}

func TestPrivate_AnOldAgentIsReported(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		host := f.Host("d1")
		host.IgnoresPrivate = true
		session := host.Connect(f.m1.Manager)
		f.container("single", nil)
		memory.Pass(time.Second)
		require.Empty(t, f.m1.Warnings())

		f.open(spec.PerUser)
		f.requireOn(host, "per user")
		require.Equal(t, []string{"Its agent is too old to isolate per-user and seat instances, so other instances " +
			"of their project can connect to them. Upgrade the agent."}, msg.Strings(f.m1.Warnings()["d1"]))

		session.Close()
		memory.Pass(time.Second)
		host.IgnoresPrivate = false
		host.Connect(f.m1.Manager)
		memory.Pass(3 * time.Second)
		require.Empty(t, f.m1.Warnings())
	})
}
