// Package visits records who uses which app and reads which data through this manager, and which requests failed or
// were denied. It makes no access decisions.
//
// Invariant: Note and Failed only touch memory, so they never delay a request.
package visits

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"kiosc/cluster/state"
	"kiosc/manager/control/recorder"
)

const (
	// reportEvery is how soon the state hears of a new visit or failure.
	reportEvery = 5 * time.Second
	// pageLead lets a page load reach the state before its assets, which another manager may serve; see pageLoads.
	pageLead = 2 * time.Second
	// movesEvery is shorter than an agent's restart, after which a user would return to the former replica.
	movesEvery = 250 * time.Millisecond
	// maxVisits bounds what is remembered, about 200 bytes each.
	maxVisits = 50_000
)

// Proposer makes a command part of the state.
type Proposer interface {
	Propose(ctx context.Context, c state.Command) (any, error)
}

// Tracker is what this manager knows of accesses. Its methods may be called by many goroutines at once.
type Tracker struct {
	visits   *recorder.Recorder[visit]
	moves    *recorder.Recorder[visit]
	failures *recorder.Recorder[failure]
	lobby    lobby
}

// visit is the use of an app by a user; instance is the replica, or empty. from is as in state.Access.
type visit struct{ container, user, instance, from string }

// NewTracker makes a Tracker that reports to node.
func NewTracker(node Proposer, stored LastAccess, logger *slog.Logger) *Tracker {
	pages := pageLoads{stored: stored, of: make(map[visitor]history)}
	reportVisits := func(ctx context.Context, batch []recorder.Span[visit]) (err error) {
		c, histories := accessesOf(batch), make([]history, len(batch))
		for i, s := range batch {
			if histories[i], err = pages.describe(&c.Accesses[i], s.Marked); err != nil {
				return err
			}
		}
		if _, err = node.Propose(ctx, c); err == nil {
			pages.remember(c.Accesses, histories)
		}
		return err
	}
	reportMoves := func(ctx context.Context, batch []recorder.Span[visit]) error {
		_, err := node.Propose(ctx, accessesOf(batch))
		return err
	}
	return &Tracker{
		visits: recorder.New(recorder.Config[visit]{
			Of:       "app accesses",
			Max:      maxVisits,
			Every:    reportEvery,
			MarkLead: pageLead,
			Report:   reportVisits,
			Batch:    state.MaxAccesses,
			Logger:   logger,
		}),
		moves: recorder.New(recorder.Config[visit]{
			Of:     "moves between replicas",
			Max:    maxVisits,
			Every:  movesEvery,
			Pause:  time.Nanosecond, // a move is never deferred
			Report: reportMoves,
			Batch:  state.MaxAccesses,
			Logger: logger,
		}),
		failures: recorder.New(recorder.Config[failure]{
			Of:    "failed app requests",
			Max:   maxFailures,
			Every: reportEvery,
			Pause: pause,
			Report: func(ctx context.Context, batch []recorder.Span[failure]) error {
				c := &state.AccessesFailed{}
				for _, s := range batch {
					c.Failures = append(c.Failures, state.FailedAccess{
						Container: s.Key.container,
						User:      s.Key.user,
						Reason:    s.Key.reason,
						Cause:     s.Detail,
						First:     s.First,
						Last:      s.Last,
					})
				}
				_, err := node.Propose(ctx, c)
				return err
			},
			Batch:  state.MaxAccesses,
			Logger: logger,
		}),
		lobby: lobby{waits: make(map[failure]wait)},
	}
}

func accessesOf(batch []recorder.Span[visit]) *state.AppsAccessed {
	c := &state.AppsAccessed{}
	for _, s := range batch {
		c.Accesses = append(c.Accesses, state.Access{
			Container: s.Key.container,
			User:      s.Key.user,
			First:     s.First,
			Last:      s.Last,
			Instance:  s.Key.instance,
			From:      s.Key.from,
			Address:   s.Detail,
		})
	}
	return c
}

// Note says that a user uses an app now, and which replica of it; empty where it has none. Of those who review an app
// nothing is noted.
func (b *Tracker) Note(container, user, replica string) {
	b.NoteFrom(container, user, replica, "", false)
}

// NoteFrom is Note with the client's IP address, and whether the request loads a page. Both need state.Level7. The
// address of a public visitor is dropped.
func (b *Tracker) NoteFrom(container, user, replica, address string, page bool) {
	if state.CameForReview(user) {
		return
	}
	if state.CameInPublic(user) {
		address = ""
	}
	if key := (visit{container, user, replica, ""}); page {
		b.visits.Mark(key, address)
	} else {
		b.visits.Note(key, address)
	}
}

// Moved records that a user was diverted to another replica.
func (b *Tracker) Moved(a state.Access) {
	if !state.CameForReview(a.User) {
		b.moves.Note(visit{a.Container, a.User, a.Instance, a.From}, "")
	}
}

// Run reports what was noted until ctx ends, and then the rest.
func (b *Tracker) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { _ = b.visits.Run(ctx) })
	running.Go(func() { _ = b.moves.Run(ctx) })
	return b.failures.Run(ctx)
}
