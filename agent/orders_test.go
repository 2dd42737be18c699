package agent

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// TestTheHighestTermLeads has several managers that take themselves for the leader.
func TestTheHighestTermLeads(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a, b := w.newFakeManager("a"), w.newFakeManager("b")
	know(a, b)
	w.start(w.config("", a.addr))
	withA, withB := a.session(), b.session()
	five := withA.lead(5)
	require.False(t, five.inventory().Away)

	four := withB.lead(4)
	require.ErrorIs(t, receive(t, "the end of the former leader's stream", four.ended), wire.ErrReset)
	require.Empty(t, four.inventories)
	five.lease(1, time.Minute)

	again := withB.lead(5) // the same leader by another way
	again.inventory()
	require.Error(t, receive(t, "the end of the replaced stream", five.ended))
	again.lease(1, time.Minute)

	six := withA.lead(6)
	six.inventory()
	require.Error(t, receive(t, "the end of the replaced stream", again.ended))
	six.send(&wire.InventoryRequest{})
	six.inventory()

	// The leader's messages count by the term they carry, too.
	id := randomHex(6)
	six.term = 5
	six.order(id, 1, 1, "start", "wait")
	six.term = 6
	six.order(id, 2, 1, "stop")
	require.Equal(t, "initial", six.done(id, 2).State)

	// A stream may end and come back; what wasn't acknowledged comes again.
	six.Kill()
	seven := withA.lead(7)
	seven.noAcks.Store(true)
	seven.inventory()
	seven.order(id, 3, 1, "stop")
	seven.done(id, 3)
	a.restart()
	eight := a.session().lead(8)
	eight.inventory()
	require.Equal(t, "initial", eight.done(id, 3).State)
}

// TestLinesForSuperusers looks for what leads from a container's log to what Docker has.
func TestLinesForSuperusers(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.newFakeManager("a")
	w.start(w.config("", a.addr))
	leader := a.session().lead(1)
	leader.inventory()
	id := randomHex(6)
	leader.order(id, 1, 1, "start", "wait")
	last, lines := leader.told(id, 1)
	made := last.Observed
	require.Contains(t, lines, "debug The image with ID "+made.ImageID[len("sha256:"):][:12]+
		" already exists on the Docker host.")
	require.Contains(t, lines, "debug Created the Docker container "+made.DockerID[:12]+" on the Docker host host.")
	require.Regexp(t, `debug The app('s IP address in the project network is [0-9.]+| is published on port \d+ of `+
		`the Docker host)\.`, strings.Join(lines, "\n"))
	leader.order(id, 2, 1, "stop")
	_, lines = leader.told(id, 2)
	require.Regexp(t, `info Stopping succeeded\ndebug The process terminated with exit code \d+\.$`,
		strings.Join(lines, "\n"))
	leader.order(id, 3, 1, "delete")
	_, lines = leader.told(id, 3)
	require.Contains(t, lines, "debug The Docker container "+made.DockerID[:12]+" was removed.")
}

func TestPlacements(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	a := w.newFakeManager("a")
	agent := w.start(w.config("", a.addr))
	session := a.session()
	leader := session.lead(1)
	leader.inventory()
	id := randomHex(6)
	leader.order(id, 1, 3, "start", "wait")
	first := leader.done(id, 1).Observed
	require.Equal(t, "running", first.State)
	require.EqualValues(t, 3, first.Placement)

	// An overtaken placement changes nothing; had its order been taken, its report would come before the next one's.
	leader.order(id, 2, 2, "delete")
	// The same generation of a new placement makes another Docker container.
	leader.order(id, 1, 4, "start", "wait")
	second := leader.done(id, 1).Observed
	require.Equal(t, "running", second.State)
	require.EqualValues(t, 4, second.Placement)
	require.NotEqual(t, first.DockerID, second.DockerID)
	leader.send(&wire.InventoryRequest{})
	leader.has(second.DockerID)

	// What doesn't belong here is removed, and a new inventory tells so.
	leader.send(&wire.Remove{Term: 1, DockerIDs: []string{second.DockerID}})
	leader.has()

	// A move sends the log and leaves nothing.
	const lines = 5000
	leader.order(id, 3, 4, "start", "lines", strconv.Itoa(lines))
	third := leader.done(id, 3).Observed
	leader.observed("the process's end", func(o wire.Observed) bool { return o.State == "exited" })
	leader.order(id, 4, 4, "move")
	require.Equal(t, "deleted", leader.done(id, 4).State)
	require.Equal(t, 2*lines, len(a.lines.of(third.DockerID)))
	leader.send(&wire.InventoryRequest{})
	leader.has()

	// Its reports are numbered from where those of its last start ended, when its clock was ahead.
	ahead := uint64(time.Now().AddDate(0, 0, 10).UnixNano())
	leader.send(&wire.Order{Term: leader.term, Container: id, Generation: 5, Placement: 4, Action: "delete",
		Reported: ahead})
	require.Greater(t, leader.done(id, 5).Seq, ahead)

	// A cluster that is restored from a backup continues with earlier placements.
	awaitIdle(t, agent)
	restored := session.leadAs("restored", 2)
	restored.inventory()
	restored.order(id, 2, 1, "start", "wait")
	require.Equal(t, "running", restored.done(id, 2).State)
}

// awaitIdle waits for the end of all orders, which follows their last report.
func awaitIdle(t *testing.T, agent *Agent) {
	eventually(t, "the last order has ended", func() bool {
		agent.workers.mu.Lock()
		defer agent.workers.mu.Unlock()
		return len(agent.workers.current) == 0
	})
}
