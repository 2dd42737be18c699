package api_test

import (
	"encoding/json"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

// TestAdministrators_ManageAccounts goes through the life of an account, with what is refused on the way.
func TestAdministrators_ManageAccounts(t *testing.T) {
	s := newSite(t)
	const admin = "/kioscadmin/api"
	ask := func(method, path, body string, status int, contains string) answer {
		t.Helper()
		got := s.as("root").send(method, admin+path, body)
		require.Equal(t, status, got.status, "%s %s: %s", method, path, got.body)
		require.Contains(t, got.body, contains, "%s %s", method, path)
		return got
	}
	ask("POST", "/users/create", `{}`, 400, "username")
	ask("POST", "/users/create", `{"username": 7}`, 400, "Not a valid string.")
	ask("POST", "/users/create", `{"username": "zoé", "is_active": "perhaps"}`, 400, "Not a valid boolean.")
	var made struct{ Username, Password string }
	require.NoError(t, json.Unmarshal([]byte(ask("POST", "/users/create", `{"username": "zoé"}`, 201, "").body), &made))
	require.NotEmpty(t, made.Password)
	require.Equal(t, 200, s.basic("zoé", made.Password).send("POST", "/api/auth/login/", "").status)

	zoe := url.PathEscape("zoé")
	ask("PATCH", "/users/update/"+zoe, `{"name": "Zoé Dupont", "password": null}`, 200, "Zoé Dupont")
	ask("PATCH", "/users/update/nobody", `{"name": "x"}`, 404, "")
	ask("GET", "/users/list", "", 200, "Zoé Dupont")
	ask("POST", "/users/relink", `{}`, 400, "Specify either one user or all.")
	ask("POST", "/users/relink", `{"username": "zoé"}`, 200, `{"users":0}`)

	ask("POST", "/tokens/create/"+zoe, `{"ttl": -1}`, 400, "greater than or equal to 0")
	ask("POST", "/tokens/create/"+zoe, `{"scope": "everything"}`, 400, "scope")
	ask("POST", "/tokens/create/"+zoe, `{"project": "`+s.Project+`"}`, 404, "do not have access")
	var secret struct{ Token string }
	require.NoError(t, json.Unmarshal([]byte(
		ask("POST", "/tokens/create/"+zoe, `{"name": "ci", "scope": "read", "ttl": 60}`, 201, "").body), &secret))
	const self = "/project/api/users/current"
	require.Equal(t, 200, s.key(secret.Token).send("GET", self, "").status)
	var tokens []struct{ ID, Name, Expires string }
	s.as("root").get(admin+"/tokens/list/"+zoe, &tokens)
	require.Len(t, tokens, 2, "one of the login")
	for _, token := range tokens {
		ask("DELETE", "/tokens/delete/owner/"+token.ID, "", 404, "no such API token")
		ask("DELETE", "/tokens/delete/"+zoe+"/"+token.ID, "", 204, "")
	}
	require.Equal(t, 401, s.key(secret.Token).send("GET", self, "").status)

	ask("PATCH", "/users/update/"+zoe, `{"is_active": false}`, 200, `"is_active":false`)
	ask("POST", "/tokens/create/"+zoe, `{}`, 409, "deactivated")
	require.Equal(t, 401, s.basic("zoé", made.Password).send("POST", "/api/auth/login/", "").status)
}

// TestTheTimeline_IsExportedWhole has each event once, and a last line that says that nothing is missing.
func TestTheTimeline_IsExportedWhole(t *testing.T) {
	s := newSite(t)
	require.Equal(t, 201, s.as("root").send("POST", "/kioscadmin/api/users/create", `{"username": "ben"}`).status)
	got := s.as("root").send("POST", "/timeline/api/export", "")
	require.Equal(t, 200, got.status, got.body)
	lines := strings.Split(strings.TrimSpace(got.body), "\n")
	require.JSONEq(t, `{"end": true}`, lines[len(lines)-1])
	var previous uint64
	var names []string
	for _, line := range lines[:len(lines)-1] {
		var e struct {
			Number uint64
			Name   string `json:"event_name"`
			User   string
		}
		require.NoError(t, json.Unmarshal([]byte(line), &e))
		require.Equal(t, previous+1, e.Number)
		previous, names = e.Number, append(names, e.Name+" "+e.User)
	}
	require.Subset(t, names, []string{"user_create root", "timeline_export root"})
	var check struct {
		Events uint64
		Fault  string
	}
	s.as("root").get("/timeline/api/verify", &check)
	require.Equal(t, previous, check.Events)
	require.Empty(t, check.Fault)
}

// TestAdministrators_ManageTargetSites gives a site a project and takes it back.
func TestAdministrators_ManageTargetSites(t *testing.T) {
	s := newSite(t)
	ask := func(method, path, body string, status int) answer {
		t.Helper()
		got := s.as("root").send(method, "/kioscadmin/api/remote-sites/"+path, body)
		require.Equal(t, status, got.status, "%s %s: %s", method, path, got.body)
		return got
	}
	require.Contains(t, ask("POST", "create", `{"name": "clinic"}`, 400).body, "url")
	var made struct{ Secret string }
	require.NoError(t, json.Unmarshal(
		[]byte(ask("POST", "create", `{"name": "clinic", "url": "https://c.example.org"}`, 201).body), &made))
	const remote = "/project/api/remote/get/"
	require.Equal(t, 401, s.with().send("GET", remote+"wrong", "").status)
	require.NotContains(t, s.with().send("GET", remote+made.Secret, "").body, "Mice")
	ask("POST", "give/nowhere", `{"projects": ["Mice"], "level": "READ_ROLES"}`, 404)
	ask("POST", "give/clinic", `{"projects": "Mice", "level": "READ_ROLES"}`, 400)
	ask("POST", "give/clinic", `{"projects": ["Mice"], "level": "READ_ROLES"}`, 200)
	require.Contains(t, s.with().send("GET", remote+made.Secret, "").body, "Mice")
	require.Contains(t, ask("GET", "list", "", 200).body, `"given":1`)
	require.Contains(t, ask("GET", "retrieve/clinic", "", 200).body, `"level":"READ_ROLES"`)
	ask("DELETE", "delete/clinic", "", 204)
	require.Equal(t, 401, s.with().send("GET", remote+made.Secret, "").status)
}

// TestAdministrators_SeeAllContainers lists those that have stopped, and removes none without being asked to.
func TestAdministrators_SeeAllContainers(t *testing.T) {
	s := newSite(t)
	stopped, running := s.Running("Stopped"), s.Running("Running")
	require.Equal(t, 200, s.as("owner").send("POST", "/containers/api/stop/"+stopped, "").status)
	s.Report(stopped, state.Exited)
	got := s.as("root").send("POST", "/kioscadmin/api/containers/remove-stopped", `{}`)
	require.Equal(t, 200, got.status, got.body)
	require.Contains(t, got.body, stopped)
	require.NotContains(t, got.body, running)
	var all []struct{ Title string }
	s.as("root").get("/containers/api/list", &all)
	require.Len(t, all, 2)
	s.as("outsider").get("/containers/api/list", &all)
	require.Empty(t, all)
}
