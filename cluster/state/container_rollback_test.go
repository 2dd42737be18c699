package state_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

// revisionLife runs c1 in one instance mode. Its Docker host resolves every image name to latest.
type revisionLife struct {
	*fixture
	latest string
}

func inEachMode(t *testing.T, level state.FeatureLevel, test func(l *revisionLife)) {
	for name, mode := range map[string]func(*state.FlatContainer){
		"single":   func(*state.FlatContainer) {},
		"replicas": func(c *state.FlatContainer) { c.Replicas = 2 },
		"per user": func(c *state.FlatContainer) { c.Instances, c.MinInstances = spec.PerUser, 1 },
		"seats":    func(c *state.FlatContainer) { c.Instances, c.Seats, c.MinInstances = spec.Seats, 2, 1 },
	} {
		t.Run(name, func(t *testing.T) {
			l := &revisionLife{newFixture(t), "a"}
			l.must(&state.FeatureLevelReached{Level: level})
			l.made("c1", mode)
			l.do(action(state.Start))
			test(l)
		})
	}
}

func action(a state.Action) *state.ActionRequested {
	if a == state.UpdateImage {
		return &state.ActionRequested{Container: "c1", Action: state.Restart, NewImage: true, User: "ana", Time: t0}
	}
	return &state.ActionRequested{Container: "c1", Action: a, User: "ana", Time: t0}
}

func (l *revisionLife) all() (list []state.Instance) {
	require.NoError(l, l.store.View(func(tx *state.Tx) (err error) {
		list, err = tx.InstancesOf("c1")
		return err
	}))
	return list
}

// do applies a command, and then acts as the leader and the Docker host until nothing is pending.
func (l *revisionLife) do(c state.Command) {
	l.Helper()
	l.must(c)
	for range 50 {
		for _, id := range l.leaving() {
			l.leave(id)
		}
		all := l.all()
		i := slices.IndexFunc(all, func(in state.Instance) bool { return in.Status.Pending() })
		if i < 0 {
			return
		}
		in := all[i]
		r := &state.ContainerReported{Container: in.ID, Node: "n1", Generation: in.Status.Generation, Seq: 1,
			Done: true, State: in.Status.Expected(), DockerID: fmt.Sprint("d", l.index), ImageDigest: l.latest,
			Time: t0}
		if exact, ok := in.ExactImage(); ok {
			r.ImageDigest = exact.Digest
		}
		if r.ImageID = "id of " + r.ImageDigest; in.Status.Starting() && in.Spec.Tag == "broken" {
			r.State = state.Failed
		}
		l.must(&state.ContainerPlaced{Container: in.ID, Generation: in.Status.Generation, Node: "n1"})
		l.must(r)
	}
	l.Fatal("the instances do not converge")
}

func (l *revisionLife) rollback(number uint64) *state.ContainerUpdated {
	all := l.revisions("c1")
	i := slices.IndexFunc(all, func(r state.Revision) bool { return r.Number == number })
	c := l.updated(func(s *spec.Spec) { *s = all[max(i, 0)].Spec })
	c.Restores = number
	return c
}

// requireRuns checks "revision tag digest" of every instance and of the current revision.
func (l *revisionLife) requireRuns(want string) {
	l.Helper()
	require.NotEmpty(l, l.all())
	for _, in := range l.all() {
		require.True(l, in.Serves())
		require.Equal(l, want, fmt.Sprint(in.Revision, " ", in.Spec.Tag, " ", in.Status.Used.Digest))
	}
	r := l.revisions("c1")[0]
	require.Equal(l, want, fmt.Sprint(r.Number, " ", r.Tag, " ", r.Resolved.Digest))
}

func TestRevisions_RecordEachImage(t *testing.T) {
	inEachMode(t, state.KnownLevel, func(l *revisionLife) {
		l.requireRuns("1 1 a")
		first := l.revisions("c1")[0]
		l.do(action(state.UpdateImage))
		l.requireRuns("1 1 a")
		l.latest = "b"
		l.do(l.updated(func(s *spec.Spec) { s.Title = "Renamed" }))
		l.requireRuns("2 1 a")
		l.do(action(state.UpdateImage))
		l.requireRuns("3 1 b")
		l.latest = "c"
		l.do(l.update("c1", "2"))
		l.requireRuns("4 2 c")
		l.latest = "d"
		l.do(action(state.Restart))
		l.requireRuns("4 2 c")
		require.Equal(l, first, l.revisions("c1")[3])
	})
}

func TestRollback_PinsTheImageUntilItIsUpdated(t *testing.T) {
	inEachMode(t, state.KnownLevel, func(l *revisionLife) {
		l.do(l.updated(func(s *spec.Spec) { s.PullPolicy = spec.PullAlways }))
		l.latest = "b"
		l.do(action(state.Restart))
		l.requireRuns("3 1 b")
		l.do(l.rollback(2))
		l.requireRuns("4 1 a")
		l.do(action(state.Stop))
		l.do(l.updated(func(s *spec.Spec) { s.Port = 81 }))
		l.do(action(state.Start))
		l.requireRuns("5 1 a")
		l.do(action(state.UpdateImage))
		l.requireRuns("6 1 b")
	})
}

func TestRollback_RecoversFromAFailedUpdate(t *testing.T) {
	inEachMode(t, state.KnownLevel, func(l *revisionLife) {
		l.latest = "b"
		l.do(l.update("c1", "broken"))
		l.refused(fault.NotFound, l.rollback(9))
		back := l.rollback(1)
		l.do(back)
		l.requireRuns("3 1 a")
		l.refused(fault.Conflict, back)
	})
}

func TestRollback_LeavesAStoppedAppStopped(t *testing.T) {
	inEachMode(t, state.KnownLevel, func(l *revisionLife) {
		l.latest = "b"
		l.do(action(state.UpdateImage))
		l.do(action(state.Stop))
		l.do(l.rollback(1))
		c, _ := l.container("c1")
		require.Equal(l, "exited", c.Status.Shown().String())
		l.do(action(state.Start))
		l.requireRuns("3 1 a")
	})
}

func TestRollback_ReturnsToTheImageFromBeforeTheUpgrade(t *testing.T) {
	inEachMode(t, 4, func(l *revisionLife) {
		l.latest = "b"
		l.do(l.update("c1", "2"))
		l.do(&state.FeatureLevelReached{Level: state.KnownLevel})
		l.requireRuns("2 2 b")
		l.latest = "c"
		l.do(action(state.UpdateImage))
		l.do(l.rollback(2))
		l.requireRuns("4 2 b")
	})
}

func TestRevisions_AreKeptWhileAnInstanceRunsThem(t *testing.T) {
	for _, level := range []state.FeatureLevel{4, state.KnownLevel} {
		l := &revisionLife{newFixture(t), "a"}
		l.must(&state.FeatureLevelReached{Level: level})
		l.made("c1", func(c *state.FlatContainer) { c.Replicas = 1 })
		l.do(action(state.Start))
		old := l.all()[0].ID
		for port := range state.MaxRevisions + 5 {
			l.do(l.updated(func(s *spec.Spec) { s.Tag, s.Port = "broken", 1000+port }))
		}
		l.do(&state.FeatureLevelReached{Level: state.KnownLevel})
		l.do(l.updated(func(s *spec.Spec) { s.Title = "Renamed" }))
		in, _ := l.instance(old)
		require.Equal(t, 80, in.Spec.Port, "the old replica still listens on its own port")
		l.do(l.rollback(in.Revision))
		require.Equal(t, "a", l.all()[0].Status.Used.Digest)
		l.do(l.update("c1", "2"))
		require.Len(t, l.revisions("c1"), state.MaxRevisions)
	}
}

func TestModeChange_ContinuesGenerationAndPlacement(t *testing.T) {
	l := &revisionLife{newFixture(t), "a"}
	l.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	l.made("c1", nil)
	l.do(action(state.Start))
	l.do(action(state.Stop))
	before := l.all()[0]
	l.do(l.updated(func(s *spec.Spec) { s.Replicas, s.Tag = 2, "broken" }))
	require.Empty(t, l.all())
	l.do(action(state.Start))
	l.do(l.rollback(1))
	l.requireRuns("3 1 a")
	require.Len(t, l.all(), 1, "the failed replicas are removed")
	require.Greater(t, l.all()[0].Status.Generation, before.Status.Generation)
	require.Greater(t, l.all()[0].Placement, before.Placement)
}
