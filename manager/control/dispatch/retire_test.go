package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// instances are those of a container that run.
func (f *fixture) instances(id string) (all []string) {
	f.Helper()
	f.View(func(tx *state.Tx) error {
		list, err := tx.InstancesOf(id)
		for _, one := range list {
			if one.Status.State == state.Running && one.ClosedSince.IsZero() {
				all = append(all, one.ID)
			}
		}
		return err
	})
	return all
}

// TestReplacedInstances_WaitForTheirVisitors restarts an app with two replicas, of which one is visited.
func TestReplacedInstances_WaitForTheirVisitors(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		f.container("c1", func(s *spec.Spec) { s.Replicas = 2 })
		memory.Pass(time.Second)
		before := f.instances("c1")
		require.Len(t, before, 2)
		m2 := f.Manager("m2", nil)
		m2.Tell(&wire.Visits{Open: map[string]int{before[0]: 1}})

		f.act("c1", state.Restart)
		memory.Pass(10 * time.Second)
		require.False(t, d1.Has(before[1]), "nobody was there")
		require.True(t, d1.Has(before[0]))
		leaving := f.read(before[0]).LeavingSince // its turn came when the other was gone
		require.NotZero(t, leaving)
		memory.Pass(dispatch.DefaultInstanceDrain - time.Since(leaving) - 2*time.Second)
		require.Contains(t, f.instances("c1"), before[0], "its visitors have time")
		memory.Pass(5 * time.Second)
		require.NotContains(t, f.instances("c1"), before[0], "it takes no more requests")
		require.True(t, d1.Has(before[0]), "those under way go on")
		memory.Pass(10 * time.Second)
		require.False(t, d1.Has(before[0]))
		require.Len(t, f.instances("c1"), 2)
	})
}
