package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func TestAnActionTooSoonAfterAnotherIsPassedOver(t *testing.T) {
	f := newFixture(t)
	f.made("c1", nil)
	act := func(a state.Action, user string, at time.Duration) state.Result {
		return f.apply(&state.ActionRequested{
			Container: "c1",
			Action:    a,
			User:      user,
			Time:      t0.Add(at),
			MinDelay:  2 * time.Second,
		})
	}
	require.NoError(t, act(state.Start, "ana", 0).Err)
	// another manager's clock is behind
	for _, early := range []time.Duration{0, 1900 * time.Millisecond, -time.Second} {
		result := act(state.Stop, "bo", early)
		require.NoError(t, result.Err)
		require.Equal(t, state.CoolingDown{MinDelay: 2 * time.Second}, result.Value)
	}
	c, _ := f.container("c1")
	require.Equal(t, state.Start, c.Status.Action)
	require.EqualValues(t, 1, c.Status.Generation)
	require.Contains(t, f.log("c1"), "[2026-01-02 03:04:05 WARNING bo] (Task) Action not performed: stop. Cool-down "+
		"is active (2s)")
	require.IsType(t, state.Workload{}, act(state.Stop, "bo", 2*time.Second).Value)

	// What Kiosc does by itself holds nobody up.
	f.made("c2", nil)
	f.start("c2", "d2")
	c, _ = f.container("c2")
	f.must(&state.ActionScheduled{
		Container:  "c2",
		Generation: c.Status.Generation,
		Seen:       state.Running,
		Action:     state.Stop,
		Why:        "Unused.",
		At:         t0.Add(time.Hour),
	})
	f.done("c2", state.Exited)
	require.IsType(t, state.Workload{}, f.must(&state.ActionRequested{
		Container: "c2",
		Action:    state.Start,
		User:      "ana",
		Time:      t0.Add(time.Hour),
		MinDelay:  time.Minute,
	}))
}

func TestTheLeaderWantsAnActionOnlyOfWhatItHasSeen(t *testing.T) {
	f := newFixture(t)
	f.made("c1", func(c *state.FlatContainer) { c.MaxRetries = 2 })
	f.start("c1", "d1")
	retry := func(generation uint64, seen state.State, a state.Action) bool {
		return f.must(&state.ActionScheduled{
			Container:  "c1",
			Generation: generation,
			Seen:       seen,
			Action:     a,
			Retry:      true,
			Why:        "Again.",
			At:         t0,
		}).(bool)
	}
	require.False(t, retry(1, state.Running, state.Start), "not allowed in this state")
	require.False(t, retry(1, state.Exited, state.Start), "it isn't as it was seen")
	f.must(&state.ContainerReported{
		Container: "c1",
		Node:      "n1",
		DockerID:  "d1",
		State:     state.Exited,
		StartedAt: t0,
		Time:      t0.Add(time.Minute),
	})
	require.False(t, retry(0, state.Exited, state.Start), "somebody has acted")
	require.True(t, retry(1, state.Exited, state.Start))
	require.False(t, retry(2, state.Exited, state.Start), "it is under way")
	f.done("c1", state.Failed)
	require.True(t, retry(2, state.Failed, state.Start))
	f.done("c1", state.Failed)
	require.False(t, retry(3, state.Failed, state.Start), "twice was the most")
	c, _ := f.container("c1")
	require.Equal(t, 2, c.Status.Retries)
	require.Contains(t, f.log("c1"), "[2026-01-02 03:04:05 WARNING anonymous] (Task) Again.")

	f.must(&state.RetriesForgiven{Container: "c1", Generation: 1})
	c, _ = f.container("c1")
	require.Equal(t, 2, c.Status.Retries, "of a generation that is past")
	f.must(&state.RetriesForgiven{Container: "c1", Generation: 3})
	c, _ = f.container("c1")
	require.Zero(t, c.Status.Retries)

	require.True(t, retry(3, state.Failed, state.Start))
	f.done("c1", state.Failed)
	require.NoError(t, f.act("c1", state.Restart).Err)
	c, _ = f.container("c1")
	require.Zero(t, c.Status.Retries, "a user's action begins anew")
	f.done("c1", state.Failed)
	require.True(t, retry(c.Status.Generation, state.Failed, state.Start))
	c, _ = f.container("c1")
	require.Equal(t, state.Restart, c.Status.Action, "people see what they have asked for")

	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: count(0)}})
	f.done("c1", state.Failed)
	f.refused(fault.Conflict, &state.ActionScheduled{
		Container:  "c1",
		Generation: c.Status.Generation,
		Seen:       state.Failed,
		Action:     state.Start,
		Retry:      true,
		At:         t0,
	})
}

func TestAStateThatDiffersFromTheLastAction(t *testing.T) {
	for _, c := range []struct {
		action state.Action
		state  state.State
		want   bool
	}{
		{"", state.Initial, false}, {state.Start, state.Running, false}, {state.Start, state.Restarting, false},
		{state.Start, state.Exited, true}, {state.Restart, state.Failed, true}, {state.Unpause, state.Paused, true},
		{state.Stop, state.Exited, false}, {state.Stop, state.Initial, false}, {state.Stop, state.Failed, false},
		{state.Stop, state.Running, true}, {state.Stop, state.Paused, true},
		{state.Pause, state.Paused, false}, {state.Pause, state.Running, true}, {state.Delete, state.Failed, true},
	} {
		one := state.Status{Action: c.action, State: c.state}
		require.False(t, one.Differs(), "the action was done elsewhere, before the container moved in")
		one.Generation, one.DoneGeneration = 1, 1
		require.Equal(t, c.want, one.Differs(), "%s after %s", c.state, c.action)
		one.Generation = 2
		require.False(t, one.Differs(), "it is under way")
	}
}

func TestSinceWhenAContainerRuns(t *testing.T) {
	f := newFixture(t)
	f.made("c1", nil)
	f.start("c1", "d1")
	observe := func(s state.State, began time.Duration, silent bool) state.Container {
		f.must(&state.ContainerReported{
			Container: "c1",
			Node:      "n1",
			DockerID:  "d1",
			State:     s,
			Began:     t0.Add(began),
			Silent:    silent,
			IP:        began.String(),
			StartedAt: t0,
			Time:      t0.Add(time.Hour),
		})
		c, _ := f.container("c1")
		return c
	}
	require.Equal(t, t0.Add(time.Minute), observe(state.Running, time.Minute, true).Status.RunningSince)
	c, _ := f.container("c1")
	require.Equal(t, "running (not answering)", c.Status.Shown().String())
	require.Equal(t, state.Running, c.Status.State)
	c = observe(state.Paused, 2*time.Minute, true)
	require.Equal(t, "paused", c.Status.Shown().String())
	require.Equal(t, t0.Add(time.Minute), c.Status.RunningSince)
	c = observe(state.Running, 3*time.Minute, false)
	require.Equal(t, t0.Add(time.Minute), c.Status.RunningSince, "a pause interrupts nothing")
	require.Equal(t, "running", c.Status.Shown().String())
	require.Zero(t, observe(state.Exited, 0, false).Status.RunningSince)
	require.Equal(t, t0.Add(5*time.Minute), observe(state.Running, 5*time.Minute, false).Status.RunningSince)
}

func TestRetriesAreGivenUpOnce(t *testing.T) {
	f := newFixture(t)
	f.made("c1", func(c *state.FlatContainer) { c.MaxRetries = 1 })
	f.start("c1", "d1")
	give := func(generation uint64) bool {
		return f.must(&state.RetriesGivenUp{Container: "c1", Generation: generation, At: t0}).(bool)
	}
	f.must(&state.ContainerReported{
		Container: "c1",
		Node:      "n1",
		DockerID:  "d1",
		State:     state.Exited,
		StartedAt: t0,
		Time:      t0.Add(time.Minute),
	})
	require.False(t, give(1), "there is a retry left")
	require.Equal(t, true, f.must(&state.ActionScheduled{
		Container:  "c1",
		Generation: 1,
		Seen:       state.Exited,
		Action:     state.Start,
		Retry:      true,
		At:         t0,
	}))
	require.False(t, give(2), "it is under way")
	f.done("c1", state.Failed)
	require.False(t, give(1), "somebody has acted")
	require.True(t, give(2))
	require.False(t, give(2))
	require.Contains(t, f.log("c1"), "[2026-01-02 03:04:05 ERROR anonymous] (Task) Given up after 1 of 1 retries. "+
		"Start the container to have it tried again.")
}

func TestAnOrphanIsNotedOnce(t *testing.T) {
	f := newFixture(t)
	f.node("n2", "host2")
	note := func(docker string, gone bool) bool {
		return f.must(&state.OrphanNoted{
			Orphan: state.Orphan{Node: "n2", DockerID: docker, Container: "c1"},
			Gone:   gone,
		}).(bool)
	}
	require.False(t, note("d1", true), "it was never seen")
	require.True(t, note("d1", false))
	require.False(t, note("d1", false))
	require.True(t, note("d1", true))
	require.False(t, note("d1", true))
	require.True(t, note("d2", false))
	f.must(&state.NodeRemoved{Node: "n2", At: t0})
	require.False(t, note("d2", true), "it went with the node")
	require.False(t, note("d3", false), "the node is removed")
}

// TestWhatHasFailedCanBeStopped ends a crash loop: nobody wants the container any more.
func TestWhatHasFailedCanBeStopped(t *testing.T) {
	f := newFixture(t)
	f.placed("c1", nil)
	f.must(&state.ContainerReported{
		Container: "c1",
		Node:      "n1",
		State:     state.Exited,
		DockerID:  "d1",
		StartedAt: t0,
		Time:      t0.Add(time.Second),
	})
	stop := &state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0.Add(time.Minute)}
	f.refused(fault.Conflict, stop) // a manager of the version before would refuse it, too

	f.must(&state.FeatureLevelReached{Level: 3})
	c, _ := f.container("c1")
	require.Equal(t, state.Failed, c.Status.State)
	require.True(t, c.Status.Differs())
	f.must(stop)
	c, _ = f.container("c1")
	require.True(t, c.Status.Pending())
	f.must(&state.ContainerReported{
		Container:  "c1",
		Node:       "n1",
		Generation: c.Status.Generation,
		Seq:        1,
		Done:       true,
		State:      state.Created,
		DockerID:   "d1",
		Time:       t0,
	})
	c, _ = f.container("c1")
	require.Equal(t, state.Exited, c.Status.State, "a Docker container that never ran is stopped as well")
	require.False(t, c.Status.Differs())
	require.Equal(t, false, f.must(&state.ActionScheduled{
		Container:  "c1",
		Generation: c.Status.Generation - 1,
		Seen:       state.Failed,
		Action:     state.Start,
		Retry:      true,
	}),
		"a retry that was decided on before")
}
