package install_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/control/operation"
)

// operations returns all, newest first.
func (f *fixture) operations() []operation.Status {
	f.Helper()
	all, err := f.node.Operations.List(f.Context(), true)
	require.NoError(f, err)
	return all
}

// finished waits for the newest operation.
func (f *fixture) finished() operation.Status {
	f.Helper()
	s, err := f.node.Operations.Wait(f.Context(), f.operations()[0].ID, nil)
	require.NoError(f, err)
	return s
}

func (f *fixture) awaitRuns(n int) {
	f.Helper()
	require.Eventually(f, func() bool { return f.count() == n }, patience, poll)
}

// events returns the outcomes of the installations in the timeline.
func (f *fixture) events() (statuses []state.EventStatus) {
	f.view(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			if e.Name == "container_install" {
				statuses = append(statuses, e.Status)
			}
			return true
		})
	})
	return statuses
}

func atEachLevel(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	for _, level := range []state.FeatureLevel{state.ReleaseA3110a68, state.KnownLevel} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { test(t, newFixtureAt(t, level)) })
	}
}

func TestOperation_OneServesAllStarts(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		finish := f.hold()
		f.create("p1", "a", "one")
		f.create("p1", "b", "one")
		_, a := f.begin(t.Context(), f.pending("a")[0])
		_, b := f.begin(t.Context(), f.pending("b")[0])
		active := f.operations()[0]
		require.Equal(t, "install", active.Kind)
		require.Equal(t, state.OperationSubject{Type: state.SubjectContainer, Project: "p1", ID: "a", Name: "a"},
			active.Subject)
		require.Equal(t, "Installing dependencies", active.Progress.Step.String())
		finish <- transfer.InstallResult{}
		require.NoError(t, <-a)
		require.NoError(t, <-b)
		require.Equal(t, state.OperationSucceeded, f.finished().Outcome)
		require.Equal(t, 1, f.count())

		before := len(f.operations())
		f.create("p1", "c", "one")
		f.start("c", image)
		require.Len(t, f.operations(), before, "a start that finds its dependencies adds none")
	})
}

func TestOperation_AnotherAppRepeatsAFailedOne(t *testing.T) {
	f := newFixture(t)
	finish := f.hold()
	f.create("p1", "a", "one")
	f.create("p1", "b", "one")
	_, a := f.begin(t.Context(), f.pending("a")[0])
	_, b := f.begin(t.Context(), f.pending("b")[0])
	finish <- transfer.InstallResult{OutOfMemory: true}
	require.ErrorContains(t, <-a, "ran out of memory")
	finish <- transfer.InstallResult{}
	require.NoError(t, <-b)
	all := f.operations()
	require.Len(t, all, 2)
	require.Equal(t, "The installation of the dependencies ran out of memory. Raise the app's memory limit.",
		all[1].Failure.Message.String())
	require.ElementsMatch(t, []state.EventStatus{state.EventFailed, state.EventOK}, f.events())
}

func TestOperation_StopsWithoutAWaitingStart(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		f.hold()
		f.create("p1", "a", "one")
		ctx, stop := context.WithCancel(t.Context())
		_, result := f.begin(ctx, f.pending("a")[0])
		f.awaitRuns(1)
		stop()
		require.ErrorIs(t, <-result, context.Canceled)
		require.ErrorContains(t, new(f.finished()).Err(), "no start is waiting")
		require.Empty(t, f.stored())
	})
}

func TestOperation_CancelFailsTheStarts(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		const reason = "The installation of the dependencies was canceled."
		finish := f.hold()
		f.create("p1", "a", "one", func(s *spec.Spec) { s.Replicas = 2 })
		f.create("p1", "late", "one", func(s *spec.Spec) { s.MaxRetries = 1 })
		_, first := f.begin(t.Context(), f.pending("a")[0])
		_, second := f.begin(t.Context(), f.pending("a")[1])
		f.awaitRuns(1)
		require.NoError(t, f.node.Operations.Cancel(t.Context(), &f.operations()[0], "ana"))
		require.ErrorContains(t, <-first, reason)
		require.ErrorContains(t, <-second, reason)
		_, _, err := f.ensure("late")
		require.ErrorContains(t, err, reason)

		generation := f.pending("late")[0].Status.Generation
		f.do(&state.ContainerReported{Container: "late", Node: "n1", Generation: generation, Seq: 1, Done: true,
			State: state.Failed, Time: time.Now()})
		f.do(&state.ActionScheduled{Container: "late", Generation: generation, Seen: state.Failed, Action: state.Start,
			Retry: true, At: time.Now()})
		_, _, err = f.ensure("late")
		require.ErrorContains(t, err, reason, "an automatic retry")
		require.Equal(t, 1, f.count())
		require.Equal(t, []state.EventStatus{state.EventCancel}, f.events())

		f.do(&state.ContainerReported{Container: "late", Node: "n1", Generation: generation + 1, Seq: 2, Done: true,
			State: state.Failed, Time: time.Now()})
		f.do(&state.ActionRequested{Container: "late", Action: state.Start, Time: time.Now()})
		_, again := f.begin(t.Context(), f.pending("late")[0])
		finish <- transfer.InstallResult{}
		require.NoError(t, <-again)
	})
}

func TestOperation_ResumesUnderANewLeader(t *testing.T) {
	f := newFixture(t)
	finish := f.hold()
	f.create("p1", "a", "one")
	term, lose := context.WithCancel(t.Context())
	_, result := f.begin(term, f.pending("a")[0])
	f.awaitRuns(1)
	f.stop()
	lose()
	require.Error(t, <-result)

	f.node.RunOperations()
	require.Eventually(t, func() bool {
		return f.operations()[0].Progress.Step == "Waiting for the app's Docker host"
	}, patience, poll)
	_, result = f.begin(t.Context(), f.pending("a")[0])
	finish <- transfer.InstallResult{}
	require.NoError(t, <-result)
	require.Len(t, f.operations(), 1)
	require.Len(t, f.stored(), 1)
	require.Equal(t, []state.EventStatus{state.EventOK}, f.events())
}

func TestOperation_NamesMemoryAsLikelyCause(t *testing.T) {
	f := newFixture(t)
	finish := f.hold()
	f.create("p1", "a", "one", func(s *spec.Spec) { s.LimitMemory = 64 << 20 })
	_, result := f.begin(t.Context(), f.pending("a")[0])
	finish <- transfer.InstallResult{ExitCode: 137, LikelyOutOfMemory: true, PeakMemory: 60 << 20}
	require.Regexp(t, "probably because it ran out of memory.*limit is 64.*peak was 60", (<-result).Error())
}
