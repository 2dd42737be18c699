package operation_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
	"kiosc/manager/managertest"
)

type (
	kind    = operation.Kind[string, string]
	run     = operation.Run[string, string]
	request = operation.Request[string]
)

type fixture struct {
	*managertest.Node
	stop func()
}

func newFixture(t *testing.T, level state.FeatureLevel) *fixture {
	n := managertest.NewNode(t)
	n.Do(&state.FeatureLevelReached{Level: level})
	return &fixture{Node: n, stop: n.RunOperations()}
}

// atEachLevel runs a test with records, and with the operations in memory of a cluster that is being upgraded.
func atEachLevel(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	for name, level := range map[string]state.FeatureLevel{"recorded": state.Level7, "in memory": state.Level7 - 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, newFixture(t, level))
		})
	}
}

func (f *fixture) await(id string, condition func(operation.Status) bool) (s operation.Status) {
	f.T.Helper()
	require.Eventually(f.T, func() bool {
		var err error
		s, err = f.Operations.Get(f.T.Context(), id)
		return err == nil && condition(s)
	}, managertest.Patience, time.Millisecond)
	return s
}

func (f *fixture) statuses() (list []state.EventStatus) {
	f.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			list = append(list, e.Status)
			return true
		})
	})
	return list
}

func (f *fixture) hasEffect() (has bool) {
	f.View(func(tx *state.Tx) (err error) {
		_, has, err = tx.TaskRun("effect")
		return err
	})
	return has
}

func working(s operation.Status) bool { return s.Progress.Step == "Working" }

func event() *state.Event { return &state.Event{ID: uuid.NewString(), Name: "test"} }

// gated reports progress, waits for the gate and then commits an effect.
func gated(gate <-chan struct{}) kind {
	return kind{Name: "gated", Run: func(ctx context.Context, r *run) (string, error) {
		r.Partial(func() string { return "so far" })
		r.Report(operation.Progress{Step: "Working", Bytes: 7})
		select {
		case <-gate:
		case <-ctx.Done():
			return "", ctx.Err()
		}
		_, err := r.Finish(operation.Outcome[string]{
			Result: strings.ToUpper(r.Input),
			Effect: &state.TaskRan{Run: state.TaskRun{Name: "effect"}},
		})
		return "", err
	}}
}

func TestOperation_OutlivesItsRequestAndRunsOnce(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		gate := make(chan struct{})
		h := operation.Register(f.Operations, gated(gate))
		ctx, disconnect := context.WithCancel(t.Context())
		op, joined, err := h.Start(ctx, request{Input: "a", Key: "k", Event: event()})
		require.NoError(t, err)
		require.False(t, joined)
		disconnect()
		_, err = h.Wait(ctx, op.ID, nil)
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, fault.Unavailable, fault.CodeOf(err))
		require.Equal(t, f.Operations.Recorded(), strings.Contains(err.Error(), "kiosc operation wait "+op.ID))

		s := f.await(op.ID, working)
		partial, err := h.Result(&s.Operation)
		require.NoError(t, err)
		require.Equal(t, "so far", partial)
		index := f.Applied()
		list, err := f.Operations.List(t.Context(), false)
		require.NoError(t, err)
		require.Len(t, list, 1)
		require.EqualValues(t, 7, list[0].Progress.Bytes)
		atLeader, err := f.Operations.ListAtLeader(t.Context())
		require.NoError(t, err)
		require.Equal(t, list, atLeader)
		require.Equal(t, index, f.Applied(), "progress stays out of Raft")

		same, joined, err := h.Start(t.Context(), request{Input: "a", Key: "k", Event: event()})
		require.NoError(t, err)
		require.True(t, joined)
		require.Equal(t, op.ID, same.ID)
		holder, _, err := h.Start(t.Context(), request{Input: "b", Key: "k"})
		require.ErrorIs(t, err, operation.ErrBusy)
		require.Equal(t, op.ID, holder.ID)

		close(gate)
		out, err := h.Wait(t.Context(), op.ID, nil)
		require.NoError(t, err)
		require.Equal(t, "A", out)
		require.True(t, f.hasEffect())
		require.Equal(t, []state.EventStatus{state.EventOK}, f.statuses())
		require.ErrorIs(t, f.Operations.Cancel(t.Context(), &s, "ada"), state.ErrOperationFinished)
		for all, want := range map[bool]int{false: 0, true: 1} {
			list, err = f.Operations.List(t.Context(), all)
			require.NoError(t, err)
			require.Len(t, list, want)
		}
	})
}

func TestCancel_PreventsTheEffectOfWorkThatIgnoresIt(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		gate := make(chan struct{})
		k := gated(gate)
		heedful := k.Run
		k.Run = func(ctx context.Context, r *run) (string, error) { return heedful(context.WithoutCancel(ctx), r) }
		h := operation.Register(f.Operations, k)
		op, _, err := h.Start(t.Context(), request{Event: event(), Announce: true})
		require.NoError(t, err)
		s := f.await(op.ID, working)
		require.NoError(t, f.Operations.Cancel(t.Context(), &s, "ada"))
		close(gate)
		_, err = h.Wait(t.Context(), op.ID, nil)
		require.ErrorIs(t, err, state.ErrOperationCanceled)
		require.False(t, f.hasEffect())
		require.Equal(t, []state.EventStatus{state.EventSubmit, state.EventCancel}, f.statuses())
		require.NoError(t, f.Operations.Cancel(t.Context(), &s, "ada"), "canceling can be repeated")
	})
}

func TestStart_DoesNotJoinACanceledOperation(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		h := operation.Register(f.Operations, gated(nil))
		op, _, err := h.Start(t.Context(), request{})
		require.NoError(t, err)
		s := f.await(op.ID, working)
		require.NoError(t, f.Operations.Cancel(t.Context(), &s, "ada"))
		next, joined, err := h.Start(t.Context(), request{})
		require.NoError(t, err)
		require.False(t, joined)
		f.await(next.ID, working)
	})
}

func TestStart_AppliesTheLimits(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		slots, k := limiter.New(1), gated(nil)
		work := k.Run
		k.MaxActive, k.MaxPerUser, k.TooMany = 3, 2, "Too many."
		k.Run = func(ctx context.Context, r *run) (string, error) {
			release, err := r.Acquire(ctx, slots)
			if err != nil {
				return "", err
			}
			defer release()
			return work(ctx, r)
		}
		h := operation.Register(f.Operations, k)
		start := func(user, input string) (string, error) {
			op, _, err := h.Start(t.Context(), request{Input: input, Actor: auth.Actor{User: state.User{ID: user}}})
			return op.ID, err
		}
		first, err := start("ada", "1")
		require.NoError(t, err)
		running := f.await(first, working)
		second, err := start("ada", "2")
		require.NoError(t, err)
		f.await(second, func(s operation.Status) bool { return strings.Contains(s.Progress.Step.String(), "other") })
		_, err = start("ada", "3")
		require.Equal(t, fault.New(fault.TooMany, "Too many."), err)
		_, err = start("bob", "3")
		require.NoError(t, err)
		_, err = start("eve", "4")
		require.Equal(t, fault.TooMany, fault.CodeOf(err))
		require.NoError(t, f.Operations.Cancel(t.Context(), &running, "ada"))
		f.await(second, working)
	})
}

func TestFailure_ShowsOnlyWhatIsMeantForUsers(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		refused, transient := fault.Field("name", "Enter a name."), errors.New("transient")
		var attempts atomic.Int32
		h := operation.Register(f.Operations, kind{
			Name:    "failing",
			TooSlow: "Too slow.",
			Retry:   func(err error) bool { return errors.Is(err, transient) },
			Run: func(ctx context.Context, r *run) (string, error) {
				switch r.Input {
				case "refused":
					return "", refused
				case "panic":
					panic("secret")
				case "large":
					return strings.Repeat("x", state.MaxOperationData), nil
				case "slow":
					<-ctx.Done()
					return "", ctx.Err()
				case "transient":
					if attempts.Add(1) == 1 {
						return "", transient
					}
					return "", nil
				}
				return "", errors.New("secret")
			},
		})
		do := func(input string, timeout time.Duration) error {
			_, err := h.Do(t.Context(), request{Input: input, Timeout: timeout, Event: event()}, nil)
			return err
		}
		require.Equal(t, refused, do("refused", 0))
		require.EqualError(t, do("slow", time.Millisecond), "Too slow.")
		for _, input := range []string{"internal", "panic", "large"} {
			require.EqualError(t, do(input, 0), "The operation failed. See the manager's log for details.", input)
		}
		require.NoError(t, do("transient", 0))
		require.EqualValues(t, 2, attempts.Load())
		failed := state.EventFailed
		require.Equal(t, []state.EventStatus{failed, failed, failed, failed, failed, state.EventOK}, f.statuses())
	})
}

func TestLead_ResumesWhatTheLastLeaderLeft(t *testing.T) {
	t.Parallel()
	f, gate := newFixture(t, state.Level7), make(chan struct{})
	h := operation.Register(f.Operations, gated(gate))
	var ids []string
	for _, r := range []request{{Input: "a"}, {Input: "pinned", Manager: f.ID()}, {Input: "canceled"}} {
		op, _, err := h.Start(t.Context(), r)
		require.NoError(t, err)
		f.await(op.ID, working)
		ids = append(ids, op.ID)
	}
	f.stop()
	s := f.await(ids[2], func(s operation.Status) bool { return s.Active() && s.Progress.Queued })
	require.NoError(t, f.Operations.Cancel(t.Context(), &s, "ada"))
	close(gate)
	f.RunOperations()
	for i, want := range []error{nil, nil, state.ErrOperationCanceled} {
		_, err := h.Wait(t.Context(), ids[i], nil)
		require.Equal(t, want, err)
	}
}

func TestLead_FinishesWhatAnAbsentManagerCannot(t *testing.T) {
	t.Parallel()
	f := newFixture(t, state.Level7)
	h := operation.Register(f.Operations, gated(nil))
	op, _, err := h.Start(t.Context(), request{Manager: "absent"})
	require.NoError(t, err)
	f.Do(&state.OperationCancelRequested{ID: op.ID, User: "ada", At: time.Now().Add(-time.Minute)})
	_, err = h.Wait(t.Context(), op.ID, nil)
	require.ErrorIs(t, err, state.ErrOperationCanceled)
}

func TestReading_CommitsNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, state.Level7)
	h := operation.Register(f.Operations, gated(nil))
	op, _, err := h.Start(t.Context(), request{Manager: "absent"})
	require.NoError(t, err)
	index := f.Applied()

	_, err = f.Operations.Get(t.Context(), uuid.NewString())
	require.ErrorIs(t, err, state.ErrNoOperation)
	s, err := f.Operations.Get(t.Context(), op.ID)
	require.NoError(t, err)
	require.True(t, s.Progress.Queued)
	list, err := f.Operations.List(t.Context(), false)
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, index, f.Applied())
}

func TestRecords_DropTheRequestersAddressWithTheOutcome(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		h := operation.Register(f.Operations, kind{Name: "echo", Run: func(_ context.Context, r *run) (string, error) {
			return r.Operation.Requester.Address, nil
		}})
		op, _, err := h.Start(t.Context(), request{Actor: auth.Operator().From("192.0.2.7")})
		require.NoError(t, err)
		whileActive, err := h.Wait(t.Context(), op.ID, nil)
		require.NoError(t, err)
		require.Equal(t, "192.0.2.7", whileActive)
		s, err := f.Operations.Get(t.Context(), op.ID)
		require.NoError(t, err)
		require.Empty(t, s.Requester.Address)
	})
}

func TestRunHere_IsListedAndCancelableWithoutAWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t, state.Level7)
	h := operation.Register(f.Operations, gated(nil))
	index, done := f.Applied(), make(chan error, 1)
	go func() {
		_, err := h.RunHere(t.Context(), request{})
		done <- err
	}()
	var list []operation.Status
	require.Eventually(t, func() bool {
		list, _ = f.Operations.List(t.Context(), false)
		return len(list) == 1 && working(list[0])
	}, managertest.Patience, time.Millisecond)
	require.NoError(t, f.Operations.Cancel(t.Context(), &list[0], "ada"))
	require.ErrorIs(t, <-done, state.ErrOperationCanceled)
	require.Equal(t, index, f.Applied())
}

func TestRunHere_KeepsASuccessOnlyIfItWasReported(t *testing.T) {
	t.Parallel()
	f := newFixture(t, state.Level7)
	h := operation.Register(f.Operations, kind{Name: "looking", Run: func(_ context.Context, r *run) (string, error) {
		if r.Input == "unseen" {
			return "", nil
		}
		_, err := f.Operations.Known(false)
		return r.Operation.ID, err
	}})
	_, err := h.RunHere(t.Context(), request{Input: "unseen"})
	require.NoError(t, err)
	seen, err := h.RunHere(t.Context(), request{Input: "seen"})
	require.NoError(t, err)
	list, err := f.Operations.List(t.Context(), true)
	require.NoError(t, err)
	require.Len(t, list, 1)
	require.Equal(t, seen, list[0].ID)
	require.Equal(t, state.OperationSucceeded, list[0].Outcome)
}

func TestRecords_ExpireAndAreLimited(t *testing.T) {
	t.Parallel()
	n := managertest.NewNode(t)
	n.Do(&state.FeatureLevelReached{Level: state.Level7})
	add := func(count int, finished time.Time) (id string) {
		var requests, finishes []state.Command
		for range count {
			id = uuid.NewString()
			requests = append(requests, &state.OperationRequested{
				Operation: state.Operation{ID: id, Kind: "test", Key: id},
				MaxActive: state.MaxOperations,
			})
			finishes = append(finishes, &state.OperationFinished{ID: id, At: finished})
		}
		n.DoAll(requests)
		n.DoAll(finishes)
		return id
	}
	stored := func() (count int) {
		n.View(func(tx *state.Tx) error {
			all, err := tx.Operations()
			count = len(all)
			return err
		})
		return count
	}
	expired := add(2, time.Now().Add(-state.OperationRetention-time.Minute))
	_, err := n.Operations.Get(t.Context(), expired)
	require.ErrorIs(t, err, state.ErrNoOperation)
	list, err := n.Operations.List(t.Context(), true)
	require.NoError(t, err)
	require.Empty(t, list)
	add(1, time.Now())
	require.Equal(t, 1, stored())
	// Each request reads all active operations, so few are active at a time.
	const batch = 20
	for range state.MaxOperations / batch {
		add(batch, time.Now())
	}
	require.Equal(t, state.MaxOperations, stored())
}

func TestRestore_AbandonsActiveOperations(t *testing.T) {
	t.Parallel()
	f := newFixture(t, state.Level7)
	h := operation.Register(f.Operations, gated(nil))
	op, _, err := h.Start(t.Context(), request{Event: event()})
	require.NoError(t, err)
	restored := state.Node{ID: uuid.NewString(), Name: "m", Role: state.ManagerNode}
	f.Do(&state.ClusterRestored{Manager: restored, At: time.Now()})
	_, err = h.Wait(t.Context(), op.ID, nil)
	require.ErrorContains(t, err, "restored from a backup")
	require.Equal(t, []state.EventStatus{state.EventFailed}, f.statuses())
}

func TestActor_KeepsTheLimitsOfTheRequest(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		actors := make(chan auth.Actor, 1)
		h := operation.Register(f.Operations, kind{Name: "actor", Run: func(_ context.Context, r *run) (string, error) {
			a, err := r.Actor()
			actors <- a
			return "", err
		}})
		want := auth.Actor{User: f.User("ada", false), API: true, Scope: state.ScopeRead, Project: "p"}.From("192.0.2.1")
		_, err := h.Do(t.Context(), request{Actor: want}, nil)
		require.NoError(t, err)
		got := <-actors
		require.Equal(t, want.User.ID, got.User.ID)
		got.User = want.User
		require.Equal(t, want, got)
	})
}

func TestEvent_HasTheRequestersCurrentName(t *testing.T) {
	t.Parallel()
	f := newFixture(t, state.Level7)
	h := operation.Register(f.Operations, kind{Name: "empty", Run: func(context.Context, *run) (string, error) {
		return "", nil
	}})
	requester, e := auth.Actor{User: f.User("current", false)}, event()
	requester.User.Name, e.User = "former", "former"
	_, err := h.Do(t.Context(), request{Actor: requester, Event: e}, nil)
	require.NoError(t, err)
	var users []string
	f.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			users = append(users, e.User)
			return true
		})
	})
	require.Equal(t, []string{"current"}, users)
}
