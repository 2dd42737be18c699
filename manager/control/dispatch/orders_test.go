package dispatch_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/dispatch"
	"kiosc/manager/managertest/memory"
)

// TestStartsAtATime has more apps started on a host than it starts at a time, each of which takes ten seconds.
func TestStartsAtATime(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.m1.Change(dispatch.Settings{Grace: memory.Grace, MaxStarts: 2})
		d1 := f.Host("d1")
		d1.Ordered = func(*wire.Order) { time.Sleep(10 * time.Second) }
		d1.Connect(f.m1.Manager)
		const apps = 5
		for n := range apps {
			f.container(fmt.Sprint("c", n), nil)
		}
		memory.Pass(5 * time.Second)
		held := 0
		for n := range apps {
			if text, _ := f.m1.Progress(fmt.Sprint("c",
				n)); text.String() == "Waiting for 2 other starts on the Docker host d1." {
				held++
			}
		}
		require.Equal(t, apps-2, held)
		memory.Pass(time.Minute)
		for n := range apps {
			f.requireOn(d1, fmt.Sprint("c", n))
		}
	})
}

// TestAnAgentWhoseClockWasAhead_IsHeard has an agent start anew in the middle of an action, after its clock was set
// right.
func TestAnAgentWhoseClockWasAhead_IsHeard(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		f.container("c1", nil)
		generation := f.read("c1").Status.Generation
		f.Do(&state.ContainerPlaced{Container: "c1", Generation: generation, Node: d1.ID})
		f.Do(&state.ContainerReported{
			Container:  "c1",
			Node:       d1.ID,
			Generation: generation,
			Seq:        uint64(time.Now().AddDate(0, 0, 10).UnixNano()),
			State:      state.Created,
			Time:       time.Now().UTC(),
		})
		d1.Connect(f.m1.Manager)
		memory.Pass(time.Minute)
		f.requireOn(d1, "c1")
	})
}
