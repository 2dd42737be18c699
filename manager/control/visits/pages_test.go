package visits_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/visits"
)

// cluster applies the commands of several managers to one state, which has the app c1.
type cluster struct {
	t     *testing.T
	mu    sync.Mutex
	store *state.Store
	// repeats applies each command twice, as after a response that was lost in a leader change.
	repeats bool
}

func (c *cluster) Propose(_ context.Context, command state.Command) (any, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	raw, err := state.Encode(command)
	if err != nil {
		return nil, err
	}
	next := c.store.AppliedIndex() + 1
	entries := []state.Entry{state.DecodeEntry(next, raw)}
	if c.repeats {
		entries = append(entries, state.DecodeEntry(next+1, raw))
	}
	results, err := c.store.Apply(entries)
	if err != nil {
		return nil, err
	}
	return nil, results[0].Err
}

// manager returns a function that notes a request, and one that stops the manager.
func (c *cluster) manager() (request func(user string, page bool), stop func()) {
	b := visits.NewTracker(c, c.store.LastAccessOf, slog.New(slog.DiscardHandler))
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = b.Run(ctx) })
	stop = func() {
		cancel()
		running.Wait()
	}
	c.t.Cleanup(stop)
	return func(user string, page bool) { b.NoteFrom("c1", user, "", "", page) }, stop
}

// counts returns the visits, anonymous visits and users of each day, once everything is reported.
func (c *cluster) counts() (all [][3]int) {
	pass(6 * time.Minute)
	require.NoError(c.t, c.store.View(func(tx *state.Tx) error {
		days, err := tx.Statistics("c1", "", "9999")
		for _, d := range days {
			all = append(all, [3]int{d.Visits, d.Anonymous, d.Users})
		}
		return err
	}))
	return all
}

// inCluster starts a test at 08:00 local time.
func inCluster(t *testing.T, f func(*testing.T, *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		pass(time.Until(time.Date(2000, 1, 5, 8, 0, 0, 0, time.Local)))
		store, err := state.Open(filepath.Join(t.TempDir(), "state.db"))
		require.NoError(t, err)
		t.Cleanup(func() { store.Close() })
		c := &cluster{t: t, store: store}
		app := spec.Spec{Title: "App", Repository: "nginx", Tag: "1", Port: 80, Timeout: 60, InactivityDays: 7}
		for _, command := range []state.Command{
			&state.FeatureLevelReached{Level: state.KnownLevel},
			&state.UserCreated{User: state.User{ID: "u1", Name: "ana", Active: true}},
			&state.ProjectCreated{
				Owner:   "u1",
				Project: state.Project{ID: "p1", Title: "Mice", Type: state.TypeProject},
			},
			&state.ContainerCreated{Container: state.FlatContainer{ID: "c1", Project: "p1", Spec: app}},
		} {
			_, err := c.Propose(t.Context(), command)
			require.NoError(t, err)
		}
		f(t, c)
	})
}

func TestStatistics_CountOnlyPageLoads(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		request, _ := c.manager()
		poll := func(minutes int) {
			for range minutes {
				request("ana", false)
				pass(time.Minute)
			}
		}
		request((&state.Link{Review: true}).UserName(1), true)
		poll(10)
		require.Empty(t, c.counts(), "polling and reviewers")

		request("ana", true)
		poll(10)
		request("ana", true)
		require.Equal(t, [][3]int{{1, 0, 1}}, c.counts(), "a reload")

		poll(30)
		request("ana", true)
		request("ben", true)
		request((&state.Link{Label: "Lab"}).UserName(1), true)
		request((&state.Link{Public: true}).UserName(1), true)
		require.Equal(t, [][3]int{{5, 2, 2}}, c.counts())

		pass(24 * time.Hour)
		request("ana", true)
		require.Equal(t, [][3]int{{5, 2, 2}, {1, 0, 1}}, c.counts())
	})
}

func TestStatistics_CountUsersOnceAcrossManagersAndRestarts(t *testing.T) {
	inCluster(t, func(t *testing.T, c *cluster) {
		c.repeats = true
		first, stop := c.manager()
		pass(1300 * time.Millisecond)
		second, _ := c.manager()
		for range 10 { // at each phase of the managers' tickers
			first("ana", true)
			second("ana", false)
			pass(35*time.Minute + 500*time.Millisecond)
		}
		require.Equal(t, [][3]int{{10, 0, 1}}, c.counts(), "another manager serves the assets")

		first("ana", true)
		second("ana", true)
		stop()
		restarted, _ := c.manager()
		restarted("ana", true)
		require.Equal(t, [][3]int{{11, 0, 1}}, c.counts())
	})
}
