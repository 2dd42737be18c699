package dispatch_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

// drain drains a host, which has a container c1 that runs and one that is stopped. There is another host.
func (f *fixture) drain(visited func(d1 *memory.Host)) (d1, d2 *memory.Host) {
	f.Helper()
	d1, d2 = f.Host("d1"), f.Host("d2")
	d1.Connect(f.m1.Manager)
	f.container("c1", nil)
	f.container("stopped", nil)
	memory.Pass(time.Second)
	f.act("stopped", state.Stop)
	memory.Pass(time.Second)
	d2.Connect(f.m1.Manager)
	if visited != nil {
		visited(d1)
	}
	f.Do(&state.NodeAvailabilitySet{
		Node:         "d1",
		Availability: state.Draining,
		DrainBy:      time.Now().UTC().Add(10 * time.Minute),
	})
	return d1, d2
}

func TestDrain_MovesWhatRuns(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.drain(nil)
		memory.Pass(2 * time.Second)
		f.requireOn(d1, "c1") // other managers may tell of visitors
		memory.Pass(3 * time.Second)
		f.requireOn(d2, "c1")
		require.False(t, d1.Has("c1"))
		require.Equal(t, "d1", f.read("stopped").Node)
		f.act("stopped", state.Start)
		memory.Pass(time.Second)
		f.requireOn(d2, "stopped")
		f.container("new", nil)
		memory.Pass(time.Second)
		f.requireOn(d2, "new")
	})
}

func TestDrain_WaitsForVisitors(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		visits := func(n int) { m2.Tell(&wire.Visits{Open: map[string]int{"c1": n}}) }
		d1, d2 := f.drain(func(*memory.Host) { visits(1) })
		memory.Pass(5 * time.Minute)
		f.requireOn(d1, "c1")
		visits(0)
		memory.Pass(2 * time.Second)
		f.requireOn(d2, "c1")
	})
}

func TestDrain_EndsAtItsDeadline(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		d1, d2 := f.drain(func(*memory.Host) { m2.Tell(&wire.Visits{Open: map[string]int{"c1": 1}}) })
		memory.Pass(9 * time.Minute)
		f.requireOn(d1, "c1")
		memory.Pass(time.Minute + 2*time.Second)
		f.requireOn(d2, "c1")
	})
}

// TestDrain_LeavesWhatFitsNowhereElse keeps an app running rather than having it nowhere.
func TestDrain_LeavesWhatFitsNowhereElse(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		d1.Connect(f.m1.Manager)
		d2.Connect(f.m1.Manager)
		f.Do(&state.NodeLabelled{Node: "d1", Set: map[string]string{"gpu": "true"}})
		f.container("c1", func(s *spec.Spec) { s.Constraints = []string{"node.labels.gpu == true"} })
		memory.Pass(time.Second)
		f.Do(&state.NodeAvailabilitySet{Node: "d1", Availability: state.Draining})
		memory.Pass(time.Minute)
		f.requireOn(d1, "c1")
		text, _ := f.m1.Progress("c1")
		require.Contains(t, text.String(), "d2 does not meet the constraint node.labels.gpu == true")
		f.Do(&state.NodeLabelled{Node: "d2", Set: map[string]string{"gpu": "true"}})
		memory.Pass(2 * time.Second)
		f.requireOn(d2, "c1")
	})
}

func TestDrain_CalledOffBeforeItBegan(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, _ := f.drain(nil)
		memory.Pass(2 * time.Second)
		f.Do(&state.NodeAvailabilitySet{Node: "d1", Availability: state.Active})
		memory.Pass(2 * time.Second)
		f.Do(&state.NodeAvailabilitySet{
			Node:         "d1",
			Availability: state.Draining,
			DrainBy:      time.Now().UTC().Add(time.Hour),
		})
		memory.Pass(2 * time.Second)
		f.requireOn(d1, "c1") // visitors are waited for anew
		memory.Pass(3 * time.Second)
		require.Equal(t, "d2", f.read("c1").Node)
	})
}
