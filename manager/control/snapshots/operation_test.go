package snapshots_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

// newFixtureAt is newFixture at a feature level.
func newFixtureAt(t *testing.T, level state.FeatureLevel) *fixture {
	t.Parallel()
	f := &fixture{Site: managertest.New(t, service.Config{}), dir: t.TempDir()}
	f.Level = level
	f.Fill()
	f.start()
	return f
}

func atEachLevel(t *testing.T, test func(t *testing.T, f *fixture)) {
	t.Parallel()
	for name, level := range map[string]state.FeatureLevel{"level 7": state.Level7, "level 6": state.Level7 - 1} {
		t.Run(name, func(t *testing.T) {
			test(t, newFixtureAt(t, level))
		})
	}
}

// hold has each job upload data and then wait, until resume is called.
func (f *fixture) hold() (began <-chan struct{}, resume func()) {
	waiting, resumed := make(chan struct{}, 16), make(chan struct{})
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		if err := upload(url, "data"); err != nil {
			return err
		}
		waiting <- struct{}{}
		select {
		case <-resumed:
			return uploadJunk(ctx, url, job)
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return waiting, func() { close(resumed) }
}

func (f *fixture) active() []operation.Status {
	list, err := f.Operations.List(f.T.Context(), false)
	require.NoError(f.T, err)
	return list
}

// cancel cancels the only active operation, and waits for its end.
func (f *fixture) cancel(title string) {
	f.T.Helper()
	list := f.active()
	require.Len(f.T, list, 1)
	require.Equal(f.T, title, list[0].Title.String())
	require.NoError(f.T, f.Operations.Cancel(f.T.Context(), &list[0], "owner"))
	s, err := f.Operations.Wait(f.T.Context(), list[0].ID, nil)
	require.NoError(f.T, err)
	require.Equal(f.T, state.OperationCanceled, s.Outcome)
}

func (f *fixture) events() (list []state.Event) {
	f.View(func(tx *state.Tx) error {
		return tx.EventsFrom(0, func(e *state.Event) bool {
			if e.Name == "volume_snapshot" {
				list = append(list, *e)
			}
			return true
		})
	})
	return list
}

func inBackground(f func() error) <-chan error {
	done := make(chan error, 1)
	go func() { done <- f() }()
	return done
}

func (f *fixture) begin(ctx context.Context, v state.VolumeRef, user string) <-chan error {
	return inBackground(func() error {
		_, err := f.request(ctx, v, user)
		return err
	})
}

func TestTake_HasOneEventForEachOutcome(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		_, v := f.app("data")
		dir := f.junkRepository(v)
		began, _ := f.hold()
		done := f.begin(t.Context(), v, "ana")
		<-began
		f.cancel("Take a snapshot of the volume data")
		require.EqualError(t, <-done, state.ErrOperationCanceled.Error())
		require.Len(t, files(dir), 1, "the upload is discarded")
		require.Zero(t, f.record(v).Failure)

		f.behave(broken)
		require.EqualError(t, <-f.begin(t.Context(), v, "ana"), "Broken.")
		f.behave(uploadJunk)
		s := f.take(v)
		require.Equal(t, []string{s.ID}, f.ids(v))

		events := f.events()
		require.Len(t, events, 3)
		for i, want := range []state.EventStatus{state.EventCancel, state.EventFailed, state.EventOK} {
			require.Equal(t, want, events[i].Status)
		}
		require.Equal(t, "take the snapshot "+s.ID[:state.ShortSnapshotID]+" of the volume {volume}",
			events[2].Description)
	})
}

func TestStart_ReturnsWhileTheSnapshotIsTaken(t *testing.T) {
	f := newFixtureAt(t, state.Level7)
	_, v := f.app("data")
	f.junkRepository(v)
	began, resume := f.hold()
	id, err := f.Start(t.Context(), auth.Operator(), v, false, state.Event{ID: "event", Name: "volume_snapshot"})
	require.NoError(t, err)
	<-began
	require.Equal(t, id, f.active()[0].ID)
	resume()
	s, err := f.Operations.Wait(t.Context(), id, nil)
	require.NoError(t, err)
	require.Equal(t, state.OperationSucceeded, s.Outcome)
	require.Len(t, f.ids(v), 1)
}

func TestTake_JoinsOnlyTheSameUser(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	f.junkRepository(v)
	began, resume := f.hold()
	ctx, disconnect := context.WithCancel(t.Context())
	first := f.begin(ctx, v, "ana")
	<-began
	disconnect()
	require.ErrorContains(t, <-first, "kiosc operation wait "+f.active()[0].ID)

	// The repeated request has been admitted once its wait names an operation.
	f.wait("the request is repeated", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		defer cancel()
		return strings.Contains((<-f.begin(ctx, v, "ana")).Error(), "kiosc operation wait")
	})
	require.Len(t, f.active(), 1)
	other := f.begin(t.Context(), v, "ben")
	f.wait("the other user has an operation", func() bool { return len(f.active()) == 2 })
	resume()
	require.NoError(t, <-other)
	require.Len(t, f.ids(v), 2)
	require.Len(t, f.events(), 2)
}

func TestTake_LimitsTheActiveRequestsOfAUser(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		_, resume := f.hold()
		var waiting []<-chan error
		for _, name := range []string{"a", "b", "c", "d"} {
			v := f.Volume(name)
			f.junkRepository(v)
			waiting = append(waiting, f.begin(t.Context(), v, "ana"))
		}
		f.wait("four are active", func() bool { return len(f.active()) == 4 })
		err := <-f.begin(t.Context(), f.Volume("e"), "ana")
		require.Equal(t, fault.TooMany, fault.CodeOf(err))
		require.EqualError(t, err, "Too many snapshots are in progress. Try again when they have finished.")
		resume()
		for _, done := range waiting {
			require.NoError(t, <-done)
		}
		require.Len(t, f.events(), 4)
	})
}

func TestTake_HoldsNoSlotWhileItsRepositoryIsInUse(t *testing.T) {
	f := newFixture(t)
	busy, other := f.Volume("busy"), f.Volume("other")
	f.junkRepository(busy)
	f.junkRepository(other)
	f.behave(uploadJunk)
	s := f.take(busy)
	reading, read := make(chan struct{}), make(chan struct{})
	f.behave(func(ctx context.Context, url string, job transfer.Job) error {
		if f.jobs.Load() != 2 { // only the restore is slow
			return uploadJunk(ctx, url, job)
		}
		close(reading)
		select {
		case <-read:
		case <-ctx.Done():
		}
		return nil
	})
	restored := inBackground(func() error {
		return f.Restore(t.Context(), s, managertest.Host, transfer.Volume{Staging: "s"}, nil)
	})
	<-reading
	queued := f.begin(t.Context(), busy, "ana")
	f.wait("the snapshot waits for the restore", func() bool {
		list := f.active()
		return len(list) == 1 && list[0].Progress.Step == "Waiting for other operations to finish"
	})

	// The project has one slot.
	ctx, cancel := context.WithTimeout(t.Context(), managertest.Patience)
	defer cancel()
	require.NoError(t, f.TakeSafety(ctx, other))
	close(read)
	require.NoError(t, <-restored)
	require.NoError(t, <-queued)
	require.Len(t, f.ids(busy), 2)
}

func TestTake_ResumesAndWaitsForItsHost(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	dir := f.junkRepository(v)
	began, resume := f.hold()
	done := f.begin(t.Context(), v, "ana")
	<-began
	f.StopOperations()
	f.resign()
	require.Len(t, f.active(), 1)

	f.unreachable.Store(true)
	f.RunOperations()
	f.lead()
	f.wait("the operation runs again", func() bool { return !f.active()[0].Progress.Queued })
	f.unreachable.Store(false)
	resume()
	require.NoError(t, <-done)
	require.Len(t, f.ids(v), 1)
	require.Len(t, files(dir+"/snapshots"), 1)
	require.Len(t, f.events(), 1)
}

func TestCancel_NeverReleasesADeletion(t *testing.T) {
	f := newFixture(t)
	id, v := f.app("data")
	f.junkRepository(v)
	began, resume := f.hold()
	f.act(id, state.Delete, state.Deleted)
	<-began
	f.cancel("Take the final snapshot of the volume data")
	f.wait("the cancellation counts as a failure", func() bool { return f.deletedVolume().Failure.Count == 1 })
	require.Empty(t, f.released())
	require.Empty(t, f.deletedVolume().RecoveryPoint.ID)
	resume()
}

func TestCancel_FailsASafetySnapshot(t *testing.T) {
	atEachLevel(t, func(t *testing.T, f *fixture) {
		v := f.Volume("data")
		f.junkRepository(v)
		began, resume := f.hold()
		done := inBackground(func() error { return f.TakeSafety(t.Context(), v) })
		<-began
		f.cancel("Take a safety snapshot of the volume data")
		require.Equal(t, fault.Conflict, fault.CodeOf(<-done), "a volume transfer does not retry a conflict")
		require.Empty(t, f.ids(v))

		resume()
		require.NoError(t, f.TakeSafety(t.Context(), v))
		reason := query(f, (*state.Tx).SnapshotsOf, v)[0].Reason
		require.Equal(t, f.Operations.Recorded(), reason == state.SnapshotSafety)
	})
}

func TestCancel_DelaysAScheduledSnapshot(t *testing.T) {
	f := newFixture(t)
	v, later := f.Volume("data"), f.Volume("later")
	f.junkRepository(v)
	f.junkRepository(later)
	began, resume := f.hold()
	// An import makes a snapshot due immediately, and the project's snapshots run one at a time.
	makeDue := func(v state.VolumeRef) {
		f.Do(&state.VolumeTransferRequested{ID: v.Name, Volume: v, Kind: state.TransferImport, To: managertest.Host})
		f.CompleteTransfer(v, managertest.Host)
	}
	makeDue(v)
	<-began
	f.cancel("Take a scheduled snapshot of the volume data")
	resume()
	makeDue(later)
	f.wait("a later snapshot has been taken", func() bool { return len(f.ids(later)) == 1 })
	require.Empty(t, f.ids(v))
	require.Zero(t, f.record(v).Failure)
	require.Empty(t, f.events())
}

func TestRestore_WithoutAClaimRetriesAfterAMissingFile(t *testing.T) {
	f := newFixture(t)
	_, v := f.app("data")
	f.junkRepository(v)
	s, staging := f.take(v), transfer.Volume{Staging: "s"}
	var attempts atomic.Int32
	reading := make(chan struct{})
	f.behave(func(ctx context.Context, url string, _ transfer.Job) error {
		switch attempts.Add(1) {
		case 1: // with the claim, until the leadership ends
			close(reading)
			<-ctx.Done()
			return ctx.Err()
		case 2, 3: // a prune has removed what the attempt has listed
			dir := map[int32]string{2: "data/", 3: "index/"}[attempts.Load()]
			send(http.MethodGet, url+dir+nameOf(nil), nil)
			return errors.New("not found")
		}
		assert.Equal(t, http.StatusOK, send(http.MethodGet, url+"snapshots/"+s.ID, nil))
		assert.Error(t, upload(url, "data"), "a restore cannot write")
		return nil
	})
	done := inBackground(func() error { return f.Restore(t.Context(), s, managertest.Host, staging, nil) })
	<-reading
	f.resign()
	require.NoError(t, <-done)
	require.EqualValues(t, 4, attempts.Load())
}

func TestServe_RestoresForTheRelease(t *testing.T) {
	f := newFixtureAt(t, state.Level7-1)
	_, v := f.app("data")
	f.junkRepository(v)
	s := f.take(v)
	var restored atomic.Int32
	f.behave(func(_ context.Context, _ string, job transfer.Job) error {
		assert.Equal(t, "s", job.(transfer.RestoreSnapshot).Volume.Staging)
		restored.Add(1)
		return nil
	})
	request, err := json.Marshal(map[string]any{"ID": "request", "Snapshot": s, "Node": managertest.Host,
		"Into": transfer.Volume{Staging: "s"}})
	require.NoError(t, err)
	for range 2 {
		f.wait("the request is done", func() bool {
			response, _ := f.Controller.Serve(t.Context(), request)
			return strings.Contains(string(response), `"Done":true`)
		})
	}
	require.EqualValues(t, 1, restored.Load())
}
