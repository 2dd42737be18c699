package visits_test

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/control/visits"
)

// node takes commands, unless it has no leader.
type node struct {
	mu         sync.Mutex
	commands   [][]state.Access
	failures   [][]state.FailedAccess
	leaderless bool
}

// told are the failures that it has heard of, by command.
func (n *node) told() [][]state.FailedAccess {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.failures
}

func (n *node) Propose(_ context.Context, c state.Command) (any, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.leaderless {
		return nil, errors.New("no leader")
	}
	switch c := c.(type) {
	case *state.AppsAccessed:
		n.commands = append(n.commands, c.Accesses)
	case *state.AccessesFailed:
		n.failures = append(n.failures, c.Failures)
	}
	return nil, nil
}

// with runs a test on a Tracker in a time of its own; stop ends the Tracker as a manager does.
func with(t *testing.T, f func(n *node, b *visits.Tracker, stop func())) {
	synctest.Test(t, func(t *testing.T) {
		n := &node{}
		b := visits.NewTracker(n, func(string, string) (never time.Time, err error) { return never, nil },
			slog.New(slog.DiscardHandler))
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() {
			defer close(done)
			_ = b.Run(ctx)
		}()
		stop := func() {
			cancel()
			<-done
		}
		defer stop()
		f(n, b, stop)
	})
}

// pass lets time go by and everything that is due happen.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestReviewers_AreNotNoted(t *testing.T) {
	with(t, func(n *node, b *visits.Tracker, stop func()) {
		reviewer := (&state.Link{Label: "Journal", Review: true}).UserName(1)
		b.Note("c1", reviewer, "")
		b.Failed(refused("c1", reviewer))
		b.Note("c1", "ana", "")
		b.Failed(refused("c1", "ana"))
		stop()
		require.Len(t, n.commands[0], 1)
		require.Len(t, n.told()[0], 1)
	})
}

func TestVisits_AreReported(t *testing.T) {
	with(t, func(n *node, b *visits.Tracker, stop func()) {
		n.leaderless = true
		began := time.Now().UTC()
		b.Note("c1", "ana", "")
		pass(time.Hour)
		b.Note("c1", "ana", "")
		b.Note("c2", "ben", "")
		require.Empty(t, n.commands)
		n.leaderless = false
		stop()
		require.Len(t, n.commands, 1, "the rest is told at the end")
		require.Equal(t, []state.Access{
			{Container: "c1", User: "ana", First: began, Last: began.Add(time.Hour)},
			{Container: "c2", User: "ben", First: began.Add(time.Hour), Last: began.Add(time.Hour)},
		}, n.commands[0])
	})
}
