package state_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// TestWhyAContainerFailed tells the reason in the container and in its log, until somebody acts.
func TestWhyAContainerFailed(t *testing.T) {
	const mib = 1 << 20
	ended := state.ContainerReported{
		Container: "c1",
		Node:      "n1",
		DockerID:  "d1",
		State:     state.Exited,
		ExitCode:  137,
		StartedAt: t0,
		Time:      t0.Add(time.Hour),
	}
	of := func(limit int64, peak uint64) *state.ContainerReported {
		r := ended
		r.OutOfMemory = &state.OutOfMemory{Limit: limit, Peak: peak}
		return &r
	}
	early := *of(64*mib, 0)
	early.Time = t0.Add(time.Second)
	for name, c := range map[string]struct {
		report *state.ContainerReported
		// released is stored below feature level 6.
		want, released string
	}{
		"by itself": {&ended, "The app terminated with exit code 137.",
			"The process in the container ended with exit code 137."},
		"at once": {&early,
			"The app ran out of memory and was killed. Its limit is 64 MiB. Raise the app's memory limit, or reduce " +
				"its memory usage.",
			"The app ran out of memory and was ended: its limit is 64 MiB. Raise the memory limit of the container, " +
				"or have the app use less."},
		"at its limit": {of(64*mib, 61*mib+mib/2),
			"The app ran out of memory and was killed. Its limit is 64 MiB, and its last measured peak was 61.5 MiB. " +
				"Raise the app's memory limit, or reduce its memory usage.",
			"The app ran out of memory and was ended: its limit is 64 MiB; it was last seen to use up to 61.5 MiB. " +
				"Raise the memory limit of the container, or have the app use less."},
		"on a full host": {of(0, 0),
			"The app ran out of memory and was killed. It has no limit, but its Docker host had no free memory. Set " +
				"a memory reservation for the app, or reduce its memory usage.",
			"The app ran out of memory and was ended: it has no limit, and its Docker host had no memory left. " +
				"Reserve memory for the container, or have the app use less."},
	} {
		atLevel6 := strings.NewReplacer("the app's memory limit", "the container's memory limit", "for the app",
			"for the container", "reduce its", "reduce the app's").Replace(c.want)
		for level, want := range map[state.FeatureLevel]string{3: c.released, 6: atLevel6, 7: c.want} {
			t.Run(fmt.Sprint(name, " at level ", level), func(t *testing.T) {
				f := newFixture(t)
				f.must(&state.FeatureLevelReached{Level: level})
				f.made("c1", nil)
				f.start("c1", "d1")
				f.must(c.report)
				one, _ := f.container("c1")
				require.Equal(t, want, one.Status.Reason)
				lines := f.log("c1")
				require.Contains(t, lines[len(lines)-1], want)
				require.NoError(t, f.act("c1", state.Start).Err)
				one, _ = f.container("c1")
				require.Empty(t, one.Status.Reason)
			})
		}
	}
}

func TestWhyAnActionFailed(t *testing.T) {
	f := newFixture(t)
	f.placed("c1", nil)
	fail := func() string {
		require.NoError(t, f.act("c1", state.Restart).Err)
		c, _ := f.container("c1")
		f.must(&state.ContainerReported{
			Container:  "c1",
			Node:       "n1",
			Generation: c.Status.Generation,
			Seq:        1,
			Done:       true,
			State:      state.Failed,
			Time:       t0,
			Lines: []state.LogEntry{
				{Level: state.Severe, Process: state.ProcessTask, Text: "Action failed: restart"},
				{Level: state.Severe, Process: state.ProcessDocker, Text: "There is no image x."},
				{Level: state.Severe, Process: state.ProcessTask, Text: "More."},
			},
		})
		c, _ = f.container("c1")
		return c.Status.Reason
	}
	require.Empty(t, fail(), "managers of the version before know no reasons")
	f.must(&state.FeatureLevelReached{Level: 3})
	require.Equal(t, "There is no image x.", fail())
}

func TestOutOfMemory_CountsAsFailedFromLevel7(t *testing.T) {
	for name, c := range map[string]struct {
		level         state.FeatureLevel
		memory        state.OutOfMemory
		want          state.State
		cause, reason string
	}{
		"level 6": {6, state.OutOfMemory{Limit: 32 << 20}, state.Exited, "Out of memory", "Its limit is 32 MiB."},
		"certain": {7, state.OutOfMemory{Limit: 32 << 20}, state.Failed, "Out of memory", "Its limit is 32 MiB."},
		"likely": {7, state.OutOfMemory{Limit: 32 << 20, Peak: 30 << 20, Likely: true}, state.Failed,
			"Probably out of memory", "The app was killed (exit code 137), probably because it ran out of memory. " +
				"Its limit is 32 MiB, and its last measured peak was 30 MiB. Raise"},
		"likely without a limit": {7, state.OutOfMemory{Likely: true}, state.Failed, "Probably out of memory",
			"out of memory. It has no limit, so its Docker host may"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.must(&state.FeatureLevelReached{Level: c.level})
			f.made("c1", nil)
			f.start("c1", "d1")
			f.must(&state.ContainerReported{Container: "c1", Node: "n1", DockerID: "d1", State: state.Exited,
				ExitCode: 137, OutOfMemory: &c.memory, StartedAt: t0, Time: t0.Add(time.Hour)})
			one, _ := f.container("c1")
			require.Equal(t, c.want, one.Status.State)
			require.Contains(t, one.Status.Reason, c.reason)
			require.Equal(t, c.cause,
				state.Diagnose(msg.Stored(one.Status.Reason, one.Status.ReasonMsg), "").Cause.String())
		})
	}
}
