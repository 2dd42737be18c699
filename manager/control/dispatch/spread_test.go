package dispatch_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

func TestPlace_SpreadsReplicas(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
		var last *memory.Session
		for _, name := range []string{"d1", "d2", "d3"} {
			last = f.Host(name).Connect(f.m1.Manager)
		}
		memory.Pass(5 * time.Second)
		for _, id := range []string{"c1", "c2"} {
			f.container(id, func(s *spec.Spec) { s.ReservedMemory = 64 << 20 })
		}
		memory.Pass(time.Second)
		perHost := func() []int {
			memory.Pass(2 * time.Minute)
			count := make(map[string]int)
			f.View(func(tx *state.Tx) error {
				pool, err := tx.PoolOf("web")
				for _, in := range pool {
					count[in.Node]++
				}
				return err
			})
			return slices.Sorted(maps.Values(count))
		}
		scale := func(replicas int) {
			var c state.Container
			f.View(func(tx *state.Tx) (err error) {
				c, _, err = tx.Container("web")
				return err
			})
			c.Spec.Replicas = replicas
			f.Do(&state.ContainerUpdated{Container: c.ID, Spec: c.Spec, Seen: c.ModifiedAt, Time: time.Now().UTC()})
		}

		f.container("web", func(s *spec.Spec) { s.Replicas = 4 })
		require.Equal(t, []int{1, 1, 2}, perHost(), "start")
		f.act("web", state.Restart)
		require.Equal(t, []int{1, 1, 2}, perHost(), "restart")
		scale(12)
		require.Equal(t, []int{4, 4, 4}, perHost(), "scaling up")
		scale(6)
		require.Equal(t, []int{2, 2, 2}, perHost(), "scaling down")
		last.Close()
		require.Equal(t, []int{3, 3}, perHost(), "failover")
	})
}

func TestDrain_KeepsOneReplicaServing(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
		f.Host("d1").Connect(f.m1.Manager)
		f.container("web", func(s *spec.Spec) { s.Replicas = 3 })
		memory.Pass(5 * time.Second)
		pulled, finishPulls := context.WithCancel(t.Context())
		defer finishPulls()
		d2 := f.Host("d2")
		d2.Ordered = func(*wire.Order) { <-pulled.Done() }
		d2.Connect(f.m1.Manager)
		serving := func() (hosts []string) {
			memory.Pass(10 * time.Second)
			f.View(func(tx *state.Tx) error {
				c, _, _ := tx.Container("web")
				all, err := tx.Answering(&c)
				for _, in := range all {
					hosts = append(hosts, in.Node)
				}
				return err
			})
			return hosts
		}
		require.Len(t, serving(), 3)
		f.Do(&state.NodeAvailabilitySet{Node: "d1", Availability: state.Draining})
		require.Equal(t, []string{"d1"}, serving())
		finishPulls()
		require.Equal(t, []string{"d2", "d2", "d2"}, serving())
	})
}
