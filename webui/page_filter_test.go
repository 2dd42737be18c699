package webui_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/projects"
)

func TestLists_FilterByState(t *testing.T) {
	s := newSite(t)
	ids := map[string]string{"running": s.Running("One"), "stopped": s.Running("Two"), "failed": s.Container("Three")}
	_, err := s.Service.Apps.Act(t.Context(), auth.Operator(), ids["stopped"], state.Stop)
	require.NoError(t, err)
	s.Report(ids["stopped"], state.Exited)
	s.Report(ids["failed"], state.Failed)
	for _, page := range []string{"/apps/", "/project/" + s.Project, "/containers/" + s.Project, "/containerlist/"} {
		for filter, id := range ids {
			body := s.get("owner", page+"?state="+filter).body
			require.Equal(t, 1, strings.Count(body, "data-row="), page+filter)
			require.Contains(t, body, `data-row="`+id)
		}
		require.Equal(t, 3, strings.Count(s.get("owner", page+"?state=unknown").body, "data-row="), page)
		require.Contains(t, s.get("owner", page+"?state=failed&find=One").body, "Clear filter", page)
	}
}

func TestLists_CountACrashAsFailed(t *testing.T) {
	s := newSite(t)
	id := s.Running("App")
	s.Do(&state.ContainerReported{Container: id, Node: managertest.Host, DockerID: managertest.DockerID,
		State: state.Exited, ExitCode: 1, Time: time.Now().UTC()})
	for _, page := range []string{"/apps/", "/containers/" + s.Project} {
		require.Contains(t, s.get("owner", page+"?state=failed").body, `data-row="`+id, page)
		require.NotContains(t, s.get("owner", page+"?state=stopped").body, `data-row="`+id, page)
	}
	project, err := s.Service.Projects.Get(auth.Operator(), s.Project)
	require.NoError(t, err)
	require.Equal(t, projects.Counts{Failed: 1}, project.Counts)
}

func TestGallery_RemembersTheView(t *testing.T) {
	s := newSite(t)
	s.Container("Atlas")
	require.Contains(t, s.get("guest", "/apps/").body, `class="tile"`)
	chosen := s.get("guest", "/apps/?view=table")
	require.Contains(t, chosen.body, "<table")
	cookie, _, _ := strings.Cut(chosen.header.Get("Set-Cookie"), ";")
	cookie += "; kiosc_session=" + s.Sessions["guest"]

	again := s.get("guest", "/project/"+s.Project, "Cookie", cookie).body
	require.Contains(t, again, "<table")
	require.Contains(t, again, `data-follow="/follow/project/`+s.Project+`?view=table"`, "live updates send rows too")
	require.Contains(t, s.get("guest", "/apps/?view=tiles", "Cookie", cookie).body, `class="tile"`)
}
