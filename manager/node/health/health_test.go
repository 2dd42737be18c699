package health

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// node is a part in a Raft cluster that gets into any trouble at once.
type node struct {
	behindItsStart bool
	unserviceable  error
	leaderless     time.Duration
	applied        uint64
	logError       error
}

func (n *node) CaughtUp() bool               { return !n.behindItsStart }
func (n *node) Serviceable() error           { return n.unserviceable }
func (n *node) LeaderlessFor() time.Duration { return n.leaderless }
func (n *node) Applied() uint64              { return n.applied }
func (n *node) LogError() error              { return n.logError }

func TestUnready(t *testing.T) {
	n := &node{behindItsStart: true, unserviceable: errors.New("it has just been started")}
	h := New(n)
	require.Equal(t, "it has just been started", h.Unready().String())
	require.True(t, h.Stale())
	n.unserviceable = nil
	require.Empty(t, h.Unready(), "it serves from its disk")
	require.True(t, h.Stale())
	n.behindItsStart = false
	require.Empty(t, h.Unready())
	require.False(t, h.Stale())
	n.logError = errors.New("no space left on device")
	require.Equal(t, noDisk, h.Unready().String())
	n.leaderless = time.Hour
	require.Empty(t, h.Unready(), "nobody can do better")
	require.True(t, h.Stale())
	h.Stop()
	require.Equal(t, stopping, h.Unready().String())
	require.Empty(t, h.Stuck(), "what is under way can be written still")
}

func TestStuck_WhereOthersGoOn(t *testing.T) {
	n := &node{applied: 100}
	h := New(n)
	start := time.Now()
	at := func(seconds int) time.Time { return start.Add(time.Duration(seconds) * time.Second) }

	// A busy cluster is a thousand entries a second ahead, and this manager a second behind.
	for s := range 30 {
		h.heard(&wire.PeerStatus{Applied: uint64(1000 * s), Leader: "m2"}, at(s))
		n.applied = uint64(1000 * (s - 1))
		require.Empty(t, h.stuck(at(s)), s)
		require.False(t, h.stale(at(s)), s)
	}
	// It stops at 28,000, which the others had reached in second 28; in second 29 they were further.
	for s := 30; s < 200; s++ {
		h.heard(&wire.PeerStatus{Applied: uint64(1000 * s), Leader: "m2"}, at(s))
		require.Equal(t, s > 29+3, h.stale(at(s)), s)
		require.Equal(t, s > 29+10, h.stuck(at(s)).String() == behind, s)
	}
	// It comes on, but stays late.
	n.applied = 180_000
	require.Equal(t, behind, h.stuck(at(200)).String())
	n.applied = 199_000
	require.Empty(t, h.stuck(at(200)))
	require.False(t, h.stale(at(200)))
}

func TestStuck_WithoutALeader(t *testing.T) {
	n := &node{}
	h := New(n)
	now := time.Now()
	h.heard(&wire.PeerStatus{Applied: 7}, now)
	n.leaderless = time.Minute
	require.Empty(t, h.stuck(now.Add(time.Minute)), "the others have none either")
	require.True(t, h.Leaderless())
	h.heard(&wire.PeerStatus{Applied: 7, Leader: "m2"}, now)
	require.False(t, h.Leaderless())
	require.Equal(t, cutOff, h.stuck(now).String())
	require.Empty(t, h.stuck(now.Add(time.Minute)), "whether they still have one isn't known")
	n.leaderless = time.Second
	require.Empty(t, h.stuck(now), "an election may be under way")
}
