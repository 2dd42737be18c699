package dispatch_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest/memory"
)

// TestReports_ThatAreOvertaken has an agent report on what isn't asked any more.
func TestReports_ThatAreOvertaken(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		seq := uint64(0)
		report := func(r wire.Report) {
			seq++
			r.Seq, r.Container, r.Done, r.State = seq, "c1", true, "running"
			r.Observed = wire.Observed{Container: "c1", DockerID: fmt.Sprint("docker", seq), State: "running"}
			require.NoError(t, wire.Write(stream, &r))
			for {
				msg, err := wire.Read(stream)
				require.NoError(t, err)
				if ack, ok := msg.(*wire.Ack); ok {
					require.Equal(t, seq, ack.Seq, "else it is sent again and again")
					return
				}
			}
		}
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		f.container("c1", nil)
		memory.Pass(time.Second)
		report(wire.Report{Generation: 7})
		require.True(t, f.read("c1").Status.Pending())
		report(wire.Report{Generation: 1})
		require.Equal(t, "docker2", f.read("c1").DockerID)
		report(wire.Report{Generation: 1})
		require.Equal(t, "docker2", f.read("c1").DockerID)

		f.Host("d2")
		f.act("c1", state.Restart)
		f.place("c1", "d2")
		report(wire.Report{Generation: 2})
		require.True(t, f.read("c1").Status.Pending(), "it is another host's now")
	})
}

// TestOrder_IsSentOncePerStream and carries by what the agent knows an older one.
func TestOrder_IsSentOncePerStream(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		link := f.agent("d1", f.m1)
		f.container("c1", nil)
		order := func() (o *wire.Order) {
			stream := f.nextOrders(link)
			defer stream.Kill()
			require.NoError(t, wire.Write(stream, &wire.Inventory{}))
			stream.SetReadDeadline(time.Now().Add(20 * time.Second))
			for {
				switch msg, err := wire.Read(stream); m := msg.(type) {
				case *wire.Order:
					require.Nil(t, o, "it was sent before")
					o = m
				case *wire.Lease:
					require.NoError(t, wire.Write(stream, &wire.LeaseAck{Seq: m.Seq}))
				default:
					require.Error(t, err)
					return o
				}
			}
		}
		first := order()
		require.Equal(t, []any{f.m1.Term(), uint64(1), uint64(1), "start"},
			[]any{first.Term, first.Generation, first.Placement, first.Action})
		require.Equal(t, first, order(), "the agent may have lost it with the stream")
	})
}

// TestSilentHost has hosts that take no part any more while others do.
func TestSilentHost(t *testing.T) {
	for name, silence := range map[string]func(f *fixture, stream *wire.Stream){
		"lists nothing": func(*fixture, *wire.Stream) {},
		"stands still": func(f *fixture, stream *wire.Stream) {
			require.NoError(f, wire.Write(stream, &wire.Inventory{}))
		},
		"speaks of else": func(f *fixture, stream *wire.Stream) { require.NoError(f, wire.Write(stream, &wire.Ack{})) },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, f *fixture) {
				f.Host("d1")
				link := f.agent("d1", f.m1)
				stream := f.nextOrders(link)
				silence(f, stream)
				d2 := f.Host("d2")
				d2.Connect(f.m1.Manager)
				f.Do(&state.NodeLabelled{Node: "d2", Set: map[string]string{"well": "true"}})
				memory.Pass(time.Second)
				for i := range 3 {
					f.container(fmt.Sprint("c", i), func(s *spec.Spec) {
						s.Constraints = []string{"node.labels.well == true"}
					})
				}
				memory.Pass(time.Second)
				for i := range 3 {
					f.requireOn(d2, fmt.Sprint("c", i))
				}
				f.nextOrders(link) // another stream is opened
				summary, err := f.m1.Check(t.Context())
				require.NoError(t, err)
				require.Equal(t, "1 of 2 Docker hosts checked, 3 Docker containers", summary.String())
			})
		})
	}
}

func TestCheck_NamesHostsWhereDockerDoesNotAnswer(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		for i := range 13 {
			h := f.Host(fmt.Sprintf("d%02d", i))
			h.Away = func() bool { return i > 0 }
			if i == 0 {
				h.Have(wire.Observed{Container: "unknown", DockerID: "x", State: "exited"})
			}
			h.Connect(f.m1.Manager)
		}
		memory.Pass(time.Second)
		summary, err := f.m1.RemoveOrphans(t.Context())
		require.NoError(t, err)
		require.Equal(t, "1 of 13 Docker hosts checked, 0 Docker containers removed; no response from Docker on d01, "+
			"d02, d03, d04, d05, d06, d07, d08, d09, d10, …", summary.String())
	})
}

func TestProgress_IsKnownToAllManagers(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		m2 := f.manager("m2", nil)
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		f.container("c1", nil)
		memory.Pass(time.Second)
		progress := func() string {
			memory.Pass(0)
			text, percent := m2.Progress("c1")
			return fmt.Sprint(text, " ", percent)
		}
		require.Equal(t, "Waiting for the Docker host d1. -1", progress())
		require.NoError(t, wire.Write(stream, &wire.Progress{
			Container:  "c1",
			Generation: 1,
			Text:       "Pulling",
			Percent:    50,
		}))
		require.Equal(t, "Pulling 50", progress())
		require.NoError(t, wire.Write(stream, &wire.Progress{Container: "c1", Generation: 9, Text: "Dreaming"}))
		require.NoError(t, wire.Write(stream, &wire.Progress{Container: "unknown", Generation: 1, Text: "Dreaming"}))
		require.Equal(t, "Pulling 50", progress())
		text, _ := m2.Progress("unknown")
		require.Empty(t, text)
	})
}

// TestStateThatCanNotBeChanged has commands fail for a while, as without a majority of the managers.
func TestStateThatCanNotBeChanged(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Connect(f.m1.Manager)
		memory.Pass(time.Second)
		f.Refuse(func(state.Command) error { return fault.New(fault.Unavailable, "No leader.") })
		f.container("c1", nil)
		memory.Pass(time.Minute)
		require.Empty(t, f.read("c1").Node)
		f.Refuse(func(c state.Command) error {
			if _, is := c.(*state.ContainerReported); is {
				return fault.New(fault.Unavailable, "No leader.")
			}
			return nil
		})
		memory.Pass(10 * time.Second)
		require.True(t, d1.Has("c1"))
		require.True(t, f.read("c1").Status.Pending())
		f.Refuse(nil)
		memory.Pass(10 * time.Second)
		f.requireOn(d1, "c1")
	})
}

func TestReports_AStartThatWasStoppedEarlyStaysExited(t *testing.T) {
	run(t, func(t *testing.T, f *fixture) {
		f.Host("d1")
		stream := f.orders("d1", f.m1)
		require.NoError(t, wire.Write(stream, &wire.Inventory{}))
		f.container("c1", nil)
		memory.Pass(time.Second)
		f.act("c1", state.Stop)
		created := wire.Observed{Container: "c1", DockerID: "docker", State: "created"}
		for _, r := range []wire.Report{{Seq: 1, Generation: 2, Done: true}, {Seq: 2}} {
			r.Container, r.State, r.Observed = "c1", created.State, created
			require.NoError(t, wire.Write(stream, &r))
			memory.Pass(time.Second)
			require.Equal(t, state.Exited, f.read("c1").Status.State)
		}
	})
}
