package dispatch_test

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

func (f *fixture) events(name string) (events []string) {
	f.Helper()
	f.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			if e.Name == name {
				events = append(events, e.Sentence())
			}
			return true
		})
	})
	return events
}

// TestInventory_AgainstTheState has a host with a container "c1" that runs, and another of each kind.
func TestInventory_AgainstTheState(t *testing.T) {
	now := func(o wire.Observed) wire.Observed {
		o.StartedAt = time.Now().Add(-time.Minute)
		return o
	}
	for name, c := range map[string]struct {
		has     wire.Observed // besides what it had
		removed bool
		then    func(f *fixture)
	}{
		"of no container": {
			has:     wire.Observed{Container: "unknown", DockerID: "x", State: "running"},
			removed: true,
		},
		"of a container of another host": {
			has:     wire.Observed{Container: "elsewhere", DockerID: "x", State: "running", Placement: 7},
			removed: true,
		},
		"of an older placement": {
			has:     wire.Observed{Container: "moved", DockerID: "x", State: "running", Placement: 1},
			removed: true,
		},
		"a second one of a container": {
			has:     wire.Observed{Container: "c1", DockerID: "x", State: "running", Placement: 1},
			removed: true,
		},
		"made when nobody waited for it": {
			has:     wire.Observed{Container: "never", DockerID: "x", State: "created", Placement: 1},
			removed: true,
		},
		"begun when nobody waited for it": {
			has:     wire.Observed{Container: "never", DockerID: "x", State: "running", Placement: 1},
			removed: true,
		},
		"ended by itself": {
			has: wire.Observed{Container: "c1", DockerID: "c1-1", State: "exited", ExitCode: 3, Placement: 1},
			then: func(f *fixture) {
				require.Equal(f, state.Exited, f.read("c1").Status.State)
				require.Contains(f, strings.Join(f.log("c1"), "\n"), "terminated with exit code 3.")
			},
		},
		"out of memory": {
			has: wire.Observed{Container: "c1", DockerID: "c1-1", State: "exited", ExitCode: 137, Placement: 1,
				OutOfMemory: &wire.OutOfMemory{Limit: 1 << 30, Peak: 1 << 29}},
			then: func(f *fixture) {
				require.Contains(f, f.read("c1").Status.Reason,
					"ran out of memory and was killed. Its limit is 1 GiB, and "+
						"its last measured peak was 512 MiB.")
			},
		},
		"probably out of memory": {
			has: wire.Observed{Container: "c1", DockerID: "c1-1", State: "exited", ExitCode: 137, Placement: 1,
				LikelyOutOfMemory: &wire.OutOfMemory{Limit: 1 << 30}},
			then: func(f *fixture) {
				require.Equal(f, state.Failed, f.read("c1").Status.State)
				require.Contains(f, f.read("c1").Status.Reason, "probably because it ran out of memory. Its limit is 1")
			},
		},
		"with another address": {
			has: wire.Observed{Container: "c1", DockerID: "c1-1", State: "running", IP: "10.0.0.9", Placement: 1},
			then: func(f *fixture) {
				require.Equal(f, "10.0.0.9", f.read("c1").IP)
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				d1, d2 := f.Host("d1"), f.Host("d2")
				d2.Connect(f.m1.Manager)
				f.container("elsewhere", nil)
				memory.Pass(time.Second)
				d1.Connect(f.m1.Manager)
				memory.Pass(time.Second)
				f.container("c1", nil)
				memory.Pass(time.Second)
				f.container("never", nil)
				memory.Pass(time.Second)
				d1.Lose("never")
				f.act("never", state.Stop)
				memory.Pass(time.Second)
				d1.Lose("never")
				f.m1.stop()
				f.container("moved", nil)
				f.place("moved", "d1")
				f.place("moved", "d1")
				f.m1.lead()
				memory.Pass(time.Second)
				f.requireOn(d1, "c1")
				f.requireOn(d1, "moved")

				before := f.read("moved")
				if c.removed {
					d1.HaveAlso(now(c.has))
				} else {
					d1.Have(now(c.has))
				}
				summary, err := f.m1.Check(t.Context())
				require.NoError(t, err)
				memory.Pass(time.Second)
				if c.removed {
					require.Contains(t, summary.String(), "1 orphans removed")
					require.Len(t, f.events("orphan_removed"), 1)
					require.Contains(t, f.events("orphan_removed")[0], "from the Docker host d1")
					f.requireOn(d1, "c1")
				} else {
					require.Contains(t, summary.String(), "1 states corrected")
					require.Empty(t, f.events("orphan_removed"))
				}
				require.Equal(t, before, f.read("moved"))
				if c.then != nil {
					c.then(f)
				}
			})
		})
	}
}

// place gives a container to a host, and raises its placement.
func (f *fixture) place(id, node string) {
	f.Helper()
	f.Do(&state.ContainerPlaced{Container: id, Generation: f.read(id).Status.Generation, Node: node})
}

func TestInventory_WithoutNewsWritesNothing(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		f.container("c2", nil)
		memory.Pass(time.Second)
		f.act("c2", state.Stop)
		memory.Pass(time.Second)
		before := f.Commands()
		for range 10 {
			require.NoError(t, d1.TakeInventory())
			memory.Pass(time.Second)
		}
		require.Equal(t, before, f.Commands())
	})
}

// TestInventory_OfALostContainer has a host's Docker containers vanish, and come back.
func TestInventory_OfALostContainer(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		docker := f.read("c1").DockerID
		d1.Lose("c1")
		require.NoError(t, d1.TakeInventory())
		memory.Pass(time.Second)
		require.Equal(t, state.Failed, f.read("c1").Status.State)
		require.Contains(t, f.log("c1")[2], "no longer exists on its Docker host")

		d1.Have(wire.Observed{Container: "c1", DockerID: docker, State: "running", Placement: 1, StartedAt: time.Now()})
		require.NoError(t, d1.TakeInventory())
		memory.Pass(time.Second)
		f.requireOn(d1, "c1")
		require.Contains(t, f.log("c1")[3], "was found again on its Docker host")
	})
}

// TestOrders_WaitUntilOrphansAreRemoved has a host not remove what it is told to.
func TestOrders_WaitUntilOrphansAreRemoved(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		f.container("c1", nil)
		orphan := &wire.Inventory{Containers: []wire.Observed{{Container: "unknown", DockerID: "x", State: "running"}}}
		for range 5 {
			require.NoError(t, wire.Write(stream, orphan))
			remove, err := wire.ReadAs[*wire.Remove](stream)
			require.NoError(t, err, "neither an order nor a lease")
			require.Equal(t, []string{"x"}, remove.DockerIDs)
			require.Equal(t, f.m1.Term(), remove.Term)
			memory.Pass(2 * time.Second)
		}
		// People have to remove it. The host is of use all the same.
		require.NoError(t, wire.Write(stream, orphan))
		kinds := map[string]bool{}
		for range 2 {
			msg, err := wire.Read(stream)
			require.NoError(t, err)
			kinds[fmt.Sprintf("%T", msg)] = true
		}
		require.Equal(t, map[string]bool{"*wire.Order": true, "*wire.Lease": true}, kinds)
	})
}

// TestOrders_WaitForAnInventory has a container placed on a host, and away from there, before the host has listed what
// it has.
func TestOrders_WaitForAnInventory(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.Host("d2")
		stream := f.orders("d1", f.m1)
		for _, id := range []string{"c1", "c2"} {
			f.container(id, nil)
			f.place(id, "d1")
			f.place(id, "d1")
		}
		memory.Pass(time.Second)
		f.place("c2", "d2")
		memory.Pass(time.Second)

		has := func(placement uint64) *wire.Inventory {
			return &wire.Inventory{Containers: []wire.Observed{{
				Container: "c1",
				DockerID:  "x",
				State:     "running",
				Placement: placement,
			}}}
		}
		require.NoError(t, wire.Write(stream, has(1)))
		remove, err := wire.ReadAs[*wire.Remove](stream)
		require.NoError(t, err, "not an order yet")
		require.Equal(t, []string{"x"}, remove.DockerIDs, "it is of the placement before")
		require.NoError(t, wire.Write(stream, has(2)))
		for {
			msg, err := wire.Read(stream)
			require.NoError(t, err)
			switch m := msg.(type) {
			case *wire.Remove:
				t.Fatal("it is of the placement of today: ", m.DockerIDs)
			case *wire.Order:
				require.Equal(t, "c1", m.Container)
				return
			}
		}
	})
}

// TestOrders_WaitForTheInventoryOfANewStream has the stream to a host end while a container is being placed there.
func TestOrders_WaitForTheInventoryOfANewStream(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		link := f.agent("d1", f.m1)
		first := f.nextOrders(link)
		var second *wire.Stream
		f.Refuse(func(c state.Command) error {
			if _, places := c.(*state.ContainerPlaced); places && second == nil {
				first.Kill()
				second = f.nextOrders(link)
			}
			return nil
		})
		require.NoError(t, wire.Write(first, &wire.Inventory{}))
		f.container("c1", nil)
		memory.Pass(time.Second)
		require.Equal(t, "d1", f.read("c1").Node)
		second.SetReadDeadline(time.Now().Add(time.Second))
		_, err := wire.Read(second)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "the host may have what the order is about")
	})
}

// TestWithdrawal_WaitsForTheInventoryOfANewStream has the stream to a host end while a container moves away from there.
func TestWithdrawal_WaitsForTheInventoryOfANewStream(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.Host("d2").Connect(f.m1.Manager)
		link := f.agent("d1", f.m1)
		first := f.nextOrders(link)
		require.NoError(t, wire.Write(first, &wire.Inventory{}))
		f.Do(&state.NodeLabelled{Node: "d1", Set: map[string]string{"here": "true"}})
		f.container("c1", func(s *spec.Spec) { s.Constraints = []string{"node.labels.here == true"} })
		memory.Pass(time.Second)
		require.Equal(t, "d1", f.read("c1").Node)

		var second *wire.Stream
		f.Refuse(func(c state.Command) error {
			if _, places := c.(*state.ContainerPlaced); places && second == nil {
				first.Kill()
				second = f.nextOrders(link)
			}
			return nil
		})
		f.Do(&state.NodeLabelled{Node: "d2", Set: map[string]string{"here": "true"}})
		f.Do(&state.NodeLabelled{Node: "d1", Remove: []string{"here"}})
		memory.Pass(time.Second)
		require.Equal(t, "d2", f.read("c1").Node)
		second.SetReadDeadline(time.Now().Add(time.Second))
		_, err := wire.Read(second)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded, "its inventory tells what has to go")
	})
}

// TestOrphans_ThatCanNotBeRemoved are not tried again without a pause.
func TestOrphans_ThatCanNotBeRemoved(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		var tries atomic.Int64
		d1 := f.Host("d1")
		d1.Keeps = func() bool { return tries.Add(1) < 1000 }
		d1.Have(wire.Observed{Container: "unknown", DockerID: "x", State: "running"})
		d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(time.Second)
		f.requireOn(d1, "c1")
		require.Less(t, tries.Load(), int64(10))
		before := tries.Load()
		memory.Pass(2 * time.Minute)
		_, err := f.m1.Check(t.Context())
		require.NoError(t, err)
		memory.Pass(time.Second)
		require.Equal(t, before+1, tries.Load())
	})
}

// TestOrphans_AreToldOfOnce has the leader end between what it has a host remove and the host's word that it is done.
func TestOrphans_AreToldOfOnce(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		m2 := f.manager("m2", nil)
		var keeps atomic.Bool
		keeps.Store(true)
		d1 := f.Host("d1")
		d1.Keeps = keeps.Load
		d1.Have(wire.Observed{Container: "unknown", DockerID: "0123456789abcdef", State: "running"})
		d1.Connect(f.m1.Manager)
		d1.Connect(m2.Manager)
		memory.Pass(time.Second)
		f.m1.stop()
		require.Empty(t, f.events("orphan_removed"))
		keeps.Store(false)
		m2.lead()
		memory.Pass(5 * time.Second)
		require.Equal(t, []string{"remove the orphaned Docker container 0123456789ab of app unknown from the " +
			"Docker host d1"}, f.events("orphan_removed"))
	})
}

// TestOtherEngine has an agent come with an empty Docker Engine that isn't its node's.
func TestOtherEngine(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		session := d1.Connect(f.m1.Manager)
		f.container("c1", nil)
		memory.Pass(2 * time.Second)
		session.Close()
		d1.Engine = "another"
		d1.Lose("c1")
		d1.Connect(f.m1.Manager)
		f.container("c2", nil)
		memory.Pass(memory.Grace / 2)
		require.Equal(t, state.Running, f.read("c1").Status.State, "it may be a copy of the agent")
		require.Contains(t, strings.Join(msg.Strings(f.m1.Dispatcher.Warnings()["d1"]), ""),
			"It reconnected with a different Docker Engine that does not have its Docker containers.")
		text, _ := f.m1.Progress("c2")
		require.Contains(t, text.String(), "d1 reconnected with a different Docker Engine")
		memory.Pass(memory.Grace)
		require.Equal(t, state.Failed, f.read("c1").Status.State)
		f.requireOn(d1, "c2")
		require.Empty(t, f.m1.Dispatcher.Warnings())
	})
}

// TestDockerComesBack_IsNoInventory has a host's first word be that Docker doesn't answer. That it does again says
// nothing yet of what is there.
func TestDockerComesBack_IsNoInventory(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		f.container("c1", nil)
		require.NoError(t, wire.Write(stream, &wire.Inventory{Away: true}))
		lease, err := wire.ReadAs[*wire.Lease](stream)
		require.NoError(t, err)
		require.NoError(t, wire.Write(stream, &wire.LeaseAck{Seq: lease.Seq}))
		_, err = wire.ReadAs[*wire.InventoryRequest](stream)
		require.NoError(t, err, "not an order")
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		_, err = wire.ReadAs[*wire.Order](stream)
		require.NoError(t, err)
	})
}

func TestOrphans_EventNamesTheContainer(t *testing.T) {
	for id, want := range map[string]struct{ project, title string }{
		"pool":    {"p1", "Formerly shared"},
		"deleted": {"", "deleted"},
	} {
		t.Run(id, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
				f.made("pool", func(s *spec.Spec) { s.Title, s.Replicas = "Formerly shared", 2 })
				d1 := f.Host("d1")
				d1.Have(wire.Observed{Container: id, DockerID: "x", State: "exited"})
				d1.Connect(f.m1.Manager)
				memory.Pass(time.Second)
				var event state.Event
				f.View(func(tx *state.Tx) error {
					return tx.EventsFrom(0, func(e *state.Event) bool {
						event = *e
						return e.Name != "orphan_removed"
					})
				})
				require.Equal(t, "orphan_removed", event.Name)
				require.Equal(t, want.project, event.Project)
				require.Equal(t, want.title, event.Objects[0].Name)
				require.Equal(t, id, event.Objects[0].ID)
			})
		})
	}
}
