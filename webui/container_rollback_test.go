package webui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/managertest"
	"kiosc/manager/service/apps"
)

func TestRollbackPage_PinsTheImage(t *testing.T) {
	s := newSite(t)
	id := s.WithUpdatedImage("App")
	rollback, history, detail := "/containers/rollback/"+id, "/containers/history/"+id, "/containers/detail/"+id
	page := s.get("contributor", history).body
	require.Regexp(t, `(?s)>bbbbbbbbbbbb<.*"Changes">Image digest<.*>aaaaaaaaaaaa<.*`+rollback+`\?revision=1`, page)
	require.NotContains(t, page, "?revision=2")
	page = s.get("contributor", rollback+"?revision=1").body
	for _, part := range []string{managertest.OldDigest, ">bbbbbbbbbbbb<", "The app restarts.",
		"volumes and secret values are not rolled back", `name="current_revision" value="2"`} {
		require.Contains(t, page, part)
	}
	for _, revision := range []string{"0", "3", "-1", "x"} {
		require.Equal(t, http.StatusNotFound, s.get("contributor", rollback+"?revision="+revision).status)
	}

	fields := []string{"revision", "1", "current_revision", "2"}
	require.Equal(t, http.StatusFound, s.post("contributor", rollback, fields...).status)
	again := s.post("contributor", rollback, fields...)
	require.Equal(t, http.StatusConflict, again.status)
	require.Contains(t, again.body, "already been rolled back to revision 1")
	require.Contains(t, s.get("contributor", history).body, "Rollback to revision 1")

	s.ReportKept(id, "the image is gone")
	require.Regexp(t, `(?s)the image is gone.*The restart failed.*pinned the image to aaaaaaaaaaaa`,
		s.get("contributor", detail).body)
	require.NotRegexp(t, "the image is gone|pinned", s.get("guest", detail).body)
	s.Do(&state.ActionRequested{Container: id, Action: state.Restart, NewImage: true})
	require.NotRegexp(t, "restart failed|pinned", s.get("contributor", detail).body)
}

func TestRollbackPage_AsksForMissingSecrets(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.Edit(id, func(s *spec.Spec) { s.Environment, s.SecretKeys = []byte(`{"C":"x"}`), []string{"C"} })
	rollback := "/containers/rollback/" + id
	require.Regexp(t, `(?s)No image was recorded.*stays stopped.*will be deleted: C.*name="secret.B" type="password"`,
		s.get("owner", rollback).body)
	empty := s.post("owner", rollback, "revision", "1", "current_revision", "2", "secret.B", "")
	require.Equal(t, http.StatusBadRequest, empty.status)
	require.Contains(t, empty.body, "Enter a value for: B.")

	s.Edit(id, func(s *spec.Spec) { s.Description = "Concurrent edit" })
	stale := s.post("owner", rollback, "revision", "1", "current_revision", "2", "secret.B", "hunter2")
	require.Equal(t, http.StatusConflict, stale.status)
	require.Contains(t, stale.body, "Concurrent edit")
	require.NotContains(t, stale.body, "hunter2")
	done := s.post("owner", rollback, "revision", "1", "current_revision", "3", "secret.B", "hunter2")
	require.Equal(t, http.StatusFound, done.status)
	c, _ := s.Read(id)
	require.NotEmpty(t, c.Container.Secrets["B"])
}

func TestInstancesPage_ShowsRevisions(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.OwnInstance(id, "guest")
	require.Contains(t, s.get("owner", "/containers/instances/"+id).body, ">Revision 2<")
}

func TestPrune_KeepsUntaggedImagesThatAppsNeed(t *testing.T) {
	s := newDocker(t)
	id := s.WithUpdatedImage("Moving")
	s.cluster.stock.Images = []wire.DockerImage{
		{ID: managertest.OldDigest[:20]},
		{ID: "sha256:other-id", Digests: []string{"nginx@" + managertest.NewDigest}},
	}
	prunable := func() (list []bool) {
		hosts, err := s.Service.Site.Docker(t.Context(), s.admin(), true)
		require.NoError(t, err)
		for _, host := range hosts {
			if host.ID == dockerID {
				list = append(list, host.Images[0].Prunable, host.Images[1].Prunable)
			}
		}
		return list
	}
	require.Equal(t, []bool{true, false}, prunable())
	_, err := s.Service.Apps.Rollback(t.Context(), s.admin(), id, apps.RollbackInput{})
	require.NoError(t, err)
	require.Equal(t, []bool{false, false}, prunable())
	s.ReportImage(id, managertest.OldDigest)
	require.Equal(t, []bool{false, true}, prunable())
}

func TestRollbackPage_WarnsOfPerUserInstances(t *testing.T) {
	s := newSite(t)
	id := s.Container("App")
	s.OwnInstance(id, "guest")
	s.Edit(id, func(s *spec.Spec) { s.Command = "serve" })
	require.Contains(t, s.get("owner", "/containers/rollback/"+id).body, "All per-user instances are removed.")
}
