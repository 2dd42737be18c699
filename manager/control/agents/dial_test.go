package agents_test

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/managertest/memory"
)

// answer has an agent answer each visitor's connection, until its session ends.
func answer(tunnel *wire.Session, with wire.ProxyAnswer) {
	go func() {
		for {
			kind, _, stream, err := tunnel.Accept(context.Background())
			if err != nil {
				return
			}
			if kind == wire.Proxy {
				wire.Write(stream, &with)
			}
		}
	}()
}

func refused(listening ...string) wire.ProxyAnswer {
	return wire.ProxyAnswer{Refused: true, Error: "connection refused", Listening: listening}
}

var toApp = wire.ProxyHeader{Container: "c1", DockerID: "docker1", Port: 80}

func TestDial(t *testing.T) {
	for name, c := range map[string]struct {
		answer wire.ProxyAnswer
		err    string
		is     error
	}{
		"answers": {},
		"refuses": {answer: refused(), err: "nothing is listening on port 80 in the Docker container.",
			is: agents.ErrRefused},
		"listens to itself": {answer: refused("127.0.0.1:80"), is: agents.ErrRefused,
			err: "it listens only on 127.0.0.1:80, which is unreachable from outside its Docker container. Configure " +
				"it to listen on 0.0.0.0."},
		"listens elsewhere": {answer: refused("0.0.0.0:8080", "127.0.0.1:9000", "[::]:8080"), is: agents.ErrRefused,
			err: "it listens on port 8080, not 80. Change the app port in the settings, or the port in the code."},
		"listens to itself elsewhere": {answer: refused("[::1]:9000"), is: agents.ErrRefused,
			err: "it listens only on [::1]:9000. Configure it to listen on port 80 of all interfaces (0.0.0.0)."},
		"cannot be examined": {answer: wire.ProxyAnswer{Refused: true, Error: "refused", ListeningUnknown: true},
			is: agents.ErrRefused, err: "it does not accept connections on port 80. Check that it listens on this " +
				"port of all interfaces (0.0.0.0)."},
		"has no such container": {answer: wire.ProxyAnswer{Error: "no such container"}, err: "no such container"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(t *testing.T, f *fixture) {
				f.Host("d1")
				tunnel, _, _ := f.hello("d1", nil)
				answer(tunnel, c.answer)
				conn, err := f.m1.Dial(t.Context(), "d1", toApp)
				if c.err == "" {
					require.NoError(t, err)
					require.NoError(t, conn.Close())
					return
				}
				require.EqualError(t, err, c.err)
				require.True(t, agents.IsAnswer(err))
				if c.is != nil {
					require.ErrorIs(t, err, c.is)
				}
			})
		})
	}
}

func TestDial_WithoutASession(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		f.Host("d1")
		_, err := f.m1.Dial(t.Context(), "d1", toApp)
		require.ErrorIs(t, err, agents.ErrNotConnected)
		require.False(t, agents.IsAnswer(err))
		_, err = f.m1.Reach(t.Context(), "d1", wire.Usage, wire.UsageHeader{})
		require.ErrorIs(t, err, agents.ErrNotConnected)
	})
}

func TestDial_WaitsForHostsOnlyAfterAStart(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Accept = func(stream *wire.Stream) { wire.Write(stream, &wire.ProxyAnswer{}) }
		dialed := make(chan error, 1)
		go func() {
			conn, err := f.m1.Dial(t.Context(), "d1", toApp)
			if err == nil {
				err = conn.Close()
			}
			dialed <- err
		}()
		memory.Pass(time.Second)
		session := d1.Connect(f.m1)
		require.NoError(t, <-dialed)

		session.Close()
		memory.Pass(10 * time.Second)
		began := time.Now()
		_, err := f.m1.Dial(t.Context(), "d1", toApp)
		require.ErrorIs(t, err, agents.ErrNotConnected)
		require.Zero(t, time.Since(began))
	})
}

func TestDial_AfterAStartStopsAtARefusalOrCancellation(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Accept = func(stream *wire.Stream) { wire.Write(stream, &wire.ProxyAnswer{Refused: true}) }
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		_, err := f.m1.Dial(ctx, "d1", toApp)
		require.ErrorIs(t, err, agents.ErrNotConnected)
		require.Equal(t, time.Second, time.Since(began))

		d1.Connect(f.m1)
		began = time.Now()
		_, err = f.m1.Dial(t.Context(), "d1", toApp)
		require.ErrorIs(t, err, agents.ErrRefused)
		require.Zero(t, time.Since(began))
	})
}

// TestDial_ThroughAnotherManager has this manager's own session with the host stand still.
func TestDial_ThroughAnotherManager(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		d1 := f.Host("d1")
		d1.Accept = func(stream *wire.Stream) { wire.Write(stream, &wire.ProxyAnswer{}) }
		own := d1.Connect(f.m1)
		relayed := d1.Connect(m2)
		memory.Pass(0)
		others, here := f.m1.ConnectedTo("d1")
		require.Equal(t, []string{"m2"}, others)
		require.True(t, here)
		routes, changed := f.m1.Routes("d1")
		require.Equal(t, []string{agents.Direct, "m2"}, routes)

		own.Lose()
		began := time.Now()
		conn, err := f.m1.Dial(t.Context(), "d1", toApp)
		require.NoError(t, err)
		require.NoError(t, conn.Close())
		require.Equal(t, 2*time.Second, time.Since(began))
		routes, _ = f.m1.Routes("d1")
		require.Equal(t, []string{"m2", agents.Direct}, routes, "the next visitor doesn't wait")
		<-changed // the dead session is noticed
		routes, _ = f.m1.Routes("d1")
		require.Equal(t, []string{"m2"}, routes)
		relayed.Close()
		memory.Pass(0)
		routes, _ = f.m1.Routes("d1")
		require.Empty(t, routes)
	})
}

func TestDial_GivesUpWithItsVisitor(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		f.Host("d1")
		f.hello("d1", nil) // it accepts nothing
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		_, err := f.m1.Dial(ctx, "d1", toApp)
		require.Error(t, err)
		require.False(t, agents.IsAnswer(err))
	})
}

// TestVisits_AreCountedWhileTheyLast and a little longer, because a visitor who reads has no connection.
func TestVisits_AreCountedWhileTheyLast(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		m2 := f.Manager("m2", nil)
		f.Host("d1")
		tunnel, _, _ := f.hello("d1", nil)
		answer(tunnel, wire.ProxyAnswer{})
		dial := func() net.Conn {
			conn, err := f.m1.Dial(t.Context(), "d1", toApp)
			require.NoError(t, err)
			return conn
		}
		first, second := dial(), dial()
		require.Equal(t, 2, f.m1.Visits("c1"))
		require.Zero(t, m2.Visits("c1"))
		f.m1.TellVisits()
		require.Equal(t, 2, m2.Visits("c1"))

		rests := first.(interface {
			Rest()
			Resume() bool
		})
		rests.Rest()
		require.Equal(t, 1, f.m1.Visits("c1"), "the proxy keeps it for the next visitor")
		require.True(t, rests.Resume())
		require.Equal(t, 2, f.m1.Visits("c1"))
		require.NoError(t, first.Close())
		second.(interface{ Kill() }).Kill()
		require.Equal(t, 1, f.m1.Visits("c1"))
		memory.Pass(11 * time.Second)
		require.Zero(t, f.m1.Visits("c1"))
		f.m1.TellVisits()
		require.Zero(t, m2.Visits("c1"))
		_, err := io.ReadAll(first)
		require.Error(t, err)
	})
}

func TestStock(t *testing.T) {
	run(t, nil, func(t *testing.T, f *fixture) {
		d1 := f.Host("d1")
		d1.Resources = func(sizes bool) *wire.Resources { return &wire.Resources{} }
		d1.Removed = func(id string) (wire.PruneResult, bool) { return wire.PruneResult{}, id != "lost" }
		d1.Connect(f.m1)
		stock, err := f.m1.Resources(t.Context(), "d1", true)
		require.NoError(t, err)
		require.NotNil(t, stock)
		count := 0
		told := func(wire.PruneResult) { count++ }
		require.NoError(t, f.m1.Prune(t.Context(), "d1", &wire.PruneRequest{Volumes: []string{"a", "b"}}, told))
		require.Error(t, f.m1.Prune(t.Context(), "d1", &wire.PruneRequest{Volumes: []string{"a", "lost", "b"}},
			told))
		require.Equal(t, 3, count)
	})
}

// TestDial_AnAppThatSpeaksTLS goes through agents that know how to, and never gets plain HTTP from others.
func TestDial_AnAppThatSpeaksTLS(t *testing.T) {
	secure := toApp
	secure.TLS = true
	for name, c := range map[string]struct {
		knows bool
		err   string
	}{
		"of this version":       {knows: true},
		"of the version before": {err: "its agent is too old to connect to apps with HTTPS; upgrade it"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, nil, func(t *testing.T, f *fixture) {
				f.Host("d1")
				tunnel, _, _ := f.hello("d1", nil)
				answer(tunnel, wire.ProxyAnswer{TLS: c.knows})
				conn, err := f.m1.Dial(t.Context(), "d1", secure)
				if c.err != "" {
					require.EqualError(t, err, c.err)
					return
				}
				require.NoError(t, err)
				require.NoError(t, conn.Close())
			})
		})
	}
}
