package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

func newAccessFixture(t *testing.T) *fixture {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.Level7})
	f.must(&state.UserCreated{User: state.User{ID: "u2", Name: "ben", Active: true}})
	return f
}

func (f *fixture) accessRequests(at time.Time) (pending []state.AccessRequest) {
	f.view(func(tx *state.Tx) (err error) { pending, err = tx.PendingAccessRequests("p1", at); return err })
	return pending
}

func TestAccessRequest_NotifiesOnceUntilItExpires(t *testing.T) {
	f := newAccessFixture(t)
	ask := func(message string, at time.Time) any {
		return f.must(&state.AccessRequested{Project: "p1", User: "u2", Message: message, At: at})
	}
	require.Equal(t, true, ask("first", t0))
	require.Equal(t, false, ask("second", t0))
	require.Equal(t, "second", f.accessRequests(t0)[0].Message)
	f.must(&state.AccessDecided{Project: "p1", User: "u2", At: t0})
	require.Equal(t, false, ask("third", t0))
	require.Empty(t, f.accessRequests(t0))
	require.Len(t, f.notices("u1"), 1)
	require.Empty(t, f.notices("u2"), "declining would reveal the project")

	later := t0.Add(state.AccessRequestLife)
	require.Equal(t, true, ask("", later))
	approve := &state.AccessDecided{Project: "p1", User: "u2", Role: state.Guest, At: later.Add(state.AccessRequestLife)}
	f.refused(fault.Conflict, approve)
	approve.At = later
	f.must(approve)
	f.refused(fault.Conflict, approve)
	require.Equal(t, state.Guest, f.role("p1", "u2"))
	require.Len(t, f.notices("u2"), 1)
	require.Equal(t, false, ask("", later), "a member needs no request")
}

func TestAccessRequest_RateLimitIgnoresWhatExists(t *testing.T) {
	for _, project := range []string{"p1", "missing", ""} {
		f := newAccessFixture(t)
		for range state.MaxAccessAttempts {
			f.must(&state.AccessRequested{Project: project, User: "u2", At: t0})
		}
		f.refused(fault.TooMany, &state.AccessRequested{Project: project, User: "u2", At: t0})
		f.must(&state.AccessRequested{Project: project, User: "u2", At: t0.Add(24 * time.Hour)})
	}
}

func TestAccessRequest_EndsWithItsUserOrProject(t *testing.T) {
	f := newAccessFixture(t)
	f.must(&state.AccessRequested{Project: "p1", User: "u2", At: t0})
	f.must(&state.UserChanged{ID: "u2", Active: new(false)})
	require.Empty(t, f.accessRequests(t0))
	f.must(&state.UserChanged{ID: "u2", Active: new(true)})
	require.Len(t, f.accessRequests(t0), 1)
	f.must(&state.ProjectDeleted{ID: "p1", At: t0})
	require.Empty(t, f.accessRequests(t0))
}
