package tasks_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
	"kiosc/manager/control/tasks"
	"kiosc/manager/managertest"
	"kiosc/manager/service/site"
	"kiosc/manager/service/timeline"
)

const soon = 20 * time.Second

var ana = auth.Actor{User: state.User{Name: "ana"}}

func requested() state.Event {
	return timeline.NewEvent(ana, timeline.AppAdmin, "", "task_run", "run a task")
}

// fixture is a Runner on a cluster of one. It is below feature level 7 until upgrade is called.
type fixture struct {
	*testing.T
	node   *managertest.Node
	runner *tasks.Runner
	stop   context.CancelFunc
	ended  chan struct{}

	stopOperations func()
}

func newFixture(t *testing.T, all ...tasks.Task) *fixture {
	t.Parallel()
	f := &fixture{T: t, node: managertest.NewNode(t)}
	f.runner = tasks.New(tasks.Config{Node: f.node.Node, Operations: f.node.Operations, Self: "m1",
		Logger: slog.New(slog.DiscardHandler), Schedules: map[string]string{"changed": "1s"}})
	for _, task := range all {
		require.NoError(t, f.runner.Register(task))
	}
	f.stopOperations = f.node.RunOperations()
	return f
}

// otherExecutor returns the executor of another manager.
func (f *fixture) otherExecutor() *operation.Executor {
	return operation.New(operation.Config{Node: f.node.Node, Logger: slog.New(slog.DiscardHandler)})
}

// lead begins a leadership.
func (f *fixture) lead() {
	ctx, cancel := context.WithCancel(context.Background())
	f.stop, f.ended = cancel, make(chan struct{})
	go func() {
		defer close(f.ended)
		f.runner.Lead(ctx)
	}()
	f.Cleanup(f.end)
}

// end ends it and waits.
func (f *fixture) end() {
	f.stop()
	<-f.ended
}

func (f *fixture) last(name string) (run state.TaskRun, ok bool) {
	f.node.View(func(tx *state.Tx) (err error) {
		run, ok, err = tx.TaskRun(name)
		return err
	})
	return run, ok
}

// told is what people are told of the first task.
func (f *fixture) told() site.TaskStatus {
	f.Helper()
	list, err := f.runner.Tasks(context.Background())
	require.NoError(f, err)
	return list[0]
}

func (f *fixture) await(what string, ok func() bool) {
	f.Helper()
	require.Eventually(f, ok, soon, 10*time.Millisecond, what)
}

func TestATaskRunsBySchedule(t *testing.T) {
	var runs atomic.Int32
	f := newFixture(t, tasks.Task{Name: "changed", Schedule: tasks.Off, Run: func(context.Context) (msg.Text, error) {
		runs.Add(1)
		return "done", nil
	}})
	f.lead()
	f.await("the operator's schedule counts", func() bool { return runs.Load() >= 2 })
	run, ok := f.last("changed")
	require.True(t, ok)
	require.Equal(t, "done", run.Summary)
	require.Equal(t, "m1", run.Manager)
	list, err := f.runner.Tasks(context.Background())
	require.NoError(t, err)
	require.Equal(t, "done", list[0].Last.Summary.String())
	require.NotNil(t, list[0].Next)
}

// TestARunThatEndsLikeTheLast_WritesNothing has a task run every second.
func TestARunThatEndsLikeTheLast_WritesNothing(t *testing.T) {
	var runs, sick atomic.Int32
	f := newFixture(t, tasks.Task{Name: "changed", Schedule: "1s", Run: func(context.Context) (msg.Text, error) {
		runs.Add(1)
		return msg.New("%d are sick", sick.Load()), nil
	}})
	f.lead()
	f.await("the first run is noted", func() bool { _, ok := f.last("changed"); return ok })
	require.NoError(t, f.node.Sync(t.Context())) // a change is visible shortly before AppliedIndex includes it
	index, first := f.node.Store().AppliedIndex(), f.told()
	f.await("it goes on", func() bool { return runs.Load() >= 4 })
	require.Equal(t, index, f.node.Store().AppliedIndex())
	require.True(t, f.told().Last.At.After(first.Last.At), "the last run is told all the same")
	require.Equal(t, "0 are sick", f.told().Last.Summary.String())
	follower := tasks.New(tasks.Config{Node: f.node.Node, Operations: f.otherExecutor(), Self: "m2",
		Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, follower.Register(tasks.Task{Name: "changed", Schedule: "1s"}))
	require.Empty(t, follower.Repeated(), "it has no runs to tell of")
	follower.Told("m1", &wire.PeerStatus{Leader: "m1", TaskRuns: f.runner.Repeated()})
	list, err := follower.Tasks(context.Background())
	require.NoError(t, err)
	require.True(t, list[0].Last.At.After(first.Last.At), "also by other managers")

	sick.Store(1)
	f.await("news is noted", func() bool { run, _ := f.last("changed"); return run.Summary == "1 are sick" })
}

func TestRunsOfATaskDontPileUp(t *testing.T) {
	var now, most, begun atomic.Int32
	release := make(chan struct{})
	f := newFixture(t, tasks.Task{Name: "slow", Schedule: "1s", Run: func(ctx context.Context) (msg.Text, error) {
		most.Store(max(most.Load(), now.Add(1)))
		defer now.Add(-1)
		begun.Add(1)
		select {
		case <-release:
		case <-ctx.Done():
		}
		return "", nil
	}})
	f.lead()
	f.await("it runs", func() bool { return begun.Load() == 1 })
	_, err := f.runner.RunNow(context.Background(), ana, "slow", state.Event{User: "ana"})
	require.Equal(t, fault.Conflict, fault.CodeOf(err))
	require.Never(t, func() bool { return begun.Load() > 1 }, 2500*time.Millisecond, 50*time.Millisecond)
	list, err := f.runner.Tasks(context.Background())
	require.NoError(t, err)
	require.NotNil(t, list[0].RunningSince)
	release <- struct{}{}
	f.await("only one of the missed ones is made up for", func() bool { return begun.Load() == 2 })
	require.EqualValues(t, 1, most.Load())
}

func TestTasksEndWithTheLeadership(t *testing.T) {
	var inside atomic.Bool
	f := newFixture(t, tasks.Task{Name: "long", Schedule: tasks.Off, Run: func(ctx context.Context) (msg.Text, error) {
		inside.Store(true)
		<-ctx.Done()
		inside.Store(false)
		return "", ctx.Err()
	}})
	_, err := f.runner.RunNow(briefly(t), ana, "long", state.Event{User: ""})
	require.Equal(t, fault.Unavailable, fault.CodeOf(err), "it doesn't lead yet")
	f.lead()
	answered := make(chan error, 1)
	f.await("it leads", func() bool {
		ctx, cancel := context.WithTimeout(context.Background(), 50*time.Millisecond)
		defer cancel()
		out, err := f.runner.RunNow(ctx, ana, "long", state.Event{User: ""})
		return err == nil && out.Last == nil && out.RunningSince != nil
	})
	go func() {
		_, err := f.runner.RunNow(context.Background(), ana, "long", state.Event{User: ""})
		answered <- err
	}()
	require.Equal(t, fault.Conflict, fault.CodeOf(<-answered))
	f.await("it runs", inside.Load)
	f.end()
	require.False(t, inside.Load(), "Lead has returned after it")
	_, ok := f.last("long")
	require.False(t, ok, "the next leader does it again")
}

func TestTheNextLeaderMakesUpForAMissedRun(t *testing.T) {
	var missed, fresh atomic.Int32
	count := func(n *atomic.Int32) func(context.Context) (msg.Text, error) {
		return func(context.Context) (msg.Text, error) { n.Add(1); return "", nil }
	}
	f := newFixture(t, tasks.Task{Name: "missed", Schedule: "11 1 * * *", Run: count(&missed)},
		tasks.Task{Name: "fresh", Schedule: "11 1 * * *", Run: count(&fresh)})
	for name, age := range map[string]time.Duration{"missed": 25 * time.Hour, "fresh": 0} {
		_, err := f.node.Propose(context.Background(), &state.TaskRan{
			Run: state.TaskRun{Name: name, At: time.Now().UTC().Add(-age)},
		})
		require.NoError(t, err)
	}
	f.lead()
	f.await("it is made up for", func() bool { return missed.Load() == 1 })
	require.Never(t, func() bool { return missed.Load()+fresh.Load() != 1 }, time.Second, 50*time.Millisecond)
}

func TestAFailedRunIsTold(t *testing.T) {
	f := newFixture(t,
		tasks.Task{Name: "refused", Schedule: tasks.Off, Run: func(context.Context) (msg.Text, error) {
			return "", fault.New(fault.Unavailable, "The other site does not answer.")
		}},
		tasks.Task{Name: "broken", Schedule: tasks.Off, Run: func(context.Context) (msg.Text, error) {
			return "", errors.New("dial tcp: the secret cause")
		}},
		tasks.Task{
			Name:     "faulty",
			Schedule: tasks.Off,
			Run:      func(context.Context) (msg.Text, error) { panic("a fault") },
		},
		tasks.Task{
			Name:     "late",
			Schedule: tasks.Off,
			Timeout:  20 * time.Millisecond,
			Run: func(ctx context.Context) (msg.Text, error) {
				<-ctx.Done()
				return "", ctx.Err()
			},
		})
	f.lead()
	f.await("it leads", func() bool {
		_, err := f.runner.RunNow(context.Background(), ana, "refused", state.Event{User: "ana"})
		return err == nil
	})
	for name, text := range map[string]string{
		"refused": "The other site does not answer.",
		"broken":  "The task failed. See the leader's log for details.",
		"faulty":  "The task failed. See the leader's log for details.",
		"late":    "The run was canceled because it took longer than 20 ms.",
	} {
		out, err := f.runner.RunNow(context.Background(), ana, name, state.Event{User: "ana"})
		require.NoError(t, err)
		require.Equal(t, text, out.Last.Error.String())
		run, ok := f.last(name)
		require.True(t, ok)
		require.Equal(t, text, run.Error)
		require.Equal(t, "ana", run.User)
	}
	_, err := f.runner.RunNow(context.Background(), ana, "unheard-of", state.Event{User: "ana"})
	require.Equal(t, fault.NotFound, fault.CodeOf(err))
	metrics := prometheus.NewRegistry()
	metrics.MustRegister(f.runner.Collectors()...)
	families, err := metrics.Gather()
	require.NoError(t, err)
	failed := 0.0
	for _, family := range families {
		if family.GetName() == "kiosc_task_last_failed" {
			for _, one := range family.Metric {
				failed += one.Gauge.GetValue()
			}
		}
	}
	require.EqualValues(t, 4, failed)
}

// peers calls a Runner as another manager does.
type peers struct{ leader *tasks.Runner }

func (w peers) Call(ctx context.Context, _, method string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	if !tasks.Serves(method) {
		return errors.New("nobody serves " + method)
	}
	if body, err = w.leader.Call(ctx, method, body); err != nil {
		return err
	}
	return json.Unmarshal(body, out)
}

// briefly limits how long a request waits for a leader.
func briefly(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	t.Cleanup(cancel)
	return ctx
}

func TestRunNow_ThroughAnotherManager(t *testing.T) {
	release := make(chan struct{})
	task := tasks.Task{Name: "check", Schedule: tasks.Off, Run: func(ctx context.Context) (msg.Text, error) {
		select {
		case <-release:
		case <-ctx.Done():
		}
		return msg.New("%d checked", 3), nil
	}}
	f := newFixture(t, task)
	follower := tasks.New(tasks.Config{
		Node:       f.node.Node,
		Operations: f.otherExecutor(),
		Peers:      peers{f.runner},
		Self:       "m2",
		Logger:     slog.New(slog.DiscardHandler),
	})
	require.NoError(t, follower.Register(task))
	run := func(ctx context.Context) (site.TaskStatus, error) {
		return follower.RunNow(ctx, ana, "check", requested())
	}
	_, err := run(briefly(t))
	require.Equal(t, fault.Unavailable, fault.CodeOf(err), "the other one does not lead yet")
	type result struct {
		site.TaskStatus
		err error
	}
	ended := make(chan result, 1)
	go func() {
		out, err := run(t.Context())
		ended <- result{out, err}
	}()
	require.Never(t, func() bool { return len(ended) > 0 }, 100*time.Millisecond, 10*time.Millisecond,
		"the request waits for the leader")
	f.lead()
	f.await("the other manager knows that it runs", func() bool {
		list, err := follower.Tasks(t.Context())
		return err == nil && list[0].RunningSince != nil
	})
	close(release)
	got := <-ended
	require.NoError(t, got.err)
	require.Equal(t, msg.New("%d checked", 3), got.Last.Summary)
	require.Equal(t, "ana", got.Last.User)
	f.requireEvent(state.EventOK)
	_, err = f.runner.Call(t.Context(), "task-run", []byte("{"))
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
}

func TestSchedulesThatCantBe(t *testing.T) {
	for _, text := range []string{"", "often", "1ms", "-5s", "1 2 3", "99 * * * *", "@never"} {
		_, err := tasks.ParseSchedule(text)
		require.Error(t, err, text)
	}
	for _, text := range []string{"0 0 31 2 *", "0 0 30 2 *", "0 0 30,31 2 *", "0 0 31 4 *", "0 0 31 9,11 *",
		"CRON_TZ=Asia/Tokyo 0 0 31 6 *"} {
		_, err := tasks.ParseSchedule(text)
		require.ErrorContains(t, err, "never matches", text)
	}
	for _, text := range []string{"30s", "1h30m", "11 1 * * *", "*/5 * * * 1,2", "@hourly", tasks.Off,
		"0 0 29 2 *", "0 0 31 * *", "0 0 31 9-12 *", "0 0 29-31 2 *", "0 0 31 2 1"} { // the last on Mondays of February
		_, err := tasks.ParseSchedule(text)
		require.NoError(t, err, text)
	}
}
