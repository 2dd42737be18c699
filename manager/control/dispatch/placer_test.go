package dispatch_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

const gib = 1 << 30

func TestPlace_CountsWhatWasDecidedBefore(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for i := range 4 { // each takes more than half of a host
			f.container(fmt.Sprint("c", i), func(s *spec.Spec) { s.ReservedMilliCPUs = 9000 })
		}
		memory.Pass(time.Second)
		text, percent := f.m1.Progress("c0")
		require.Equal(t, "No Docker host has joined yet.", text.String())
		require.Equal(t, -1, percent)

		var hosts []*memory.Host
		for i := range 3 {
			hosts = append(hosts, f.Host(fmt.Sprint("d", i)))
			hosts[i].Connect(f.m1.Manager)
		}
		memory.Pass(5 * time.Second)
		var on []string
		for i := range 3 {
			on = append(on, f.read(fmt.Sprint("c", i)).Node)
		}
		slices.Sort(on)
		require.Equal(t, []string{"d0", "d1", "d2"}, on)
		require.Empty(t, f.read("c3").Node)
		text, _ = f.m1.Progress("c3")
		require.Contains(t, text.String(), "d0 has 7 of 16 CPUs available, but 9 are required.")

		f.act("c0", state.Delete)
		memory.Pass(2 * time.Second)
		require.Equal(t, state.Running, f.read("c3").Status.State)
	})
}

func TestPlace_KeepsToConditions(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		d1.Connect(f.m1.Manager)
		d2.Connect(f.m1.Manager)
		f.Do(&state.NodeLabelled{Node: "d2", Set: map[string]string{"gpu": "true"}})
		onGPU := func(s *spec.Spec) { s.Constraints = []string{"node.labels.gpu == true"} }
		for i := range 3 {
			f.container(fmt.Sprint("c", i), onGPU)
		}
		memory.Pass(time.Second)
		for i := range 3 {
			f.requireOn(d2, fmt.Sprint("c", i))
		}
	})
}

// TestRestart_LeavesAHostThatDoesNotFit has a container's condition hold for another host than its own from now on.
func TestRestart_LeavesAHostThatDoesNotFit(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		d1.Connect(f.m1.Manager)
		f.Do(&state.NodeLabelled{Node: "d1", Set: map[string]string{"gpu": "true"}})
		f.container("c1", func(s *spec.Spec) { s.Constraints = []string{"node.labels.gpu == true"} })
		memory.Pass(time.Second)
		d2.Connect(f.m1.Manager)
		f.act("c1", state.Restart)
		memory.Pass(time.Second)
		f.requireOn(d1, "c1")

		f.Do(&state.NodeLabelled{Node: "d1", Remove: []string{"gpu"}})
		memory.Pass(time.Second)
		f.requireOn(d1, "c1") // what runs is left alone
		f.act("c1", state.Restart)
		memory.Pass(time.Second)
		text, _ := f.m1.Progress("c1")
		require.Contains(t, text.String(), "d2 does not meet the constraint node.labels.gpu == true.")
		require.Contains(t, text.String(), "d1 does not meet the constraint node.labels.gpu == true",
			"its own host, too")
		f.Do(&state.NodeLabelled{Node: "d2", Set: map[string]string{"gpu": "true"}})
		memory.Pass(time.Second)
		f.requireOn(d2, "c1")
		require.False(t, d1.Has("c1"), "the host was told to give it up")
	})
}

func TestRestart_StaysOnADrainingHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		f.Do(&state.NodeAvailabilitySet{Node: "d1", Availability: state.Draining, DrainBy: time.Now().Add(time.Hour)})
		f.act("c1", state.Restart)
		memory.Pass(time.Second)
		f.requireOn(d1, "c1")
	})
}

func TestOrder_WaitsForItsHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1, d2 := f.Host("d1"), f.Host("d2")
		session := d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		d2.Connect(f.m1.Manager)
		session.Close()
		f.act("c1", state.Stop)
		memory.Pass(time.Second)
		text, _ := f.m1.Progress("c1")
		require.Equal(t, "Waiting for its Docker host. d1 is not connected.", text.String())
		d1.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		require.Equal(t, state.Exited, f.read("c1").Status.State)
		require.Equal(t, "d1", f.read("c1").Node)
		text, _ = f.m1.Progress("c1")
		require.Empty(t, text)
	})
}

// TestDockerAway has the Docker Engine of a host stand still.
func TestDockerAway(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var away atomic.Bool
		d1, d2 := f.Host("d1"), f.Host("d2")
		d1.Away = away.Load
		d1.Connect(f.m1.Manager)
		f.container("runs", nil)
		f.container("stopped", nil)
		memory.Pass(time.Second)
		f.act("stopped", state.Stop)
		memory.Pass(time.Second)
		away.Store(true)
		memory.Pass(10 * time.Second)
		require.Equal(t, "Its Docker Engine does not respond. Running apps are still served, but no new instances "+
			"start on this host.",
			strings.Join(msg.Strings(f.m1.Dispatcher.Warnings()["d1"]), ""))
		require.Positive(t, f.m1.Hosts()["d1"].DockerAway)

		f.container("new", nil)
		f.act("runs", state.Stop)
		f.act("stopped", state.Start)
		memory.Pass(time.Second)
		text, _ := f.m1.Progress("runs")
		require.Equal(t, "Waiting for its Docker host. The Docker Engine on d1 does not respond.", text.String())
		text, _ = f.m1.Progress("new")
		require.Contains(t, text.String(), "The Docker Engine on d1 does not respond")

		d2.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		f.requireOn(d2, "new")
		f.requireOn(d2, "stopped")
		require.Equal(t, "d1", f.read("runs").Node, "only its own host can stop it")

		away.Store(false)
		memory.Pass(10 * time.Second)
		require.Equal(t, state.Exited, f.read("runs").Status.State)
		require.Empty(t, f.m1.Dispatcher.Warnings())
		require.Zero(t, f.m1.Hosts()["d1"].DockerAway)
	})
}

// TestDiskNearlyFull has a host run out of room for images.
func TestDiskNearlyFull(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var free atomic.Uint64
		free.Store(50 * gib)
		d1, d2 := f.Host("d1"), f.Host("d2")
		d1.Disk = func() wire.DiskSpace { return wire.DiskSpace{Free: free.Load(), Total: 100 * gib} }
		d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		f.container("c2", nil)
		memory.Pass(time.Second)
		f.act("c2", state.Stop)
		free.Store(gib / 2)
		memory.Pass(10 * time.Second)
		f.requireOn(d1, "c1")
		require.Contains(t, strings.Join(msg.Strings(f.m1.Dispatcher.Warnings()["d1"]), ""),
			"512 MiB of 100 GiB are free")
		f.container("c3", nil)
		memory.Pass(time.Second)
		text, _ := f.m1.Progress("c3")
		require.Contains(t, text.String(), "d1 has only 512 MiB of free disk space")
		f.act("c2", state.Start)
		memory.Pass(time.Second)
		f.requireOn(d1, "c2") // the image is there, and no other host has room

		f.act("c2", state.Stop)
		d2.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		f.requireOn(d2, "c3")
		f.act("c2", state.Start)
		memory.Pass(time.Second)
		f.requireOn(d2, "c2")
	})
}

func TestDisk_LargerOneIsNearlyFull(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Disk = func() wire.DiskSpace { return wire.DiskSpace{Free: gib / 4, Total: gib} }
		d1.OtherDisk = wire.DiskSpace{Free: gib / 2, Total: 100 * gib}
		d1.Connect(f.m1.Manager)
		memory.Pass(10 * time.Second)
		require.Contains(t, strings.Join(msg.Strings(f.m1.Dispatcher.Warnings()["d1"]), ""),
			"512 MiB of 100 GiB are free")
	})
}

func TestVolumes_KeepAContainerOnTheirHost(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.FinalSnapshotsSet{Off: true}) // or the order to delete would name no volume
		d1, d2 := f.Host("d1"), f.Host("d2")
		deleted := make(chan wire.Spec, 10)
		d1.Ordered = func(o *wire.Order) {
			if o.Action == "delete" {
				deleted <- o.Spec
			}
		}
		d1.Connect(f.m1.Manager)
		withData := func(s *spec.Spec) { s.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}} }
		f.container("c1", withData)
		memory.Pass(time.Second)
		f.container("c2", nil)
		f.container("c3", nil)
		memory.Pass(time.Second)
		d2.Connect(f.m1.Manager)
		f.container("c4", withData)
		memory.Pass(time.Second)
		f.requireOn(d1, "c4")

		f.act("c1", state.Delete)
		memory.Pass(time.Second)
		f.act("c4", state.Delete)
		memory.Pass(time.Second)
		require.Empty(t, (<-deleted).Volumes, "another container has it")
		require.Equal(t, []wire.Volume{{Name: "data", Path: "/data"}}, (<-deleted).Volumes)
	})
}

// TestDataMounts_GoToHostsThatKnowThem has an agent that is too old for data mounts, and one that isn't.
func TestDataMounts_GoToHostsThatKnowThem(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Do(&state.DataMountSet{Mount: state.DataMount{Name: "genomes", Source: "/srv/genomes", Writable: true}})
		f.Do(&state.DataMountGiven{Name: "genomes", Project: "p1"})
		named := func(s *spec.Spec) { s.DataMounts = []spec.MountedData{{Mount: "genomes", Path: "/data"}} }
		old, d2 := f.Host("old"), f.Host("d2")
		session := old.Connect(f.m1.Manager)
		f.container("c1", named)
		memory.Pass(time.Second)
		text, _ := f.m1.Progress("c1")
		require.Contains(t, text.String(), "old does not allow the data mount genomes")

		d2.DataSources = []datamount.Source{"/srv"}
		orders := make(chan *wire.Order, 10)
		d2.Ordered = func(o *wire.Order) { orders <- o }
		newer := d2.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		f.requireOn(d2, "c1")
		require.Equal(t, []wire.DataMount{{Name: "genomes", Source: "/srv/genomes", Path: "/data", Writable: true}},
			(<-orders).Spec.DataMounts)

		// An older agent in its place gets no order, though the container is there.
		f.act("c1", state.Stop)
		memory.Pass(time.Second)
		newer.Close()
		session.Close()
		d2.DataSources = nil
		d2.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		f.act("c1", state.Start)
		memory.Pass(time.Second)
		require.True(t, f.read("c1").Status.Pending())
		text, _ = f.m1.Progress("c1")
		require.Contains(t, text.String(), "d2 does not allow the data mount genomes")

		// The project loses the data while the start waits.
		f.Do(&state.DataMountTaken{Name: "genomes", Project: "p1", Force: true})
		memory.Pass(time.Second)
		require.Equal(t, state.Failed, f.read("c1").Status.State)
		lines := f.log("c1")
		require.Contains(t, lines[len(lines)-1], `The data mount "genomes" is not available to this project.`)
	})
}

// TestAnOrderThatCanNotBeMade fails the action, and holds up no other.
func TestAnOrderThatCanNotBeMade(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		secret := func(s *spec.Spec) { s.SecretKeys, s.Environment = []string{"KEY"}, []byte(`{"KEY": "<masked>"}`) }
		f.madeWith("a", secret, map[string][]byte{"KEY": []byte("damaged")})
		f.act("a", state.Start)
		f.container("b", nil)
		memory.Pass(time.Second)
		f.requireOn(d1, "b")
		require.Equal(t, state.Failed, f.read("a").Status.State)
		require.False(t, f.read("a").Status.Pending())
		require.Contains(t, f.log("a")[3], "the app's settings are not valid: ")
		f.act("a", state.Delete)
		memory.Pass(time.Second)
		require.Empty(t, f.read("a").ID, "it can be deleted all the same")
	})
}

// TestPlace_OvertakenByAUser has a user stop a container while the leader places it.
func TestPlace_OvertakenByAUser(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		var orders []string
		d1.Ordered = func(o *wire.Order) { orders = append(orders, o.Action) }
		d1.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		f.Refuse(func(c state.Command) error {
			if _, is := c.(*state.ContainerPlaced); is {
				f.act("c1", state.Stop)
			}
			return nil
		})
		f.container("c1", nil)
		memory.Pass(5 * time.Second)
		require.Equal(t, state.Exited, f.read("c1").Status.State)
		require.Empty(t, orders)
	})
}

// TestPlace_OvertakenByAReport has a host report that a container runs while the leader gives it to another one.
func TestPlace_OvertakenByAReport(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.Do(&state.NodeLabelled{Node: "d1", Set: map[string]string{"gpu": "true"}})
		stream := f.orders("d1", f.m1)
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		f.container("c1", func(s *spec.Spec) { s.Constraints = []string{"node.labels.gpu == true"} })
		memory.Pass(time.Second)
		d2 := f.Host("d2")
		f.Do(&state.NodeLabelled{Node: "d2", Set: map[string]string{"gpu": "true"}})
		d2.Connect(f.m1.Manager)
		f.Refuse(func(c state.Command) error {
			if _, is := c.(*state.ContainerPlaced); is {
				f.Do(&state.ContainerReported{
					Container:  "c1",
					Node:       "d1",
					Generation: 1,
					Seq:        1,
					Done:       true,
					State:      state.Running,
					DockerID:   "docker1",
					Time:       time.Now().UTC(),
				})
			}
			return nil
		})
		f.Do(&state.NodeLabelled{Node: "d1", Remove: []string{"gpu"}})
		memory.Pass(5 * time.Second)
		c := f.read("c1")
		require.Equal(t, []string{"d1", "docker1"}, []string{c.Node, c.DockerID})
		require.False(t, d2.Has("c1"))
		stream.SetReadDeadline(time.Now().Add(time.Second))
		for {
			msg, err := wire.Read(stream)
			if err != nil {
				break
			}
			if o, is := msg.(*wire.Order); is {
				require.Equal(t, "start", o.Action, "it isn't to be removed")
			}
		}
	})
}
