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

// visited makes a container c1 whose visitors have own instances, two at most.
func (f *fixture) visited(change func(*state.FlatContainer)) {
	f.Helper()
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	c := container("c1")
	c.Instances, c.MaxInstances, c.Secrets = spec.PerUser, 2, map[string][]byte{"KEY": []byte("sealed")}
	c.ReservedMilliCPUs = 500
	c.Environment, c.SecretKeys = []byte(`{"KEY":"<masked>"}`), []string{"KEY"}
	if change != nil {
		change(&c)
	}
	f.must(&state.ContainerCreated{Container: c})
}

func wanted(user string) *state.InstanceWanted {
	return &state.InstanceWanted{Container: "c1", ID: "i-" + user, User: user, UserName: "name of " + user, Time: t0}
}

// runs reports that an instance runs.
func (f *fixture) runs(id string) {
	f.Helper()
	own, ok := f.instance(id)
	require.True(f, ok)
	f.must(&state.ContainerPlaced{Container: id, Generation: own.Status.Generation, Node: "n1"})
	f.must(&state.ContainerReported{Container: id, Node: "n1", Generation: own.Status.Generation, Seq: 1, Done: true,
		State: state.Running, DockerID: "docker of " + id, ImageID: "sha256:1", Time: t0})
}

// gone reports that an instance is removed.
func (f *fixture) gone(id string) {
	f.Helper()
	own, ok := f.instance(id)
	require.True(f, ok)
	require.Equal(f, state.Delete, own.Status.Action)
	f.must(&state.ContainerReported{Container: id, Node: "n1", Generation: own.Status.Generation, Seq: 1, Done: true,
		State: state.Deleted, Time: t0})
}

func (f *fixture) instance(id string) (c state.Instance, ok bool) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) (err error) {
		c, ok, err = tx.Instance(id)
		return err
	}))
	return c, ok
}

func (f *fixture) instances() (ids []string) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		list, err := tx.PoolOf("c1")
		for _, c := range list {
			ids = append(ids, c.ID)
		}
		return err
	}))
	return ids
}

func TestInstanceWanted(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) {
		c.Volumes = []spec.VolumeMount{{Name: "data", Path: "/data"}, {Name: "work-{user}", Path: "/work"}}
	})
	own := f.must(wanted("u1")).(state.Instance)
	require.Equal(t, "c1", own.Container)
	require.Equal(t, []spec.VolumeMount{{Name: "data", Path: "/data"}, {Name: "work-u1", Path: "/work"}},
		own.Spec.Volumes)
	require.True(t, own.Status.Pending())
	c, _ := f.container("c1")
	require.Equal(t, state.Running, c.Status.State, "the app is open")
	require.False(t, c.Status.Pending(), "no Docker host has anything to do for it")
	_, isContainer := f.container("i-u1")
	require.False(t, isContainer, "people see one container")

	f.runs("i-u1")
	again := f.must(&state.InstanceWanted{Container: "c1", ID: "other", User: "u1", Time: t0}).(state.Instance)
	require.Equal(t, "i-u1", again.ID, "a visitor has one")
	stored, _ := f.instance("i-u1")
	require.Equal(t, map[string][]byte{"KEY": []byte("sealed")}, stored.Secrets)
	require.Equal(t, int64(500), f.usage("n1").MilliCPUs)

	f.must(wanted("u2"))
	f.refused(fault.Conflict, wanted("u3"))
	require.Equal(t, []string{"i-u1", "i-u2"}, f.instances())
}

func TestInstanceWanted_AfterAFailure(t *testing.T) {
	f := newFixture(t)
	f.visited(nil)
	f.must(wanted("u1"))
	f.must(&state.ContainerPlaced{Container: "i-u1", Generation: 1, Node: "n1"})
	f.must(&state.ContainerReported{Container: "i-u1", Node: "n1", Generation: 1, Seq: 1, Done: true,
		State: state.Failed, Time: t0})
	own := f.must(wanted("u1")).(state.Instance)
	require.Equal(t, "i-u1", own.ID)
	require.True(t, own.Status.Pending(), "it is tried again")
}

func TestInstanceWanted_Refused(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.ContainerCreated{Container: container("c1")})
	f.refused(fault.NotFound, wanted("u1")) // its visitors share it

	f = newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.MaxInstances = 0 })
	one := int64(1)
	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: &one}, At: t0})
	f.must(wanted("u1"))
	f.refused(fault.Conflict, wanted("u2"))
	require.Equal(t, []string{"i-u1"}, f.instances())
}

func TestInstanceWanted_OfManyApps(t *testing.T) {
	f := newFixture(t)
	f.visited(nil)
	other := container("c2")
	other.Instances = spec.PerUser
	f.must(&state.ContainerCreated{Container: other})
	f.must(wanted("u1"))
	second := wanted("u1")
	second.Container, second.ID, second.MaxOwn = "c2", "second", 1
	f.refused(fault.Conflict, second)
	second.MaxOwn = 2
	f.must(second)
}

// TestActionsOnOwnInstances does to a container what people do while two visitors have instances, of which one is
// placed.
func TestActionsOnOwnInstances(t *testing.T) {
	for action, want := range map[state.Action]state.State{
		state.Stop: state.Exited, state.Restart: state.Running, state.Start: "", state.Pause: "",
	} {
		t.Run(string(action), func(t *testing.T) {
			f := newFixture(t)
			f.visited(nil)
			f.must(wanted("u1"))
			f.runs("i-u1")
			f.must(wanted("u2"))
			act := &state.ActionRequested{Container: "c1", Action: action, User: "ana", Time: t0}
			if want == "" {
				f.refused(fault.Conflict, act)
				require.Len(t, f.instances(), 2)
				return
			}
			f.must(act)
			c, _ := f.container("c1")
			require.Equal(t, want, c.Status.State)
			require.False(t, c.Status.Pending())
			require.Equal(t, []string{"i-u1"}, f.instances(), "the other one was nowhere yet")
			f.gone("i-u1")
			require.Empty(t, f.instances())
			require.Zero(t, f.usage("n1"))
			_, there := f.container("c1")
			require.True(t, there)
			f.must(wanted("u1"))
		})
	}
}

func TestDeletingAContainerWithOwnInstances(t *testing.T) {
	remove := map[string]state.Command{
		"container": &state.ActionRequested{Container: "c1", Action: state.Delete, User: "ana", Time: t0},
		"project":   &state.ProjectDeleted{ID: "p1", User: "ana", At: t0},
	}
	for name, command := range remove {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.visited(nil)
			f.must(wanted("u1"))
			f.runs("i-u1")
			f.must(command)
			c, there := f.container("c1")
			require.True(t, there, "it is there as long as a Docker host has something of it")
			require.Equal(t, "deleting", c.Status.Shown().String())
			f.refused(fault.Conflict, wanted("u2"))
			f.gone("i-u1")
			_, there = f.container("c1")
			require.False(t, there)
			_, there = f.instance("i-u1")
			require.False(t, there)
		})
	}
	f := newFixture(t)
	f.visited(nil)
	f.must(remove["container"])
	_, there := f.container("c1")
	require.False(t, there, "nobody has an instance")
}

func TestUpdatingAContainerWithOwnInstances(t *testing.T) {
	f := newFixture(t)
	f.visited(nil)
	f.must(wanted("u1"))
	f.runs("i-u1")
	update := func(change func(*spec.Spec)) *state.ContainerUpdated {
		c, _ := f.container("c1")
		change(&c.Spec)
		return &state.ContainerUpdated{Container: "c1", Spec: c.Spec, Secrets: c.Secrets, Seen: c.ModifiedAt,
			User: "ana", Time: c.ModifiedAt.Add(time.Second)}
	}
	f.must(update(func(s *spec.Spec) { s.InactivityMinutes = 20 }))
	own, _ := f.instance("i-u1")
	require.Equal(t, 20, own.Spec.InactivityMinutes)
	require.False(t, own.Status.Pending(), "it goes on")

	f.refused(fault.Invalid, update(func(s *spec.Spec) { s.Instances = "" }))

	f.must(update(func(s *spec.Spec) { s.ReservedMilliCPUs = 700 }))
	own, _ = f.instance("i-u1")
	require.Equal(t, state.Delete, own.Status.Action)
	f.gone("i-u1")
	require.Zero(t, f.usage("n1"), "what it took by its old definition is free")
}

// TestAContainerChangesItsInstances from one for all visitors to own ones and back.
func TestAContainerChangesItsInstances(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.placed("c1", nil)
	change := func(to spec.Mode) *state.ContainerUpdated {
		c, _ := f.container("c1")
		c.Spec.Instances = to
		return &state.ContainerUpdated{Container: "c1", Spec: c.Spec, Seen: c.ModifiedAt, Time: c.ModifiedAt.Add(1)}
	}
	f.refused(fault.Invalid, change(spec.PerUser))
	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0})
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: 2, Seq: 1, Done: true,
		State: state.Exited, DockerID: "d1", Time: t0})
	f.must(change(spec.PerUser))
	c, _ := f.container("c1")
	require.Empty(t, c.Primary, "what is left on the Docker host is removed there")
	f.must(wanted("u1"))
	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0})
	f.must(change(""))
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
	c, _ = f.container("c1")
	require.True(t, c.Status.Pending(), "a Docker host is to start it")
}

func TestVolumesOfVisitorsStay(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.Volumes = []spec.VolumeMount{{Name: "work-{user}", Path: "/work"}} })
	user := "0e2c8a1e-6d1f-4d55-8f0e-2f1f1f1f1f1f"
	f.must(&state.UserCreated{User: state.User{ID: user, Name: "ben", Active: true}})
	f.must(wanted(user))
	f.runs("i-" + user)
	f.must(&state.ActionRequested{Container: "i-" + user, Action: state.Delete, User: "ana", Time: t0})
	own, _ := f.instance("i-" + user)
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		volumes, err := tx.OwnVolumes(&own)
		require.Empty(t, volumes, "none goes with the instance")
		return err
	}))
	f.gone("i-" + user)
	f.refused(fault.Conflict, &state.VolumeGivenUp{Project: "p1", Name: "work-" + user, Node: "n1"})
	own = f.must(wanted(user)).(state.Instance)
	require.NoError(t, f.store.View(func(tx *state.Tx) error {
		homes, err := tx.HomesOf(&own)
		require.Equal(t, []string{"n1"}, homes, "the next one goes to where the work is")
		return err
	}))
}

func TestTheMaximumOfInstancesHolds(t *testing.T) {
	f := newFixture(t)
	f.visited(func(c *state.FlatContainer) { c.MaxInstances = 10 })
	full := 0
	for i := range 200 {
		if f.apply(wanted(fmt.Sprint("u", i))).Err != nil {
			full++
		}
	}
	require.Equal(t, 190, full)
	require.Len(t, f.instances(), 10)
}

// TestTheQueueForInstances has three visitors wait for a place of two, of whom one closes the page.
func TestTheQueueForInstances(t *testing.T) {
	f := newFixture(t)
	f.visited(nil)
	f.must(wanted("u1"))
	f.must(wanted("u2"))
	await := func(user string, after time.Duration) {
		f.must(&state.InstanceAwaited{Container: "c1", User: user, At: t0.Add(after)})
	}
	turn := func(user string, after time.Duration) (turn state.Turn) {
		c, _ := f.container("c1")
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) {
			turn, err = tx.TurnFor(&c, user, nil, t0.Add(after))
			turn.Seen = time.Time{}
			return err
		}))
		return turn
	}
	await("first", 0)
	await("gone", time.Second)
	await("last", 2*time.Second)
	require.Equal(t, state.Turn{Ahead: 2}, turn("last", 3*time.Second))
	require.Equal(t, state.Turn{Ahead: 3}, turn("new", 3*time.Second))
	await("first", 20*time.Second)
	await("last", 21*time.Second)
	require.Equal(t, state.Turn{Ahead: 1}, turn("last", 40*time.Second), "who has closed the page doesn't count")

	f.must(&state.ActionRequested{Container: "i-u1", Action: state.Delete, User: "ana", Time: t0})
	late := wanted("last")
	late.Time = t0.Add(40 * time.Second)
	f.refused(fault.Conflict, late)
	first := wanted("first")
	first.Time = late.Time
	f.must(first)
	require.Equal(t, state.Turn{}, turn("last", 40*time.Second))
	f.must(&state.ActionRequested{Container: "i-u2", Action: state.Delete, User: "ana", Time: t0})
	f.must(late)

	f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, User: "ana", Time: t0})
	f.refused(fault.NotFound, &state.InstanceAwaited{Container: "c1", User: "first", At: t0})
}

func TestInstance_OfAContainerThatBecameShared(t *testing.T) {
	for _, started := range []bool{false, true} {
		f := newFixture(t)
		f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
		f.visited(nil)
		f.must(wanted("u1"))
		f.runs("i-u1")
		f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, Time: t0})
		f.must(&state.ContainerUpdated{Container: "c1", Spec: container("c1").Spec, Time: t0})
		if started {
			f.start("c1", "docker")
		}
		f.must(&state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0})
		if started {
			f.gone("i-u1")
			f.gone("c1") // the record must exist until its own host reports
		}
		require.Empty(t, f.instances())
		require.Zero(t, f.usage("n1"))
	}
}
