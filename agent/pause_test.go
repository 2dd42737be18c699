package agent

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

func TestPause_IsInvisibleAndAlwaysEnds(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	manager := w.newFakeManager("a")
	cfg := w.config("", manager.addr)
	agent := New(cfg)
	agent.hearts.every = time.Millisecond
	stop := w.runUntil(agent)
	defer func() { stop() }()
	leader := manager.session().lead(5)
	leader.has()
	id := randomHex(6)
	volume := transfer.Volume{Project: "p-" + id, Name: "data"}
	leader.send(&wire.Order{Term: 5, Container: id, Generation: 1, Placement: 1, Action: "start", Spec: wire.Spec{
		Project:   volume.Project,
		Image:     appImage,
		Command:   []string{"site", "8080"},
		Port:      8080,
		Timeout:   time.Minute,
		Heartbeat: "/",
		Volumes:   []wire.Volume{{Name: volume.Name, Path: "/data"}},
	}})
	dockerID := leader.done(id, 1).Observed.DockerID
	t.Cleanup(func() {
		require.NoError(t, cfg.Engine.Remove(context.Background(), dockerID))
		require.NoError(t, cfg.Engine.RemoveVolume(context.Background(), volume.Project, volume.Name))
	})
	leader.observed("the app responds", func(o wire.Observed) bool { return o.State == "running" && !o.Silent })
	paused := func() bool {
		info, err := docker.ContainerInspect(t.Context(), dockerID)
		require.NoError(t, err)
		return info.State.Paused
	}
	during := func(limit time.Duration, f func()) bool {
		awaitIdle(t, agent)
		throughout, err := agent.pauses.during(t.Context(), volume, limit, func() error {
			f()
			return nil
		})
		require.NoError(t, err)
		return throughout
	}

	require.True(t, during(patience, func() {
		require.True(t, paused())
		agent.hearts.mu.Lock()
		beat := agent.hearts.of[dockerID]
		agent.hearts.mu.Unlock()
		for range missedBeats { // health checks that were in progress
			agent.hearts.settle(t.Context(), dockerID, beat, false)
		}
		o := agent.watch.inventory(t.Context()).Containers[0]
		require.Equal(t, "running", o.State)
		require.False(t, o.Silent)
		conn, err := cfg.Engine.Dial(t.Context(), dockerID, 8080)
		require.NoError(t, err, "visitors wait instead of being refused")
		conn.Close()
	}))
	require.False(t, paused())

	require.False(t, during(time.Millisecond, func() {
		eventually(t, "the deadline ends the pause", func() bool { return !paused() })
	}))

	during(patience, func() {
		leader.order(id, 2, 1, "pause")
		require.Equal(t, "paused", leader.done(id, 2).State)
	})
	require.True(t, paused(), "a user's pause outlasts the snapshot")
	require.True(t, during(patience, func() {}))
	require.True(t, paused(), "and the next one")
	leader.order(id, 3, 1, "unpause")
	leader.done(id, 3)

	// What a crashed agent leaves behind.
	stop()
	require.NoError(t, docker.ContainerPause(t.Context(), dockerID))
	require.NoError(t, os.WriteFile(filepath.Join(cfg.Dir, pausedDir, dockerID), nil, 0o600))
	stop = w.runUntil(New(cfg))
	eventually(t, "the next process ends the pause", func() bool { return !paused() })
}
