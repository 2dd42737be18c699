package agent

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// idleHost is an agent whose leader lets it suspend every app.
type idleHost struct {
	*world
	cfg     Config
	manager *fakeManager
	agent   *Agent
	stop    func()
	session *talk
	leader  *stream
	after   map[string]time.Duration
	leases  uint64
}

// idleApp is an app on an idleHost.
type idleApp struct{ id, dockerID, ip string }

const shortIdle = 500 * time.Millisecond

func newIdleHost(w *world) *idleHost {
	h := &idleHost{world: w, manager: w.newFakeManager("a"), after: make(map[string]time.Duration)}
	h.cfg = w.config("", h.manager.addr)
	h.startAgent()
	w.Cleanup(func() { h.stop() })
	h.leader = h.session.lead(5)
	h.leader.has()
	eventually(w.T, "Docker's configuration is read", func() bool { return h.cfg.Engine.Memory() > 0 })
	return h
}

func (h *idleHost) startAgent() {
	h.agent = New(h.cfg)
	h.agent.hearts.every = time.Hour
	h.stop = h.runUntil(h.agent)
	h.session = h.manager.session()
}

// startApp waits until the app is ready, unless its port stays closed.
func (h *idleHost) startApp(spec wire.Spec) idleApp {
	id := randomHex(6)
	spec.Project, spec.Image, spec.Port, spec.Timeout = "p-"+id, appImage, 8080, time.Minute
	h.leader.send(&wire.Order{Term: 5, Container: id, Generation: 1, Placement: 1, Action: "start", Spec: spec})
	o := h.leader.done(id, 1).Observed
	h.Cleanup(func() {
		require.NoError(h, h.cfg.Engine.Remove(context.Background(), o.DockerID))
		for _, v := range spec.Volumes {
			require.NoError(h, h.cfg.Engine.RemoveVolume(context.Background(), spec.Project, v.Name))
		}
	})
	if o.Closed != nil && spec.Command[0] != "wait" {
		h.leader.observed("the port is open", func(o wire.Observed) bool { return o.Container == id && o.Closed == nil })
	}
	return idleApp{id, o.DockerID, o.IP}
}

func (h *idleHost) allow(after time.Duration, apps ...idleApp) {
	for _, a := range apps {
		h.after[a.id] = after
	}
	h.leases++
	h.leader.send(&wire.Lease{Seq: h.leases, Duration: time.Hour, Suspend: h.after})
	ack := receive(h.T, "an acknowledgment", h.leader.acks)
	require.Positive(h, ack.Memory.Available)
	require.Less(h, ack.Memory.Available, ack.Memory.Total)
}

func (h *idleHost) paused(a idleApp) bool {
	info, err := docker.ContainerInspect(h.Context(), a.dockerID)
	require.NoError(h, err)
	return info.State.Paused
}

func (h *idleHost) awaitSuspension(a idleApp) wire.Observed {
	o := h.leader.observed("a suspension", func(o wire.Observed) bool { return o.Container == a.id && o.Suspended != nil })
	require.True(h, h.paused(a))
	require.Equal(h, "running", o.State)
	require.False(h, o.Silent)
	return o
}

// request needs no lease, like a visitor of a cluster without a quorum.
func (h *idleHost) request(a idleApp) {
	conn, answer := h.session.visitLeaderless(a.dockerID)
	require.Empty(h, answer.Error)
	defer conn.Kill()
	require.NoError(h, echo(h.T, conn))
}

var echoServer = wire.Spec{Command: []string{"serve", "8080"}}

func TestSuspension_EndsWithTheNextConnection(t *testing.T) {
	bothWays(t, func(w *world) {
		h := newIdleHost(w)
		a := h.startApp(echoServer)
		h.allow(shortIdle, a)
		first := h.awaitSuspension(a)
		require.GreaterOrEqual(w, first.Suspended.Idle, shortIdle)
		require.Positive(w, first.Suspended.Memory)
		h.request(a)
		h.awaitSuspension(a)

		w.Log("a restarted agent resumes it without a leader")
		h.stop()
		h.startAgent()
		require.True(w, h.paused(a))
		eventually(w.T, "an inventory", func() bool { return !h.agent.watch.isAway() })
		o := h.agent.watch.inventory(w.Context()).Containers[0]
		require.Equal(w, "running", o.State)
		require.NotNil(w, o.Suspended)
		h.request(a)
		require.False(w, h.paused(a))
		require.NoFileExists(w, filepath.Join(h.cfg.Dir, "suspended", a.dockerID))
	})
}

func TestSuspension_SparesAppsThatAreNotIdle(t *testing.T) {
	t.Parallel()
	h := newIdleHost(newWorld(t))
	computing := h.startApp(wire.Spec{Command: []string{"burn", "8080"}, LimitMilliCPUs: 200})
	starting := h.startApp(wire.Spec{Command: []string{"wait"}})
	visited, called, idle := h.startApp(echoServer), h.startApp(echoServer), h.startApp(echoServer)
	visitor, answer := h.session.visitLeaderless(visited.dockerID)
	require.Empty(t, answer.Error)
	caller, err := net.Dial("tcp", called.ip+":8080") // past the agent, as another container connects
	require.NoError(t, err)
	defer caller.Close()

	h.allow(shortIdle, computing, starting, visited, called)
	h.allow(6*shortIdle, idle)
	h.awaitSuspension(idle)
	for name, a := range map[string]idleApp{"computing": computing, "starting": starting, "visited": visited,
		"called": called} {
		require.False(t, h.paused(a), name)
	}

	visitor.Kill()
	caller.Close()
	h.awaitSuspension(visited)
	h.awaitSuspension(called)

	caller, err = net.Dial("tcp", called.ip+":8080")
	require.NoError(t, err)
	defer caller.Close()
	require.NoError(t, echo(t, caller), "a direct connection resumes it")
}

func TestSuspension_WithOrdersAndSnapshots(t *testing.T) {
	t.Parallel()
	h := newIdleHost(newWorld(t))
	a := h.startApp(wire.Spec{Command: echoServer.Command, Volumes: []wire.Volume{{Name: "data", Path: "/data"}}})
	snapshot := func(during func()) {
		throughout, err := h.agent.pauses.during(t.Context(), transfer.Volume{Project: "p-" + a.id, Name: "data"},
			patience, func() error {
				during()
				return nil
			})
		require.NoError(t, err)
		require.True(t, throughout)
	}
	h.allow(shortIdle, a)
	h.awaitSuspension(a)

	snapshot(func() {})
	require.True(t, h.paused(a), "a snapshot does not resume it")
	var visitor visiting
	snapshot(func() {
		visitor, _ = h.session.visit(a.dockerID)
		require.True(t, h.paused(a), "a visitor waits for the snapshot")
	})
	require.NoError(t, echo(t, visitor))
	visitor.Kill()
	h.awaitSuspension(a)

	h.leader.order(a.id, 2, 1, "pause")
	done := h.leader.done(a.id, 2)
	require.Equal(t, "paused", done.State)
	require.Nil(t, done.Observed.Suspended)
	_, answer := h.session.visit(a.dockerID)
	require.NotEmpty(t, answer.Error)
	require.True(t, h.paused(a), "a visitor does not end a user's pause")
	h.leader.order(a.id, 3, 1, "unpause")
	h.leader.done(a.id, 3)
	h.awaitSuspension(a)

	t.Log("an administrator's docker unpause is noticed")
	require.NoError(t, docker.ContainerUnpause(t.Context(), a.dockerID))
	h.awaitSuspension(a)

	h.allow(0, a)
	eventually(t, "turning it off resumes the app", func() bool { return !h.paused(a) })
	h.allow(shortIdle, a)
	h.awaitSuspension(a)

	h.leader.order(a.id, 4, 1, "stop")
	require.Zero(t, h.leader.done(a.id, 4).Observed.ExitCode, "it handles SIGTERM")
	left, err := os.ReadDir(filepath.Join(h.cfg.Dir, "suspended"))
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestSuspension_OutlastsARestartOfTheAgent(t *testing.T) {
	t.Parallel()
	h := newIdleHost(newWorld(t))
	a := h.startApp(wire.Spec{Command: []string{"health", "8080"}, Heartbeat: "/health?full=1"})
	h.allow(shortIdle, a)
	h.awaitSuspension(a)
	h.stop()
	before, err := h.cfg.Engine.Sample(t.Context(), a.dockerID)
	require.NoError(t, err)

	h.startAgent()
	var o wire.Observed
	eventually(t, "the app counts as ready", func() bool {
		for _, o = range h.agent.watch.inventory(t.Context()).Containers {
			return o.Closed == nil
		}
		return false
	})
	assert.False(t, o.Silent, "no health check could clear this while the app is paused")
	after, err := h.cfg.Engine.Sample(t.Context(), a.dockerID)
	require.NoError(t, err)
	assert.Equal(t, before.Sent, after.Sent, "a probe of its port would resume it")
}

func TestSuspension_CountsOnlyMeasuredIdleTime(t *testing.T) {
	t.Parallel()
	h := newIdleHost(newWorld(t))
	unwatched, other := h.startApp(echoServer), h.startApp(echoServer)
	h.allow(shortIdle, other)
	h.awaitSuspension(other)
	allowed := time.Now()
	h.allow(shortIdle, unwatched)
	o := h.awaitSuspension(unwatched)
	require.LessOrEqual(t, o.Suspended.Idle, time.Since(allowed), "it may have been computing before")
}

func TestSuspension_EitherAVisitorOrAClaimWins(t *testing.T) {
	t.Parallel()
	h := newIdleHost(newWorld(t))
	a := h.startApp(echoServer)
	claim := func(instances ...string) (resumed []string) {
		h.leases++
		h.leader.send(&wire.Lease{Seq: h.leases, Duration: time.Hour, Suspend: h.after, Stopping: instances})
		return receive(t, "an acknowledgment", h.leader.acks).Resumed
	}
	h.allow(shortIdle, a)
	h.awaitSuspension(a)
	require.Empty(t, claim(a.id))
	refused, answer := h.session.visitLeaderless(a.dockerID)
	refused.Kill()
	require.True(t, answer.Refused)
	require.True(t, h.paused(a))

	require.Empty(t, claim())
	visitor, answer := h.session.visitLeaderless(a.dockerID)
	require.Empty(t, answer.Error)
	defer visitor.Kill()
	require.Equal(t, []string{a.id}, claim(a.id))
	require.NoError(t, echo(t, visitor))
	h.request(a)
}
