package agents_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/managertest/memory"
)

func TestAdmission(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(f *fixture)
		hello   func(*wire.Hello)
		refused string // empty for let in
	}{
		"of a node of the cluster": {prepare: func(f *fixture) { f.Host("d1") }},
		"of a node that this manager hears of in a moment": {prepare: func(f *fixture) {
			time.AfterFunc(5*time.Second, func() { f.Host("d1") })
		}},
		"of an unknown node": {refused: "This manager does not know the node. If it has just joined, try again in a " +
			"few seconds."},
		"of a removed node": {prepare: func(f *fixture) {
			f.Host("d1")
			f.Do(&state.NodeRemoved{Node: "d1", At: time.Now().UTC()})
		}, refused: wire.ErrRemoved.Error()},
		"of a version that nobody here speaks": {hello: func(h *wire.Hello) { h.Versions = []uint16{999} },
			refused: "This manager uses protocol version 1, but the agent uses [999]. Upgrade the older one to a " +
				"compatible version of Kiosc."},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(t *testing.T, f *fixture) {
				if c.prepare != nil {
					c.prepare(f)
				}
				_, _, answer := f.hello("d1", c.hello)
				if c.refused != "" {
					final := c.refused == wire.ErrRemoved.Error()
					require.Equal(t, &wire.Refusal{Reason: c.refused, Final: final}, answer)
					require.False(t, f.m1.Connected("d1"))
					return
				}
				require.Equal(t, &wire.Welcome{Version: wire.Version, ClusterID: "memory", NodeID: "d1",
					Managers: []wire.ManagerAddress{{ID: "m1", Address: "m1.example:7000"}}}, answer)
				require.True(t, f.m1.Connected("d1"))
			})
		})
	}
}

// TestNodeDescription follows what an agent says of its host.
func TestNodeDescription(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.Refuse(func(state.Command) error { return fault.New(fault.Unavailable, "No leader.") })
		tunnel, _, _ := f.hello("d1", func(h *wire.Hello) { h.Labels = map[string]string{"gpu": "true"} })
		memory.Pass(10 * time.Second)
		require.Empty(t, f.node("d1").Version)
		f.Refuse(nil)
		memory.Pass(10 * time.Second)
		n := f.node("d1")
		require.Equal(t, []any{"1.2.3", "20.10", 4, "engine", "true"},
			[]any{n.Version, n.DockerVersion, n.CPUs, n.EngineID, n.Labels["gpu"]})
		tunnel.Close()
		memory.Pass(time.Second)

		before := f.Commands()
		tunnel, _, _ = f.hello("d1", func(h *wire.Hello) { h.Labels = map[string]string{"gpu": "true"} })
		memory.Pass(10 * time.Second)
		require.Equal(t, before, f.Commands(), "the same again is no news")
		tunnel.Close()
		memory.Pass(time.Second)

		tunnel, _, _ = f.hello("d1", func(h *wire.Hello) { h.Engine = wire.EngineInfo{} })
		memory.Pass(10 * time.Second)
		require.Equal(t, 4, f.node("d1").CPUs, "where Docker doesn't answer, what was known stays")
		require.Empty(t, f.node("d1").Labels)
		tunnel.Close()
		memory.Pass(time.Second)

		f.hello("d1", func(h *wire.Hello) { h.Engine.ID, h.Engine.CPUs = "another", 8 })
		memory.Pass(10 * time.Second)
		require.Equal(t, 4, f.node("d1").CPUs, "for the leader to decide")
	})
}

func TestCertificateRenewal(t *testing.T) {
	var fail atomic.Bool
	renew := func(cfg *agents.Config) {
		cfg.Renew = func(peer pki.Peer, csr []byte) ([]byte, error) {
			if fail.Load() {
				return nil, errors.New("no CA")
			}
			return append([]byte(peer.NodeID+" "), csr...), nil
		}
	}
	run(t, renew, func(t *testing.T, f *fixture) {
		f.Host("d1")
		_, control, _ := f.hello("d1", nil)
		ask := func() *wire.RenewAnswer {
			require.NoError(t, wire.Write(control, &wire.RenewRequest{CSR: []byte("csr")}))
			answer, err := wire.ReadAs[*wire.RenewAnswer](control)
			require.NoError(t, err)
			return answer
		}
		require.Equal(t, "d1 csr", string(ask().Certificate))
		fail.Store(true)
		require.Equal(t, "The manager could not renew the certificate. See its log for details.", ask().Refused)
		require.NoError(t, wire.Write(control, &wire.Ack{}))
		_, err := wire.Read(control)
		require.Error(t, err, "what an agent may not say ends its session")
	})
}

// TestKeep_TellsOfManagers and of authorities, and ends the session of a node that is removed.
func TestKeep_TellsOfManagers(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.Host("old")
		tunnel, control, _ := f.hello("d1", func(h *wire.Hello) { h.TakesCAs = true })
		f.hello("old", nil)
		memory.Pass(time.Second)
		f.Manager("m2", nil)
		managers, err := wire.ReadAs[*wire.Managers](control)
		require.NoError(t, err)
		require.Len(t, managers.Managers, 2)

		cas := [][]byte{[]byte("new"), []byte("old")}
		f.m1.TellCAs(cas)
		f.m1.TellCAs(cas)
		told, err := wire.ReadAs[*wire.CAs](control)
		require.NoError(t, err)
		require.Equal(t, cas, told.Certificates)
		require.Empty(t, f.m1.Trusting())
		require.NoError(t, wire.Write(control, &wire.Trusting{CAs: cas}))
		memory.Pass(0)
		require.Equal(t, cas, f.m1.Trusting()["d1"].CAs)
		require.Equal(t, []string{"old"}, f.m1.WithoutCAs())
		require.Len(t, f.m1.NodeKeys(), 2)

		f.Do(&state.NodeRemoved{Node: "d1", At: time.Now().UTC()})
		_, err = wire.Read(control)
		require.Error(t, err, "and it was told of the authorities once")
		<-tunnel.Done()
		memory.Pass(0)
		require.False(t, f.m1.Connected("d1"))
		require.True(t, f.m1.Connected("old"))
	})
}

// TestAnAgentThatReadsNothing is cut off before its messages take up the manager.
func TestAnAgentThatReadsNothing(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.hello("d1", func(h *wire.Hello) { h.TakesCAs = true })
		memory.Pass(time.Second)
		for i := range 1000 {
			f.m1.TellCAs([][]byte{make([]byte, 100_000), {byte(i), byte(i >> 8)}})
			if !f.m1.Connected("d1") {
				return
			}
			memory.Pass(0)
		}
		t.Fatal("the manager keeps everything for it")
	})
}

func TestStreamsThatAgentsMayNotOpen(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		f.Host("d1")
		tunnel, _, _ := f.hello("d1", nil)
		stream, err := tunnel.Open(t.Context(), wire.Forward, nil)
		require.NoError(t, err)
		_, err = wire.Read(stream)
		require.Error(t, err)
		require.True(t, f.m1.Connected("d1"))
		other := f.Dial("d1", f.m1).Link()
		_, err = other.Open(t.Context(), wire.Logs, wire.LogsHeader{})
		require.NoError(t, err)
		<-other.Done() // the first stream is for the hello
	})
}
