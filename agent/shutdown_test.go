package agent

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// TestAnAgentThatStops_LetsVisitorsHaveTheRest has a visitor in the middle of a long answer when the agent is stopped,
// and another one whose connection is kept for later requests.
func TestAnAgentThatStops_LetsVisitorsHaveTheRest(t *testing.T) {
	bothWays(t, anAgentThatStops_LetsVisitorsHaveTheRest)
}

func anAgentThatStops_LetsVisitorsHaveTheRest(w *world) {
	t := w.T
	a := w.newFakeManager("a")
	cfg := w.config("", a.addr)
	cfg.ShutdownTimeout = time.Hour
	stop := w.runUntil(New(cfg))
	talk := a.session()
	dockerID := echoing(talk)
	idle := reached(t, talk, dockerID)
	require.NoError(t, echo(t, idle))
	slow := reached(t, talk, dockerID)
	const size = 24 << 20 // more than is kept on the way
	asked := make(chan error, 1)
	go func() {
		_, err := slow.Write(make([]byte, size))
		asked <- err
	}()
	first := make([]byte, 1)
	_, err := io.ReadFull(slow, first)
	require.NoError(t, err)

	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		stop()
	}()
	eventually(t, "the agent to know that it is to stop", func() bool {
		return w.logs.count("stopping after pending app requests") == 1
	})
	require.NoError(t, echo(t, reached(t, talk, dockerID)), "others are served meanwhile")
	slow.SetReadDeadline(time.Now().Add(patience))
	n, err := io.CopyN(io.Discard, slow, size-1)
	require.NoError(t, err, "%d bytes came", n)
	require.NoError(t, <-asked)
	receive(t, "the agent's end", stopped)
	require.Error(t, echo(t, idle))
}

// TestAnAgentThatStops_WaitsForSoLongOnly has a visitor who never takes the rest.
func TestAnAgentThatStops_WaitsForSoLongOnly(t *testing.T) {
	bothWays(t, anAgentThatStops_WaitsForSoLongOnly)
}

func anAgentThatStops_WaitsForSoLongOnly(w *world) {
	t := w.T
	a := w.newFakeManager("a")
	cfg := w.config("", a.addr)
	cfg.ShutdownTimeout = 10 * time.Millisecond
	agent := New(cfg)
	stop := w.runUntil(agent)
	talk := a.session()
	slow := reached(t, talk, echoing(talk))
	asked := make(chan error, 1)
	go func() {
		_, err := slow.Write(make([]byte, 24<<20))
		asked <- err
	}()
	_, err := io.ReadFull(slow, make([]byte, 1))
	require.NoError(t, err)
	eventually(t, "the app to wait for the visitor", func() bool {
		waits := agent.traffic.poll()+agent.traffic.waited.Load() > 0
		return waits && time.Since(time.Unix(0, agent.traffic.spoke.Load())) > speechPause
	})
	stop()
	require.Error(t, <-asked)
	require.Equal(t, 1, w.logs.count("closing the remaining connections to apps"))
}

// echoing starts an app that says what it hears.
func echoing(s *talk) (dockerID string) {
	leader := s.lead(1)
	leader.has()
	leader.lease(1, time.Hour)
	return leader.started(wire.Spec{Command: []string{"serve", "8080"}})
}

// reached connects with an app once it listens.
func reached(t *testing.T, s *talk, dockerID string) (stream visiting) {
	eventually(t, "the app to listen", func() bool {
		one, answer := s.visit(dockerID)
		stream = one
		return answer.Error == ""
	})
	return stream
}
