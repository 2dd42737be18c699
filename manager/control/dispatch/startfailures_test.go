package dispatch_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

// hosts connects hosts d0, d1 … of which the first ones can't start containers.
func (f *fixture) hosts(all, broken int) (hosts []*memory.Host) {
	f.Helper()
	for i := range all {
		h := f.Host(fmt.Sprint("d", i))
		if i < broken {
			h.Fails = func(o *wire.Order) string {
				if f.mended.Load() {
					f.tried.Store(true)
					return ""
				}
				return "no space left on device"
			}
		}
		h.Connect(f.m1.Manager)
		hosts = append(hosts, h)
	}
	memory.Pass(time.Second)
	return hosts
}

func TestStart_IsTriedOnAnotherHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		hosts := f.hosts(3, 2)
		f.container("c1", nil)
		memory.Pass(time.Second)
		f.requireOn(hosts[2], "c1")
		require.Equal(t, []string{"Created", "Start",
			"no space left on device", "The Docker host d0 cannot start the app. Retrying on d1.",
			"no space left on device", "The Docker host d1 cannot start the app. Retrying on d2.",
		}, f.log("c1"))
	})
}

func TestStart_FailsAfterThreeHosts(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.hosts(5, 5)
		f.container("c1", nil)
		memory.Pass(time.Second)
		require.Equal(t, state.Failed, f.read("c1").Status.State)
		require.Equal(t, 3, strings.Count(strings.Join(f.log("c1"), "\n"), "no space left on device"))
		require.Contains(t, f.log("c1"), "Action failed: start")
	})
}

func TestStart_FailsWithoutAnotherHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.hosts(1, 1)
		f.container("c1", nil)
		memory.Pass(time.Second)
		require.Equal(t, state.Failed, f.read("c1").Status.State)
		reason := f.read("c1").Status.Reason
		require.Regexp(t, `^The start failed on .*no space left on device\)\. There is no other Docker host\.$`, reason)
		require.Equal(t, []string{"Action failed: start", reason}, f.log("c1")[3:5])
	})
}

// TestAHostWhereStartsFail is avoided for some time, and used where there is no other.
func TestAHostWhereStartsFail(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		hosts := f.hosts(2, 1)
		for i := range 3 {
			f.container(fmt.Sprint("c", i), func(s *spec.Spec) { s.ReservedMilliCPUs = 100 })
			memory.Pass(time.Second)
		}
		require.Contains(t, strings.Join(msg.Strings(f.m1.Dispatcher.Warnings()["d0"]), ""),
			"Last error: no space left on device")
		f.mended.Store(true)
		f.container("c3", nil)
		memory.Pass(time.Second)
		f.requireOn(hosts[1], "c3")
		require.False(t, f.tried.Load())

		memory.Pass(10 * time.Minute)
		require.Empty(t, f.m1.Dispatcher.Warnings())
		f.container("c4", nil)
		memory.Pass(time.Second)
		f.requireOn(hosts[0], "c4")
	})
}

// TestStart_FailsWhileTheLeaderDecides on another container, with what it knew before.
func TestStart_FailsWhileTheLeaderDecides(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		f.container("b", nil)
		memory.Pass(time.Second)
		d2 := f.Host("d2")
		d2.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		reported := false
		f.Refuse(func(c state.Command) error {
			if placed, is := c.(*state.ContainerPlaced); is && placed.Container == "a" && !reported {
				reported = true
				err := wire.Write(stream, &wire.Report{
					Seq:        1,
					Container:  "b",
					Generation: 1,
					Done:       true,
					State:      "failed",
					HostFault:  true,
				})
				time.Sleep(time.Second) // on the fake clock: until the report is stored
				return err
			}
			return nil
		})
		f.container("a", nil)
		memory.Pass(5 * time.Second)
		require.True(t, reported)
		f.requireOn(d2, "b")
		require.Contains(t, f.log("b"), "The Docker host d1 cannot start the app. Retrying on d2.")
	})
}

// TestStop_OfWhatHasFailed has the host stop what is left of a container, after which nobody wants it any more.
func TestStop_OfWhatHasFailed(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.hosts(1, 1)
		f.container("c1", nil)
		memory.Pass(time.Second)
		require.True(t, f.read("c1").Status.Differs(), "it is to be tried again")
		f.mended.Store(true)
		f.act("c1", state.Stop)
		memory.Pass(time.Second)
		c := f.read("c1")
		require.Equal(t, string(state.Exited), c.Status.Shown().String())
		require.False(t, c.Status.Differs())
	})
}
