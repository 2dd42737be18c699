package versions_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/versions"
)

func TestPublish_AppThatWasStoppedAtTheUpgrade(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Level = state.ReleaseA3110a68 - 1
	s.Fill()
	act := func(id string, action state.Action) {
		s.Do(&state.ActionRequested{Container: id, Action: action, Time: time.Now().UTC()})
	}
	stop := func(id string) {
		act(id, state.Stop)
		s.Report(id, state.Exited)
	}
	edit := func(id string) { s.Edit(id, func(def *spec.Spec) { def.Command += " other" }) }
	stopped := func(title string) string {
		id := s.Container(title)
		s.Edit(id, func(def *spec.Spec) {
			def.Repository, def.Tag, def.Environment, def.SecretKeys = spec.DemoRepository, spec.OwnImageTag, nil, nil
		})
		s.Report(id, state.Running)
		stop(id)
		return id
	}
	unchanged, editedBefore, editedAfter, crashing := stopped("A"), stopped("B"), stopped("C"), stopped("D")
	edit(editedBefore)
	s.Do(&state.FeatureLevelReached{Level: state.KnownLevel})
	edit(editedAfter)
	act(crashing, state.Start)
	c, _ := s.Read(crashing)
	s.Do(&state.ContainerPlaced{Container: crashing, Generation: c.Status().Generation, Node: managertest.Host})
	s.Do(&state.ContainerReported{Container: crashing, Node: managertest.Host, Generation: c.Status().Generation,
		Seq: c.Instance.ReportSeq + 1, Done: true, State: state.Running, ImageID: c.Status().Used.ID,
		Closed: &state.ClosedPort{Port: c.Spec().Port}, ImageVolumes: &state.ImageVolumes{}})
	stop(crashing)

	publish := func(app string, revision uint64) error {
		_, err := s.Service.Versions.Publish(t.Context(), auth.Operator(), app,
			versions.Input{Name: "v1", Revision: revision}, nil)
		return err
	}
	const unknown = "Kiosc has no record that it has responded. "
	require.ErrorContains(t, publish(editedBefore, 0), unknown+"Start the app")
	require.ErrorContains(t, publish(editedBefore, 2), unknown+"Roll back to it")
	require.ErrorContains(t, publish(editedAfter, 0), unknown)
	require.ErrorContains(t, publish(crashing, 0), unknown)
	require.NoError(t, publish(unchanged, 0))
	require.NoError(t, publish(editedAfter, 2))
}

func TestPublish_MovedAppHasNoImage(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	app := s.Publishable(s.Project, "App")
	s.Do(&state.ActionRequested{Container: app, Action: state.Stop})
	s.Report(app, state.Exited)
	other := state.Project{ID: "rats", Title: "Rats", Type: state.TypeProject}
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"], Project: other})
	s.Do(&state.ContainerMoved{Container: app, From: s.Project, To: other.ID, Arrival: state.Event{ID: "arrival"}})
	_, err := s.Service.Versions.Plan(auth.Operator(), app, versions.Input{})
	require.ErrorContains(t, err, "no record of its image. Start the app")
}
