package webui_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

func (s *testSite) account(name string) state.User { return state.User{ID: s.Users[name], Name: name} }

func TestOperationPages_ShowProgressAndCancel(t *testing.T) {
	s := newSite(t)
	chores, app := s.Chores(), s.Container("App")
	list := "/operations/project/" + s.Project
	require.Contains(t, s.get("owner", list).body, "No operation is in progress.")
	_, next := s.followPage("owner", list)
	id := chores.Start(s.account("owner"), managertest.OnContainer(s.Project, app))
	next(id, "Sweeping")

	page, cancel := "/operations/detail/"+id, "/operations/cancel/"+id
	for _, at := range []string{page, list, "/containers/detail/" + app, "/containers/versions/" + app} {
		body := s.get("contributor", at).body
		for _, text := range []string{"Sweep &lt;up&gt;", `value="25"`, cancel, `id="cancel-operation"`,
			"Requester: owner"} {
			require.Contains(t, body, text, at)
		}
		guest := s.get("guest", at).body
		require.Contains(t, guest, "Sweep &lt;up&gt;", at)
		for _, text := range []string{"Sweeping", cancel, "Requester: owner", managertest.ChoreSecret} {
			require.NotContains(t, guest, text, at)
		}
		require.Equal(t, 404, s.get("outsider", at).status, at)
	}
	require.Contains(t, s.get("root", "/kioscadmin/overview/operations").body, "Mice / ")
	require.Contains(t, s.get("owner", page).body, `http-equiv="refresh"`)

	_, next = s.followPage("owner", page)
	require.Equal(t, 403, s.post("guest", cancel).status)
	require.Equal(t, list, s.post("contributor", cancel, "next", list).header.Get("Location"))
	require.NotContains(t, next(id, ">canceled<").Rows[id], "<progress")
	require.NotContains(t, s.get("owner", page).body, `http-equiv="refresh"`)
	require.NotContains(t, s.get("owner", list).body, id)
	require.Contains(t, s.get("owner", list+"?all=true").body, "Canceled by contributor.")
	require.Equal(t, page, s.post("owner", cancel, "next", "//example.org").header.Get("Location"))
}

func TestAppPage_FollowsItsOperations(t *testing.T) {
	s := newSite(t)
	chores, app := s.Chores(), s.Container("App")
	events := s.follow("owner", "/containers/ajax/events/"+app+"?log=false")
	require.NotContains(t, events.until("state", ""), `"operations"`)
	id := chores.Start(s.account("owner"), managertest.OnContainer(s.Project, app))
	require.NotContains(t, events.until("state", "Sweeping"), "csrf")
	chores.Finish(id, "The broom broke.")
	require.NotContains(t, events.until("state", ""), `"operations"`)

	versions := "/containers/versions/"
	require.Contains(t, s.get("owner", versions+app+"?published="+id).body, "The broom broke.")
	require.NotContains(t, s.get("owner", versions+app).body, id)
	require.NotContains(t, s.get("owner", versions+s.Container("Other")+"?published="+id).body, "broom")
}

func TestVolumePage_KeepsTheOutcomeOfTheRequestedOperation(t *testing.T) {
	s, _ := newVolumeSite(t)
	chores, page := s.Chores(), "/volumes/detail/"+s.Project+"/data"
	id := chores.Start(s.account("owner"), managertest.OnVolume(s.Volume("data")))
	require.Contains(t, s.get("owner", page).body, "Sweeping")
	_, next := s.followPage("owner", page+"?operation="+id)
	chores.Finish(id, "The broom broke.")
	next("operations", "The broom broke.")
	require.NotContains(t, s.get("owner", page).body, id)
}
