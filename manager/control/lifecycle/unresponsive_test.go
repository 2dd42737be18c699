package lifecycle_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// silent makes a container that runs and has not answered for some time. Nobody visits it, and it doesn't compute.
func (f *fixture) silent(id string, since time.Duration) {
	f.Helper()
	f.container(id, state.Start, state.Running, day, nil)
	f.hush(id, since)
	f.visited[id], f.used[id] = time.Time{}, 0
}

func (f *fixture) hush(id string, since time.Duration) {
	f.Helper()
	f.node.Do(&state.ContainerReported{
		Container: id,
		Node:      "n1",
		State:     state.Running,
		DockerID:  f.read(id).Instance.DockerID,
		Silent:    true,
		Began:     ago(day),
		StartedAt: ago(day),
		Time:      ago(since),
	})
}

func TestAppsThatDoNotAnswerAreRestarted(t *testing.T) {
	f := newFixture(t)
	f.node.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.silent("hangs", 4*time.Minute)
	f.silent("just-now", time.Minute)
	f.silent("serves", time.Hour)
	f.visited["serves"] = ago(10 * time.Second)
	f.silent("served", time.Hour)
	f.visited["served"] = ago(2 * time.Minute)
	f.silent("computes", time.Hour)
	f.used["computes"] = 50
	f.silent("unknown", time.Hour)
	delete(f.visited, "unknown")
	f.container("answers", state.Start, state.Running, day, nil)

	require.Equal(t, "0 instances are not in their desired state, 2 restarted because they did not respond", f.sync())
	for id, restarted := range map[string]bool{"hangs": true, "just-now": false, "serves": false, "served": true,
		"computes": false,
		"unknown":  false, "answers": false} {
		require.Equal(t, restarted, f.read(id).Status().Pending(), id)
	}
	require.Equal(t, "The app has not responded at its heartbeat URL for 4 min. Restarting it.", f.lastLine("hangs"))
}

// TestRestartsOfSilentAppsBackOff has an app that never answers: each restart waits twice as long, and the last one is
// told.
func TestRestartsOfSilentAppsBackOff(t *testing.T) {
	f := newFixture(t)
	f.node.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.silent("c1", 4*time.Minute)
	for _, early := range []time.Duration{5 * time.Minute, 11 * time.Minute} {
		require.Contains(t, f.sync(), "1 restarted")
		f.done("c1", state.Running, day)
		f.hush("c1", early)
		require.NotContains(t, f.sync(), "restarted")
		f.observe("c1", state.Running, day) // it answers for a moment
		f.hush("c1", 2*early)
	}
	require.Contains(t, f.sync(), "1 restarted")
	f.done("c1", state.Running, day)
	f.hush("c1", day)
	for range 2 {
		require.NotContains(t, f.sync(), "restarted")
	}
	require.Equal(t, "Kiosc gave up after 3 of 3 retries. Restart the app to try again.", f.lastLine("c1"))
	require.Equal(t, "container_given_up FAILED: stop retrying app App c1 after 3 retries: it does not respond at its "+
		"heartbeat URL", f.told()[3])
	require.Equal(t, state.Running, f.read("c1").Status().State)
}

func TestSilentAppsAreLeftAloneWhereTheSiteSaysSo(t *testing.T) {
	f := newFixture(t)
	f.node.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.keepSilent = true
	f.silent("c1", day)
	f.sync()
	require.False(t, f.read("c1").Status().Pending())
}
