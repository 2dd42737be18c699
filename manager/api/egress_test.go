package api_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/timeline"
)

const siteEgress = "/project/api/egress/site"

func (s *site) egressURL() string { return "/project/api/egress/" + s.Project }

func (s *site) egress(user string) (e client.Egress) {
	s.T.Helper()
	s.as(user).get(s.egressURL(), &e)
	return e
}

// expect sends a request, "METHOD path", that must get a status, and returns the response body.
func (c caller) expect(status int, request, body string) string {
	c.s.T.Helper()
	method, path, _ := strings.Cut(request, " ")
	got := c.send(method, path, body)
	require.Equal(c.s.T, status, got.status, "%s %s: %s", request, body, got.body)
	return got.body
}

// sentences returns the descriptions of the events with a name, or of all events, oldest first.
func (s *site) sentences(project, name string) (all []string) {
	events, err := s.Service.Timeline.List(auth.Operator(), project, timeline.Filter{Name: name})
	require.NoError(s.T, err)
	for _, e := range slices.Backward(events) {
		all = append(all, e.Sentence())
	}
	return all
}

func TestEgress_ChangesAreRecordedOnce(t *testing.T) {
	s := newSite(t)
	require.JSONEq(t, `{"egress":"open","mode":"open","allow":[],"inherited":true,"locked":false,"site_default":"open",
		"blocked":[]}`, s.as("guest").expect(200, "GET "+s.egressURL(), ""))
	for _, step := range [][3]string{
		{"root", "PATCH " + siteEgress, `{"egress": "none", "protect_hosts": true}`},
		{"root", "PATCH " + siteEgress, `{"protect_hosts": false}`},
		{"owner", "PATCH " + s.egressURL(), `{}`},
		{"owner", "PATCH " + s.egressURL(), `{"egress": "https://A.org/\r\n*.b.org", "locked": false}`},
		{"owner", "POST " + s.egressURL() + "/allow", `{"rule": " 192.0.2.0/24 "}`},
		{"root", "PATCH " + s.egressURL(), `{"locked": true}`},
		{"root", "PATCH " + s.egressURL(), `{"egress": "Default", "locked": false}`},
	} {
		require.Equal(t, s.as(step[0]).expect(200, step[1], step[2]), s.as(step[0]).expect(200, step[1], step[2]))
	}
	require.Equal(t, []string{
		"change the default egress policy from open to none; enable host protection",
		"disable host protection",
	}, s.sentences("", "network_set"))
	require.Equal(t, []string{
		"change the egress policy of Mice from the site default (none) to a.org:443, *.b.org",
		"allow 192.0.2.0/24 in the egress policy of Mice",
		"lock the egress policy of Mice",
		"change the egress policy of Mice from a.org:443, *.b.org, 192.0.2.0/24 to the site default (none) " +
			"and unlock it",
	}, s.sentences(s.Project, "project_egress"))
	events, err := s.Service.Timeline.List(auth.Operator(), s.Project, timeline.Filter{})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"old_egress": "a.org:443, *.b.org, 192.0.2.0/24", "new_egress": "default",
		"old_locked": "true", "new_locked": "false"}, events[0].Extra)
}

func TestEgress_Lock(t *testing.T) {
	s := newSite(t)
	change, update := "PATCH "+s.egressURL(), "PATCH /project/api/update/"+s.Project
	s.as("owner").expect(403, change, `{"locked": true}`)
	s.as("root").expect(200, change, `{"egress": "none", "locked": true}`)
	pipeline := s.with("Authorization", "token "+s.Token(s.Users["root"], state.ScopeAll, s.Project))
	for _, request := range [][2]string{
		{change, `{"egress": "open"}`},
		{change, `{"locked": false}`},
		{"POST " + s.egressURL() + "/allow", `{"rule": "a.org"}`},
		{update, `{"title": "Rats", "egress": "default"}`},
		{update, `{"egress_locked": false}`},
	} {
		require.Contains(t, s.as("owner").expect(403, request[0], request[1]), "Only an administrator")
		require.Contains(t, pipeline.expect(403, request[0], request[1]), "Only an administrator")
	}
	s.with("Authorization", "token "+s.Token(s.Users["root"], state.ScopeOperate, "")).
		expect(403, change, `{"locked": false}`)
	s.as("owner").expect(200, update, `{"title": "Rats"}`)
	e := s.egress("owner")
	require.Equal(t, []any{"none", true}, []any{e.Egress, e.Locked})
}

func TestEgress_InvalidInputChangesNothing(t *testing.T) {
	s := newSite(t)
	root, update := s.as("root"), "PATCH /project/api/update/"+s.Project
	for _, value := range []string{`""`, `null`, `["a.org"]`, `"opne"`, `"a.org:0"`, `"default, a.org"`} {
		for request, other := range map[string]string{
			"PATCH " + s.egressURL():   `"locked": true`,
			"PATCH " + siteEgress:      `"protect_hosts": true`,
			update:                     `"title": "Rats"`,
			"POST /project/api/create": `"title": "Rats", "type": "PROJECT"`,
		} {
			require.Contains(t, root.expect(400, request, `{"egress": `+value+`, `+other+`}`), `"egress"`)
		}
		require.Contains(t, root.expect(400, "POST "+s.egressURL()+"/allow", `{"rule": `+value+`}`), `"rule"`)
	}
	root.expect(400, "PATCH "+siteEgress, `{"egress": "default"}`)
	root.expect(400, "PATCH "+s.egressURL(), `{"locked": null}`)
	root.expect(400, update, `{"title": "", "egress": "none"}`)
	root.expect(400, "POST /project/api/create", `{"title": "Lab", "type": "CATEGORY", "egress": "none"}`)
	tokenUse := func(e string) bool { return strings.Contains(e, "token") }
	require.Empty(t, slices.DeleteFunc(s.sentences("", ""), tokenUse))
	require.True(t, s.egress("owner").Inherited)
	var projects []client.Project
	root.get("/project/api/list", &projects)
	require.Len(t, projects, 1)
	require.Equal(t, "Mice", projects[0].Title)
}

func TestEgress_IsSavedWithProject(t *testing.T) {
	s := newSite(t)
	s.Project = field(t, s.as("root").expect(201, "POST /project/api/create",
		`{"title": "Rats", "type": "PROJECT", "egress": "none", "egress_locked": true}`), "sodar_uuid")
	s.as("root").expect(200, "PATCH /project/api/update/"+s.Project, `{"archive": true, "egress": "none"}`)
	require.Equal(t, []string{
		"create Rats",
		"change the egress policy of Rats from the site default (open) to none and lock it",
		"archive Rats",
	}, s.sentences(s.Project, ""))
}

func TestEgress_WaitsForFeatureLevel(t *testing.T) {
	s := newEmptySite(t, service.Config{})
	s.Level = state.ReleaseA3110a68 - 1
	s.Fill()
	s.token["root"] = s.Token(s.Users["root"], state.ScopeAll, "")
	for _, request := range []string{"PATCH " + s.egressURL(), "PATCH " + siteEgress, "POST /project/api/create"} {
		require.Contains(t, s.as("root").expect(503, request, `{"egress": "none", "title": "A", "type": "PROJECT"}`),
			"on all managers")
	}
	require.Equal(t, "open", s.egress("root").Egress)
}

func TestEgress_ListsWhatIsStillBlocked(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	s.as("owner").expect(200, "PATCH "+s.egressURL(), `{"egress": "none"}`)
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	s.Do(&state.EgressBlocked{At: at, Attempts: []state.BlockedAttempts{{
		Instance: app,
		Project:  s.Project,
		Node:     managertest.Host,
		Destinations: []egress.Destination{
			{Host: "192.0.2.1", Protocol: egress.TCP, Port: 22, Protected: true},
			{Host: "a.org", Protocol: egress.DNS},
		},
	}}})
	want := []client.BlockedDestination{
		{Container: app, Title: "App", Host: "a.org", Protocol: "dns", At: at, Rule: new("a.org:443")},
		{Container: app, Title: "App", Host: "192.0.2.1", Port: new(22), Protocol: "tcp", At: at},
	}
	require.Equal(t, want, s.egress("contributor").Blocked)
	require.Empty(t, s.egress("guest").Blocked, "guests cannot read logs")
	s.as("owner").expect(200, "POST "+s.egressURL()+"/allow", `{"rule": "a.org:443"}`)
	require.Equal(t, want[1:], s.egress("owner").Blocked)
}
