package state_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

func TestSessionsClosed_EndsInstancesOnlyWithATime(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.EndAtLogout = true })
	f.must(&state.SessionOpened{Session: state.Session{Hash: []byte("laptop"), User: "u1", CreatedAt: t0,
		ExpiresAt: t0.Add(time.Hour)}})
	f.must(wanted("u1"))
	f.runs("i-u1")
	f.must(&state.SessionsClosed{User: "u1", Keep: []byte("laptop")})
	require.Empty(t, f.waiting())
	f.must(&state.SessionsClosed{User: "u1", At: t0})
	require.Equal(t, []string{"i-u1"}, f.waiting())
}

func TestLastLogin_IsRecordedFromItsFeatureLevel(t *testing.T) {
	f := newFixture(t)
	logIn := func(at time.Time) {
		f.must(&state.SessionOpened{Session: state.Session{Hash: []byte(at.String()), User: "u1", CreatedAt: at}})
	}
	last := func(user string) (at time.Time, known bool) {
		f.view(func(tx *state.Tx) (err error) {
			at, known, err = tx.LastLogin(user)
			return err
		})
		return at, known
	}
	f.must(&state.FeatureLevelReached{Level: state.ReleaseA3110a68 - 1})
	logIn(t0)
	f.must(&state.FeatureLevelReached{Level: state.ReleaseA3110a68})
	_, known := last("u1")
	require.False(t, known)

	logIn(t0.Add(time.Hour))
	f.must(&state.SessionsClosed{User: "u1"})
	at, _ := last("u1")
	require.WithinDuration(t, t0.Add(time.Hour), at, 0)

	f.must(&state.UserCreated{User: state.User{ID: "u2", Name: "ben"}})
	at, known = last("u2")
	require.True(t, known)
	require.True(t, at.IsZero())
}
