package state_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
)

func (f *fixture) secondProject() *state.ContainerMoved {
	f.must(&state.FeatureLevelReached{Level: state.KnownLevel})
	f.must(&state.ProjectCreated{Project: state.Project{ID: "p2", Title: "Rats", Type: state.TypeProject}, Owner: "u1"})
	return &state.ContainerMoved{Container: "c1", From: "p1", To: "p2", Time: t0,
		Arrival: state.Event{ID: "arrival", Project: "p2", Time: t0}}
}

func TestContainerMoved_LeavesLinksAndImagesBehind(t *testing.T) {
	f := newFixture(t)
	move := f.secondProject()
	f.placed("c1", nil)
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: 1, Seq: 2, Done: true,
		State: state.Running, DockerID: "d1", ImageID: "sha256:private", Time: t0})
	f.must(&state.LinkCreated{Link: link("l1")})
	f.refused(fault.Conflict, move)
	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0})
	f.must(&state.ContainerReported{Container: "c1", Node: "n1", Generation: 2, Seq: 1, Done: true,
		State: state.Exited, DockerID: "d1", Time: t0})
	f.must(move)

	c, _ := f.container("c1")
	require.Equal(t, []string{"p2", "p2", ""}, []string{c.Project, c.Primary.Project, c.Primary.Node})
	require.Empty(t, f.links())
	f.view(func(tx *state.Tx) error {
		use, err := tx.ImageUseOf("p2")
		require.Len(t, use.Names, 1)
		require.Empty(t, use.Exact)
		return err
	})
	require.Zero(t, f.revisions("c1")[0].Resolved)
	f.refused(fault.NotFound, move)
	f.must(&state.ActionRequested{Container: "c1", Action: state.Start, User: "ana", Time: t0})
	require.Zero(t, f.used("p1"))
	require.EqualValues(t, 1, f.used("p2").Running)
}

func TestContainerMoved_WaitsForPerUserInstances(t *testing.T) {
	f := newFixture(t)
	move := f.secondProject()
	f.visited(nil)
	f.must(wanted("u1"))
	f.runs("i-u1")
	f.must(&state.ActionRequested{Container: "c1", Action: state.Stop, User: "ana", Time: t0})
	f.refused(fault.Conflict, move)
	own, _ := f.instance("i-u1")
	require.Equal(t, state.Delete, own.Status.Action)
	f.gone("i-u1")
	f.must(move)
	f.must(wanted("u1"))
	own, _ = f.instance("i-u1")
	require.Equal(t, "p2", own.Project)
}

func TestContainerMoved_SharesNoTitleOrVolume(t *testing.T) {
	data := []spec.VolumeMount{{Name: "data", Path: "/data"}}
	for name, clash := range map[string]func(*state.FlatContainer){
		"title":  func(c *state.FlatContainer) { c.Title = container("c1").Title },
		"volume": func(c *state.FlatContainer) { c.Volumes = data },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			move, moved, neighbor := f.secondProject(), container("c1"), container("c2")
			moved.Volumes, neighbor.Project = data, "p2"
			clash(&neighbor)
			f.must(&state.ContainerCreated{Container: moved})
			f.must(&state.ContainerCreated{Container: neighbor})
			require.ErrorContains(t, f.apply(move).Err, name)
			c, _ := f.container("c1")
			require.Equal(t, "p1", c.Project)
		})
	}
}
