package state_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func TestSeats(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.Instances, c.Seats, c.MaxInstances = spec.Seats, 10, 4 })
	for i := range 35 {
		f.must(wanted(fmt.Sprint("u", i)))
	}
	require.Len(t, f.instances(), 4)
	for i := 35; i < 40; i++ {
		f.must(wanted(fmt.Sprint("u", i)))
	}
	f.refused(fault.Conflict, wanted("late"))

	late := wanted("late")
	late.Time = t0.Add(state.SeatPatience)
	var there []state.Access
	for i := range 40 {
		if i != 7 {
			there = append(there, state.Access{Container: "c1", User: fmt.Sprint("name of u", i), First: late.Time,
				Last: late.Time})
		}
	}
	f.must(&state.AppsAccessed{Accesses: there})
	own := f.must(late).(state.Instance)
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		_, seated, err := tx.InstanceOf("c1", "u7")
		require.False(t, seated, "who does nothing makes room")
		names, _ := tx.VisitorsOf(&own)
		require.Len(t, names, 10)
		return err
	}))
	later := wanted("later")
	later.Time = late.Time
	f.refused(fault.Conflict, later)
}

// TestInstancesAreReadyBeforeAnybodyComes has two, of which a visitor takes one.
func TestInstancesAreReadyBeforeAnybodyComes(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.MinInstances, c.MaxInstances = 2, 4 })
	require.Empty(t, f.instances())
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
	warm := f.instances()
	require.Len(t, warm, 2)
	f.runs(warm[1])
	own := f.must(wanted("u1")).(state.Instance)
	require.Equal(t, warm[1], own.ID, "the one that answers")
	require.False(t, own.Status.Pending())
	require.Equal(t, "u1", own.Visitor)
	require.Len(t, f.instances(), 3, "another is made ready")
	f.must(wanted("u2"))
	f.must(wanted("u3"))
	f.must(wanted("u4"))
	f.refused(fault.Conflict, wanted("u5"))
	require.Len(t, f.instances(), 4)

	f.must(f.updated(func(s *spec.Spec) { s.MinInstances, s.MaxInstances = 1, 0 }))
	require.Len(t, f.instances(), 5)
	f.must(f.updated(func(s *spec.Spec) { s.MinInstances = 0 }))
	require.Len(t, f.instances(), 4, "one that nobody has isn't wanted any more")
}

func TestInstances_ThatDoNotGoTogether(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	for field, change := range map[string]func(*spec.Spec){
		"seats":         func(s *spec.Spec) { s.Instances = spec.Seats },
		"replicas":      func(s *spec.Spec) { s.Instances, s.Replicas = spec.PerUser, 2 },
		"min_instances": func(s *spec.Spec) { s.MinInstances = 2 },
		"volumes":       func(s *spec.Spec) { s.Replicas, s.Volumes = 2, []spec.VolumeMount{{Name: "a", Path: "/a"}} },
	} {
		c := container("c1")
		change(&c.Spec)
		err := f.apply(&state.ContainerCreated{Container: c}).Err
		var wrong *fault.Error
		require.ErrorAs(t, err, &wrong)
		require.Contains(t, wrong.Fields, field)
	}
	c := container("c1")
	c.Instances, c.MinInstances, c.Command = spec.PerUser, 1, "serve --for {user}"
	f.refused(fault.Invalid, &state.ContainerCreated{Container: c})
}

// TestInstancesEndAtLogout where the container says so, with the last login of their visitor.
func TestInstancesEndAtLogout(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.EndAtLogout = true })
	stays := container("c2")
	stays.Instances = spec.PerUser
	f.must(&state.ContainerCreated{Container: stays})
	open := func(hash string) {
		f.must(&state.SessionOpened{Session: state.Session{Hash: []byte(hash), User: "u1", CreatedAt: t0,
			ExpiresAt: t0.Add(time.Hour)}})
	}
	open("laptop")
	open("phone")
	f.must(wanted("u1"))
	f.runs("i-u1")
	f.must(&state.InstanceWanted{Container: "c2", ID: "other", User: "u1", UserName: "ana", Time: t0})
	f.must(&state.SessionClosed{Hash: []byte("laptop"), At: t0})
	require.Empty(t, f.waiting())
	f.must(&state.SessionClosed{Hash: []byte("phone"), At: t0})
	require.Equal(t, []string{"i-u1"}, f.waiting())
	f.gone("i-u1")
	_, there := f.instance("other")
	require.True(t, there)
}

// TestAVisitorMovesFromAnInstanceThatHasFailed to another one with a free seat.
func TestAVisitorMovesFromAnInstanceThatHasFailed(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.Instances, c.Seats, c.MaxInstances = spec.Seats, 2, 2 })
	for _, user := range []string{"u1", "u2", "u3"} {
		f.must(wanted(user))
	}
	f.turnsOut("i-u1", state.Failed)
	f.runs("i-u3")
	require.Equal(t, "i-u3", f.must(wanted("u1")).(state.Instance).ID)
	again := f.must(wanted("u2")).(state.Instance)
	require.Equal(t, "i-u1", again.ID, "the other one is full")
	require.True(t, again.Status.Pending(), "it is tried again")
}
