package state_test

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed/amount"
)

// TestSplit_RandomLifeCycles_Whole migrates one container at a random point of its life. Sequences of all commands
// rarely reach rolling updates or mode changes.
func TestSplit_RandomLifeCycles_Whole(t *testing.T) {
	migrated, outdated := 0, 0
	for seed := range amount.Of(t, 60, 6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			l := randomLife{newFixture(t), rand.New(rand.NewPCG(uint64(seed), 0))}
			l.must(&state.FeatureLevelReached{Level: state.FeatureLevel(seed) % state.ReleaseA3110a68})
			l.run(100)
			before := l.all()
			l.must(&state.FeatureLevelReached{Level: state.KnownLevel})
			after := l.all()
			require.Len(t, after, len(before))
			c, _ := l.container("c1")
			for i, in := range after {
				if migrated++; in.Revision != c.Revision {
					outdated++
				}
				in.Revision, in.Spec.Volumes = 0, before[i].Spec.Volumes
				require.Equal(t, before[i], in)
			}
			l.run(100)
			l.deleteProject()
		})
	}
	t.Logf("migrated %d instances, %d of them outdated", migrated, outdated)
	require.Positive(t, migrated)
}

// randomLife acts as the users and the Docker host of container c1.
type randomLife struct {
	*fixture
	*rand.Rand
}

func anyOf[T any](l randomLife, values ...T) T { return values[l.IntN(len(values))] }

func (l randomLife) all() (list []state.Instance) {
	require.NoError(l, l.store.View(func(tx *state.Tx) (err error) {
		list, err = tx.InstancesIn("p1")
		return err
	}))
	return list
}

// run fails if a command would stop a manager. Commands may be rejected.
func (l randomLife) run(steps int) {
	for range steps {
		all := l.all()
		c, exists := l.container("c1")
		switch n := l.IntN(12); {
		case !exists:
			created := container("c1")
			l.changeMode(&created.Spec)
			l.apply(&state.ContainerCreated{Container: created})
		case n < 3:
			l.update(&c)
		case n < 5:
			l.request("c1")
		case n < 6 || len(all) == 0:
			visit := wanted(anyOf(l, "u1", "u2", "u3"))
			visit.ID = fmt.Sprint("i", l.index)
			l.apply(visit)
		case n < 7:
			l.request(anyOf(l, all...).ID)
		default:
			l.finish(anyOf(l, all...), l.IntN(5) == 0)
		}
	}
}

func (l randomLife) changeMode(s *spec.Spec) {
	s.Instances, s.Replicas, s.MinInstances, s.Volumes = "", 0, 0, nil
	switch l.IntN(4) {
	case 0:
		s.Replicas = 2 + l.IntN(2)
	case 1:
		s.Instances, s.MinInstances = spec.PerUser, 1
	case 2:
		s.Instances, s.Volumes = spec.PerUser, []spec.VolumeMount{{Name: "home-{user}", Path: "/home"}}
	}
}

func (l randomLife) update(c *state.Container) {
	update := l.updated(anyOf(l, l.changeMode,
		func(s *spec.Spec) { s.Tag = fmt.Sprint(l.IntN(3)) },
		func(s *spec.Spec) { s.Description = fmt.Sprint(l.index) }))
	if c.Revision > 0 && l.IntN(4) == 0 {
		require.NoError(l, l.store.View(func(tx *state.Tx) error {
			all, err := tx.RevisionsOf(c)
			r := anyOf(l, all...)
			update.Restores, update.Spec = r.Number, r.Spec
			return err
		}))
	}
	l.apply(update)
}

func (l randomLife) request(id string) {
	action := anyOf(l, state.Start, state.Start, state.Restart, state.Stop, anyOf(l, state.Pause, state.Delete))
	l.apply(&state.ActionRequested{Container: id, Action: action, Time: t0})
}

func (l randomLife) finish(in state.Instance, fails bool) {
	if !in.Status.Pending() {
		return
	}
	if in.Node == "" {
		l.apply(&state.ContainerPlaced{Container: in.ID, Generation: in.Status.Generation, Node: "n1"})
	}
	report := &state.ContainerReported{Container: in.ID, Node: "n1", Generation: in.Status.Generation, Seq: 1,
		Done: true, State: in.Status.Expected(), DockerID: fmt.Sprint("d", l.index),
		ImageID: anyOf(l, "sha256:1", "sha256:2"), Time: t0}
	if fails {
		report.State = state.Failed
	}
	l.must(report)
}

func (l randomLife) deleteProject() {
	l.must(&state.ProjectDeleted{ID: "p1", At: t0})
	for _, in := range l.all() {
		l.finish(in, false)
	}
	require.NoError(l, l.store.View(func(tx *state.Tx) error {
		left, err := tx.InstancesOn("n1")
		require.Empty(l, left)
		require.Zero(l, tx.PendingCount())
		return err
	}))
	_, exists := l.container("c1")
	require.False(l, exists)
}
