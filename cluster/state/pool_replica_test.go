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

// replicated makes a container c1 with replicas and starts it.
func (f *fixture) replicated(replicas int) {
	f.Helper()
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	c := container("c1")
	c.Replicas = replicas
	f.must(&state.ContainerCreated{Container: c})
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
}

// waiting are the instances of c1 that a Docker host has something to do for.
func (f *fixture) waiting() (ids []string) {
	f.Helper()
	for _, id := range f.instances() {
		if one, _ := f.instance(id); one.Status.Pending() {
			ids = append(ids, id)
		}
	}
	return ids
}

// turnsOut reports how the start of an instance has ended.
func (f *fixture) turnsOut(id string, to state.State) {
	f.Helper()
	own, ok := f.instance(id)
	require.True(f, ok)
	f.must(&state.ContainerPlaced{Container: id, Generation: own.Status.Generation, Node: "n1"})
	f.must(&state.ContainerReported{Container: id, Node: "n1", Generation: own.Status.Generation, Seq: 1, Done: true,
		State: to, DockerID: "docker of " + id, Time: t0})
}

// leaving are the instances that are replaced.
func (f *fixture) leaving() (ids []string) {
	f.Helper()
	require.NoError(f, f.store.View(func(tx *state.Tx) error {
		list, err := tx.Leaving()
		for _, c := range list {
			ids = append(ids, c.ID)
		}
		return err
	}))
	return ids
}

// leave does what the leader does with a replaced instance that nobody visits.
func (f *fixture) leave(id string) {
	f.Helper()
	f.must(&state.InstanceClosed{Instance: id, At: t0})
	own, _ := f.instance(id)
	f.must(&state.ActionScheduled{Container: id, Generation: own.Status.Generation, Seen: own.Status.State,
		Action: state.Delete, At: t0})
	f.gone(id)
}

func (f *fixture) updated(change func(*spec.Spec)) *state.ContainerUpdated {
	c, _ := f.container("c1")
	change(&c.Spec)
	return &state.ContainerUpdated{Container: "c1", Spec: c.Spec, Secrets: c.Secrets, Seen: c.ModifiedAt, User: "ana",
		Time: c.ModifiedAt.Add(time.Second)}
}

func TestReplicas(t *testing.T) {
	f := newFixture(t)
	f.replicated(3)
	require.Len(t, f.waiting(), 3)
	c, _ := f.container("c1")
	require.Equal(t, "starting", c.Status.Shown().String())
	first := f.instances()[0]
	f.runs(first)
	c, _ = f.container("c1")
	require.Equal(t, "running", c.Status.Shown().String(), "one is enough for visitors")

	f.must(&state.ActionRequested{Container: first, Action: state.Delete, User: "ana", Time: t0})
	require.Len(t, f.instances(), 4, "another one takes its place")
	f.gone(first)
	for _, id := range f.instances() {
		f.runs(id)
	}
	f.refused(fault.Conflict, &state.ActionRequested{Container: f.instances()[0], Action: state.Stop, User: "ana",
		Time: t0})

	f.must(f.updated(func(s *spec.Spec) { s.Replicas = 4 }))
	require.Len(t, f.waiting(), 1, "the others go on")
	f.must(f.updated(func(s *spec.Spec) { s.Replicas = 2 }))
	require.Len(t, f.leaving(), 2)
	for _, id := range f.leaving() {
		own, _ := f.instance(id)
		if own.Status.State != state.Running {
			f.runs(id)
		}
		f.leave(id)
	}
	require.Len(t, f.instances(), 2)

	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0})
	for _, id := range f.instances() {
		f.gone(id)
	}
	c, _ = f.container("c1")
	require.Equal(t, state.Exited, c.Status.State)
	require.Empty(t, f.instances())
	f.must(f.updated(func(s *spec.Spec) { s.Replicas = 0 }))
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
	require.Empty(t, f.instances(), "the container itself is started")
}

// TestAnUpdateReplacesOneReplicaAfterTheOther by a new image, and a second update before the first is through.
func TestAnUpdateReplacesOneReplicaAfterTheOther(t *testing.T) {
	f := newFixture(t)
	f.replicated(3)
	before := f.instances()
	for _, id := range before {
		f.runs(id)
	}
	f.must(f.updated(func(s *spec.Spec) { s.Tag = "2" }))
	for range before {
		c, _ := f.container("c1")
		require.Equal(t, "restarting", c.Status.Shown().String())
		next := f.waiting()
		require.Len(t, next, 1)
		require.Empty(t, f.leaving(), "none leaves before a new one answers")
		f.runs(next[0])
		require.Len(t, f.instances(), 4, "the next one waits until the replaced one is gone")
		require.Len(t, f.leaving(), 1)
		require.Subset(t, before, f.leaving())
		f.leave(f.leaving()[0])
	}
	c, _ := f.container("c1")
	require.Equal(t, "running", c.Status.Shown().String())
	require.Len(t, f.instances(), 3)
	require.Empty(t, f.waiting())
}

// TestAnUpdateStopsAtAReplicaThatFails and goes on with the next one.
func TestAnUpdateStopsAtAReplicaThatFails(t *testing.T) {
	f := newFixture(t)
	f.replicated(2)
	before := f.instances()
	for _, id := range before {
		f.runs(id)
	}
	f.must(f.updated(func(s *spec.Spec) { s.Tag = "broken" }))
	broken := f.waiting()[0]
	f.turnsOut(broken, state.Failed)
	require.Empty(t, f.leaving())
	require.Empty(t, f.waiting())
	c, _ := f.container("c1")
	require.Equal(t, "running", c.Status.Shown().String())
	require.Contains(t, c.Status.Reason, "The rolling update was stopped")

	f.must(f.updated(func(s *spec.Spec) { s.Tag = "2" }))
	for range before {
		for _, id := range f.waiting() {
			if own, _ := f.instance(id); own.Status.Action == state.Delete {
				require.Equal(t, broken, id)
				f.gone(id)
			} else {
				f.runs(id)
			}
		}
		require.Subset(t, before, f.leaving())
		f.leave(f.leaving()[0])
	}
	require.Len(t, f.instances(), 2)
	c, _ = f.container("c1")
	require.Empty(t, c.Status.Reason)
}

func TestReplicas_WhereAQuotaIsInTheWay(t *testing.T) {
	f := newFixture(t)
	two := int64(2)
	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: &two}, At: t0})
	f.replicated(3)
	require.Len(t, f.instances(), 2)
	c, _ := f.container("c1")
	require.Contains(t, c.Status.Reason, "quota")
	untended := func() (ids []string) {
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) {
			ids, err = tx.Unreconciled(t0)
			return err
		}))
		return ids
	}
	require.Equal(t, []string{"c1"}, untended())
	f.must(&state.QuotaSet{Project: "p1", At: t0})
	f.must(&state.PoolReconciled{Container: "c1", At: t0})
	require.Len(t, f.instances(), 3)
	require.Empty(t, untended())
}

// An error that is only returned has the current wording at any level, but a pool also stores it.
func TestReplicas_StoreTheReleasedRefusalBelowLevel6(t *testing.T) {
	f := newFixture(t)
	f.must(&state.FeatureLevelReached{Level: 5})
	f.must(&state.QuotaSet{Project: "p1", Quota: state.Quota{Running: count(1)}, At: t0})
	f.made("c1", func(c *state.FlatContainer) { c.Replicas = 2 })
	f.made("c2", nil)
	require.NoError(t, f.act("c1", state.Start).Err)
	c, _ := f.container("c1")
	require.Equal(t, "The quota of this project is used up: 1 of 1 containers run or start. Stop a container that "+
		"nobody needs, or ask the people who run this site for more.", c.Status.Reason)
	require.ErrorContains(t, f.act("c2", state.Start).Err, "The container quota of this project is reached")
}

// TestAVisitorStaysWithAReplica as long as it takes requests, over a new one and until it is closed.
func TestAVisitorStaysWithAReplica(t *testing.T) {
	f := newFixture(t)
	f.replicated(3)
	serves := func(user string) (id string) {
		c, _ := f.container("c1")
		require.NoError(t, f.store.View(func(tx *state.Tx) error {
			one, _, err := tx.InstanceFor(&c, user)
			id = one.ID
			return err
		}))
		return id
	}
	require.Empty(t, serves("u1"))
	all := f.instances()
	f.runs(all[0])
	require.Equal(t, all[0], serves("u1"))
	f.must(&state.AppsAccessed{Accesses: []state.Access{
		{Container: "c1", User: "ana", First: t0, Last: t0, Instance: all[0]},
	}})
	f.runs(all[1])
	f.runs(all[2])
	require.Equal(t, all[0], serves("u1"))
	access := func(instance, from string) {
		f.must(&state.AppsAccessed{Accesses: []state.Access{
			{Container: "c1", User: "ana", First: t0, Last: t0, Instance: instance, From: from},
		}})
	}
	access(all[1], all[0])
	require.Equal(t, all[1], serves("u1"), "the user was diverted")
	access(all[0], "")
	access(all[2], all[0])
	require.Equal(t, all[1], serves("u1"), "late reports move nobody")
	access(all[0], all[1])
	visitors := make(map[string]int)
	for i := range 300 {
		visitors[serves(fmt.Sprint("other", i))]++
	}
	for _, id := range all {
		require.Greater(t, visitors[id], 50, "visitors are spread")
	}

	f.must(f.updated(func(s *spec.Spec) { s.Tag = "2" }))
	for f.runs(f.waiting()[0]); f.leaving()[0] != all[0]; f.runs(f.waiting()[0]) {
		f.leave(f.leaving()[0])
	}
	require.Equal(t, all[0], serves("u1"), "it is replaced, and the visitor still there")
	require.NotEqual(t, all[0], serves("new"))
	f.must(&state.InstanceClosed{Instance: all[0], At: t0})
	require.NotEqual(t, all[0], serves("u1"))
}

// TestAnUpdateStopsAtAReplicaThatNeverAnswers and goes on when it does after all.
func TestAnUpdateStopsAtAReplicaThatNeverAnswers(t *testing.T) {
	f := newFixture(t)
	f.replicated(1)
	before := f.waiting()[0]
	f.runs(before)
	f.must(f.updated(func(s *spec.Spec) { s.Tag = "slow" }))
	slow := f.waiting()[0]
	own, _ := f.instance(slow)
	report := state.ContainerReported{Container: slow, Node: "n1", Generation: own.Status.Generation, Seq: 1,
		Done: true, State: state.Running, DockerID: "d", Silent: true, Began: t0, Time: t0}
	f.must(&state.ContainerPlaced{Container: slow, Generation: own.Status.Generation, Node: "n1"})
	f.must(&report)
	untended := func(after time.Duration) (ids []string) {
		require.NoError(t, f.store.View(func(tx *state.Tx) (err error) {
			ids, err = tx.Unreconciled(t0.Add(after))
			return err
		}))
		return ids
	}
	require.Empty(t, untended(4*time.Minute))
	require.Equal(t, []string{"c1"}, untended(5*time.Minute))
	f.must(&state.PoolReconciled{Container: "c1", At: t0.Add(5 * time.Minute)})
	c, _ := f.container("c1")
	require.False(t, c.Status.Pending())
	require.Equal(t, state.Running, c.Status.State)
	require.Contains(t, c.Status.Reason, "not responded for 5 minutes")
	require.Empty(t, untended(time.Hour), "it is told once")
	require.Empty(t, f.leaving())

	report.Generation, report.Silent, report.Time = 0, false, t0.Add(time.Hour)
	f.must(&report)
	require.Equal(t, []string{before}, f.leaving())
}

func TestReplicas_DeletingAgainRetriesAFailedRemoval(t *testing.T) {
	request := &state.ActionRequested{Container: "c1", Action: state.Delete, Time: t0}
	for name, again := range map[string]state.Command{"container": request, "project": &state.ProjectDeleted{ID: "p1"}} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.replicated(1)
			id := f.instances()[0]
			f.runs(id)
			f.must(request)
			f.turnsOut(id, state.Failed)
			require.Empty(t, f.waiting())

			f.must(again)
			require.Equal(t, []string{id}, f.waiting())
			f.gone(id)
			_, exists := f.container("c1")
			require.False(t, exists)
		})
	}
}
