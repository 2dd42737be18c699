package webui_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

func eachInstanceMode(t *testing.T, test func(t *testing.T, s *testSite, id string)) {
	for mode, change := range map[string]func(*spec.Spec){
		"single":   func(*spec.Spec) {},
		"replicas": func(s *spec.Spec) { s.Replicas = 2 },
		"per user": func(s *spec.Spec) { s.Instances, s.MinInstances = spec.PerUser, 1 },
	} {
		t.Run(mode, func(t *testing.T) {
			s := newSite(t)
			id := s.Container("App")
			s.Edit(id, change)
			_, err := s.Service.Apps.Act(t.Context(), auth.Operator(), id, state.Start)
			require.NoError(t, err)
			test(t, s, id)
		})
	}
}

func TestPages_StartingUntilThePortOpens(t *testing.T) {
	eachInstanceMode(t, func(t *testing.T, s *testSite, id string) {
		s.post("owner", "/containers/proxy/lobby/"+id) // a tile shows its user's instance
		instances := s.PendingInstances()
		report := func(closed *state.ClosedPort) {
			for _, in := range instances {
				s.ReportPort(in.ID, closed)
			}
		}
		pages := []string{"/containers/detail/" + id, "/containers/" + s.Project, "/apps/"}
		report(&state.ClosedPort{Port: 80})
		for _, page := range pages {
			body := s.get("owner", page).body
			require.Contains(t, body, ">starting", page)
			require.Contains(t, body, `href="/containers/proxy/lobby/`+id, page)
			require.NotContains(t, body, "is closed", page)
		}
		require.Equal(t, http.StatusOK, s.get("guest", "/containers/proxy/lobby/"+id).status)

		report(&state.ClosedPort{Port: 80, Overdue: true})
		require.Contains(t, s.get("owner", pages[0]).body, "nothing is listening on port 80 in the Docker container.")
		report(&state.ClosedPort{Port: 80, Listening: []string{"0.0.0.0:3838", "[::]:3838"}})
		for _, page := range pages {
			require.Contains(t, s.get("owner", page).body, "Listens on port 3838, not 80<", page)
			require.NotContains(t, s.get("guest", page).body, "port 3838", page)
		}

		report(nil)
		report(&state.ClosedPort{Port: 80}) // a restarted agent, before its first probe
		for _, page := range pages {
			body := s.get("owner", page).body
			require.Contains(t, body, ">running<", page)
			require.NotContains(t, body, ">starting", page)
		}
	})
}

func TestPages_FailedRollout(t *testing.T) {
	eachInstanceMode(t, func(t *testing.T, s *testSite, id string) {
		for _, in := range s.PendingInstances() {
			s.Report(in.ID, state.Running)
		}
		s.Edit(id, func(s *spec.Spec) { s.Tag = "broken" })
		for _, in := range s.PendingInstances() {
			if !in.InPool() {
				s.ReportKept(id, "exit code 3")
			} else if in.Status.Starting() {
				s.ReportCrash(in.ID)
			}
		}
		require.Regexp(t, `alert-danger problem">\n<h2>The app crashed</h2>\n.*exit code 3`,
			s.get("owner", "/containers/detail/"+id).body)
		list, concern := "Deployment failed", "The deployment of Mice / App failed."
		if c, _ := s.Read(id); c.Spec().OnDemand() { // the update has replaced the only instance
			list, concern = ">failed<", ">Mice / App failed."
		}
		require.Contains(t, s.get("owner", "/containers/"+s.Project).body, list)
		require.Contains(t, s.get("root", "/kioscadmin/overview").body, concern)
		require.NotContains(t, s.get("guest", "/containers/detail/"+id).body, "exit code 3")
	})
}
