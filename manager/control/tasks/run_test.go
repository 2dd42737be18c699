package tasks_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/operation"
	"kiosc/manager/control/tasks"
)

func (f *fixture) upgrade() {
	f.node.Do(&state.ClusterInitialized{Cluster: state.Cluster{ID: uuid.NewString(), CreatedAt: time.Now().UTC()}})
	f.node.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
}

// requireEvent checks that the timeline has one request by ana, and its outcome.
func (f *fixture) requireEvent(outcome state.EventStatus) {
	f.Helper()
	var events []state.Event
	f.node.View(func(tx *state.Tx) error {
		return tx.EventsFrom(1, func(e *state.Event) bool {
			events = append(events, *e)
			return true
		})
	})
	require.Len(f, events, 2)
	require.Equal(f, [2]string{"task_run", "ana"}, [2]string{events[0].Name, events[0].User}, "once, and by whom")
	require.Equal(f, events[0].ID, events[1].Of)
	require.Equal(f, outcome, events[1].Status)
}

// held is a task that runs until it is released or stopped.
type held struct {
	begun   atomic.Int32
	release chan struct{}
}

func newHeld(t *testing.T, schedule string) (*fixture, *held) {
	h := &held{release: make(chan struct{})}
	f := newFixture(t, tasks.Task{Name: "held", Schedule: schedule, Run: func(ctx context.Context) (msg.Text, error) {
		h.begun.Add(1)
		select {
		case <-h.release:
			return map[bool]msg.Text{true: "requested", false: "scheduled"}[tasks.Asked(ctx)], nil
		case <-ctx.Done():
			return "", ctx.Err()
		}
	}})
	f.upgrade()
	return f, h
}

// awaitRun returns the only active operation once the task has begun for the nth time.
func (f *fixture) awaitRun(h *held, n int32) *operation.Status {
	f.Helper()
	f.await("it runs", func() bool { return h.begun.Load() == n })
	list, err := f.node.Operations.ListAtLeader(f.Context())
	require.NoError(f, err)
	require.Len(f, list, 1)
	require.Equal(f, "task", list[0].Kind)
	return &list[0]
}

func (f *fixture) request(ctx context.Context) <-chan error {
	done := make(chan error, 1)
	go func() {
		_, err := f.runner.RunNow(ctx, ana, "held", requested())
		done <- err
	}()
	return done
}

func TestRequestedRun_SurvivesADisconnectAndARestart(t *testing.T) {
	f, h := newHeld(t, tasks.Off)
	ctx, disconnect := context.WithCancel(t.Context())
	done := f.request(ctx)
	op := f.awaitRun(h, 1)
	require.False(t, op.InMemory)
	disconnect()
	<-done
	require.EqualError(t, <-f.request(t.Context()), "The task held is already running.")
	require.NotNil(t, f.told().RunningSince)

	f.stopOperations()
	f.node.RunOperations()
	require.Equal(t, op.ID, f.awaitRun(h, 2).ID)
	close(h.release)
	finished, err := f.node.Operations.Wait(t.Context(), op.ID, nil)
	require.NoError(t, err)
	require.Equal(t, state.OperationSucceeded, finished.Outcome)
	require.Equal(t, "requested", f.told().Last.Summary.String())
	f.requireEvent(state.EventOK)
}

func TestRequestedRun_IsCanceled(t *testing.T) {
	f, h := newHeld(t, tasks.Off)
	done := f.request(t.Context())
	require.NoError(t, f.node.Operations.Cancel(t.Context(), f.awaitRun(h, 1), "ben"))
	require.ErrorIs(t, <-done, state.ErrOperationCanceled)
	require.Nil(t, f.told().Last)
	f.requireEvent(state.EventCancel)
}

func TestRequestedRun_RecordsItsTimeout(t *testing.T) {
	f := newFixture(t, tasks.Task{Name: "late", Schedule: tasks.Off, Timeout: 20 * time.Millisecond,
		Run: func(ctx context.Context) (msg.Text, error) {
			<-ctx.Done()
			return "", ctx.Err()
		}})
	f.upgrade()
	out, err := f.runner.RunNow(t.Context(), ana, "late", requested())
	require.NoError(t, err)
	require.Equal(t, "The run was canceled because it took longer than 20 ms.", out.Last.Error.String())
	require.Equal(t, out.Last.Error.String(), f.told().Last.Error.String())
	f.requireEvent(state.EventFailed)
}

func TestScheduledRun_StaysCanceled(t *testing.T) {
	f, h := newHeld(t, "1h")
	f.node.Do(&state.TaskRan{Run: state.TaskRun{Name: "held", At: time.Now().UTC().Add(-2 * time.Hour)}})
	index := f.node.Store().AppliedIndex()
	f.lead()
	op := f.awaitRun(h, 1)
	require.Equal(t, fault.Conflict, fault.CodeOf(<-f.request(t.Context())))
	require.NoError(t, f.node.Operations.Cancel(t.Context(), op, "ben"))
	f.await("the next run is an interval away", func() bool { return time.Until(*f.told().Next) > 59*time.Minute })
	require.Nil(t, f.told().RunningSince)
	require.EqualValues(t, 1, h.begun.Load())
	require.Equal(t, index, f.node.Store().AppliedIndex())
}
