package manager_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
)

// target is the setting of a site that takes over from another.
func target(cfg *manager.Config) {
	cfg.Site.Upstream = upstream.Settings{Target: true}
	cfg.Site.LocalUsers = true
}

// syncNow syncs once the leader is ready for it.
func (n *node) syncNow() (out site.TaskStatus) {
	n.Helper()
	require.Eventually(n, func() bool {
		out = site.TaskStatus{}
		return n.ask("POST /kioscadmin/api/upstream/sync", nil, &out) == nil
	}, soon, 50*time.Millisecond)
	require.NotNil(n, out.Last)
	return out
}

// call uses the REST API.
func (n *node) call(token, method, path string, in, out any) int {
	n.Helper()
	raw, err := json.Marshal(in)
	require.NoError(n, err)
	request, err := http.NewRequest(method, "http://"+n.m.Addr()+path, strings.NewReader(string(raw)))
	require.NoError(n, err)
	request.Header.Set("Authorization", "token "+token)
	request.Header.Set("Content-Type", "application/json")
	answer, err := http.DefaultClient.Do(request)
	require.NoError(n, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(n, err)
	if out != nil && answer.StatusCode < 300 {
		require.NoError(n, json.Unmarshal(body, out), string(body))
	}
	if answer.StatusCode >= 300 && out != nil {
		*out.(*map[string]any) = map[string]any{"body": string(body)}
	}
	return answer.StatusCode
}

func TestAKioscTakesOverFromAKiosc(t *testing.T) {
	t.Parallel()
	cfg := config(t, "source")
	cfg.Bootstrap = true
	source := start(t, cfg)
	cfg = config(t, "target")
	cfg.Bootstrap = true
	target(&cfg)
	n := start(t, cfg)
	for _, site := range []*node{source, n} {
		require.NoError(t, site.ask("POST /kioscadmin/api/users/create",
			client.AccountInput{Name: "ana", FullName: new("Ana of " + site.cfg.Name)}, &client.Account{}))
	}
	token, made := source.token(), map[string]any{}
	create := func(body map[string]any) string {
		t.Helper()
		require.Equal(t, 201, source.call(token, "POST", "/project/api/create", body, &made), made)
		return made["sodar_uuid"].(string)
	}
	var ana client.Account
	require.NoError(t, source.ask("PATCH /kioscadmin/api/users/update/ana",
		client.AccountInput{Name: "ana", Email: new("ana@example.org")}, &ana))
	lab := create(map[string]any{"title": "Lab", "type": "CATEGORY", "parent": "", "owner": ana.ID})
	mice := create(map[string]any{"title": "Mice", "type": "PROJECT", "parent": lab, "owner": ana.ID,
		"description": "of the lab"})
	create(map[string]any{"title": "Rats", "type": "PROJECT", "parent": lab, "owner": ana.ID})

	t.Log("the source gives what it is told to, to whom has the secret")
	var site client.RemoteSite
	require.NoError(t, source.ask("POST /kioscadmin/api/remote-sites/create",
		client.RemoteSiteInput{Name: "target", URL: "https://target.example.org"}, &site))
	require.Len(t, site.Secret, 43)
	var given client.RemoteSite
	require.NoError(t, source.ask("POST /kioscadmin/api/remote-sites/give/target",
		client.RemoteAccessInput{Projects: []string{"Lab / Mice"}, Level: string(state.LevelReadRoles)}, &given))
	require.Equal(t, 1, given.Given)
	require.Empty(t, given.Secret)

	t.Log("the target has no site yet, then a wrong secret, then the right one")
	require.Equal(t, "No upstream site is configured. Enter its URL and secret in the administration area, or set "+
		"KIOSC_UPSTREAM_URL and KIOSC_UPSTREAM_SECRET.", n.syncNow().Last.Error.String())
	set := func(secret string) {
		t.Helper()
		require.NoError(t, n.ask("PUT /kioscadmin/api/upstream",
			client.UpstreamInput{Name: "SODAR", URL: "http://" + source.m.Addr() + "/", Secret: secret}, &struct{}{}))
	}
	set("wrong")
	require.Contains(t, n.syncNow().Last.Error.String(), "rejected the secret")
	set(site.Secret)
	set("")
	require.Equal(t, "users: 0 created, 1 changed, 0 unchanged; projects: 2 created, 0 changed, 0 unchanged; "+
		"roles: 0 created, 0 changed, 0 removed, 2 unchanged; 0 skipped", n.syncNow().Last.Summary.String())
	var status upstream.View
	require.NoError(t, n.ask("GET /kioscadmin/api/upstream", nil, &status))
	require.Equal(t, []int{1, 1, 1}, []int{status.Projects, status.Categories, status.Users})
	require.Empty(t, status.Result.Error)
	require.NotContains(t, fmt.Sprintf("%+v", status), site.Secret)

	t.Log("what has come from there is changed there alone, by superusers, too")
	mine, out := n.token(), map[string]any{}
	require.Equal(t, 200, n.call(mine, "GET", "/project/api/retrieve/"+mice, nil, &out), out)
	require.Equal(t, "Lab / Mice", out["full_title"])
	require.Equal(t, 403, n.call(mine, "PATCH", "/project/api/update/"+mice, map[string]any{"title": "x"}, &out), out)
	require.Contains(t, out["body"], "is managed by the upstream SODAR site")
	require.Equal(t, 403, n.call(mine, "POST", "/project/api/create",
		map[string]any{"title": "x", "type": "PROJECT", "parent": lab}, &out), out)
	require.Equal(t, 201, n.call(mine, "POST", "/project/api/create",
		map[string]any{"title": "Own", "type": "CATEGORY", "parent": ""}, &out), out)
	require.ErrorContains(t, n.ask("PATCH /kioscadmin/api/users/update/ana",
		client.AccountInput{Name: "ana", FullName: new("x")}, &ana), "email address there")
	require.ErrorContains(t, n.ask("POST /kioscadmin/api/remote-sites/create",
		client.RemoteSiteInput{Name: "x", URL: "https://x.example.org"}, &site), "SITE_MODE=TARGET")

	t.Log("revoked")
	require.NoError(t, source.ask("POST /kioscadmin/api/remote-sites/give/"+site.ID,
		client.RemoteAccessInput{Projects: []string{mice}, Level: string(state.LevelRevoked)}, &given))
	require.Contains(t, n.syncNow().Last.Summary.String(), "0 skipped")
	require.NoError(t, source.ask("POST /kioscadmin/api/remote-sites/give/target",
		client.RemoteAccessInput{All: new(true)},
		&given))
	require.Equal(t, []int{2, 1}, []int{given.Given, given.Revoked}, "Rats and Demo")
	require.Contains(t, n.syncNow().Last.Summary.String(), "projects: 1 created")

	t.Log("without a source, things go on as they are, and can be released")
	require.NoError(t, source.ask("DELETE /kioscadmin/api/remote-sites/delete/target", nil, nil))
	require.Contains(t, n.syncNow().Last.Error.String(), "rejected the secret")
	var released state.UpstreamTally
	require.NoError(t, n.ask("POST /kioscadmin/api/upstream/release",
		client.ReleaseInput{Projects: []string{"Lab / Mice"}}, &released))
	require.Equal(t, 200, n.call(mine, "PATCH", "/project/api/update/"+mice, map[string]any{"title": "Old mice"}, &out),
		out)
}

func TestTheRemoteProjectAPI(t *testing.T) {
	t.Parallel()
	cfg := config(t, "source")
	cfg.Bootstrap = true
	n := start(t, cfg)
	var site client.RemoteSite
	require.NoError(t, n.ask("POST /kioscadmin/api/remote-sites/create",
		client.RemoteSiteInput{Name: "t", URL: "https://t.example.org", All: true}, &site))
	ask := func(secret, accept string) (*http.Response, string) {
		request, err := http.NewRequest("GET", "http://"+n.m.Addr()+upstream.Path+secret, nil)
		require.NoError(t, err)
		if accept != "" {
			request.Header.Set("Accept", accept)
		}
		answer, err := http.DefaultClient.Do(request)
		require.NoError(t, err)
		defer answer.Body.Close()
		body, err := io.ReadAll(answer.Body)
		require.NoError(t, err)
		return answer, string(body)
	}
	for accept, want := range map[string]string{"": "2.1", upstream.ContentType("2.1"): "2.1",
		upstream.ContentType("1.0"): "1.0", "*/*": "2.1", "application/json": "2.1"} {
		answer, body := ask(site.Secret, accept)
		require.Equal(t, 200, answer.StatusCode, body)
		require.Equal(t, upstream.ContentType(want), answer.Header.Get("Content-Type"))
		require.Equal(t, "no-store", answer.Header.Get("Cache-Control"))
		_, err := upstream.Parse([]byte(body))
		require.NoError(t, err)
	}
	answer, _ := ask(site.Secret, upstream.ContentType("3.0"))
	require.Equal(t, 406, answer.StatusCode)
	answer, body := ask("wrong", "")
	require.Equal(t, 401, answer.StatusCode)
	require.Equal(t, `"Remote site not found, unauthorized"`, strings.TrimSpace(body))
	for range 10 {
		if answer, _ = ask("wrong", ""); answer.StatusCode == 429 {
			break
		}
	}
	require.Equal(t, 429, answer.StatusCode, "who guesses has to wait")
	require.NotEmpty(t, answer.Header.Get("Retry-After"))
}

func TestInTargetModePeopleMayBeKeptFromCreatingProjects(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	target(&cfg)
	cfg.Site.Upstream.NoCreate = true
	n := start(t, cfg)
	out := map[string]any{}
	require.Equal(t, 403, n.call(n.token(), "POST", "/project/api/create",
		map[string]any{"title": "x", "type": "CATEGORY", "parent": ""}, &out))
	require.Contains(t, out["body"], "created on the upstream SODAR site")
	admin := n.actor("admin")
	require.False(t, n.m.Service().Projects.CreatesAtTop(admin))
	projects, err := n.m.Service().Projects.List(admin)
	require.NoError(t, err)
	for _, p := range projects {
		require.False(t, p.Rights[auth.CreateProject])
	}
}

// manyProjects is an answer that takes several commands to take over.
func manyProjects(users, projects int) []byte {
	id := func(kind string, i int) string {
		return uuid.NewSHA1(uuid.NameSpaceURL, fmt.Append(nil, kind, i)).String()
	}
	all, tree := map[string]any{}, map[string]any{}
	for i := range users {
		all[id("user", i)] = map[string]any{"username": fmt.Sprintf("user%d@ACME", i),
			"name": "Somebody", "groups": []string{"acme"}}
	}
	for i := range projects {
		tree[id("project", i)] = map[string]any{"title": fmt.Sprint("Project ", i), "type": "PROJECT",
			"level": "READ_ROLES", "parent_uuid": nil,
			"readme": strings.Repeat("words ", 20_000),
			"roles": map[string]any{id("role", i): map[string]any{"user": fmt.Sprintf("user%d@ACME", i%users),
				"role": "project owner"}}}
	}
	raw, _ := json.Marshal(map[string]any{"users": all, "projects": tree})
	return raw
}

func TestTheNextLeaderCompletesASyncWithTheUpstreamSite(t *testing.T) {
	t.Parallel()
	const users, projects = 20, 12 // whose readme files take three commands
	raw := manyProjects(users, projects)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write(raw) }))
	t.Cleanup(server.Close) // after the managers, whose connections it waits for
	all := three(t, target, func(cfg *manager.Config) {
		cfg.Site.Upstream.URL, cfg.Site.Upstream.Secret = server.URL, "secret"
		cfg.Schedules = map[string]string{upstream.SyncTask: "1s"}
	})
	l, others := leader(all)
	status := func(n *node) (s upstream.View) {
		require.NoError(t, n.ask("GET /kioscadmin/api/upstream", nil, &s))
		return s
	}
	require.Eventually(t, func() bool { // counting projects would mean to read all that their readme files say
		var users []client.Account
		require.NoError(t, others[0].ask("GET /kioscadmin/api/users/list", nil, &users))
		return len(users) > 1
	}, soon, 10*time.Millisecond, "more than the admin")
	require.NoError(t, l.end())
	at, began := status(others[0]), time.Now()
	t.Logf("the leader has ended with %d users and %d projects taken over", at.Users, at.Projects)
	require.Eventually(t, func() bool { s := status(others[1]); return s.Users == users && s.Projects == projects },
		2*soon, 200*time.Millisecond)
	t.Logf("the next one has completed it after %s", time.Since(began))
	require.Eventually(t, func() bool {
		s := status(others[0])
		return s.Task.Last != nil &&
			strings.Contains(s.Task.Last.Summary.String(), fmt.Sprintf("%d unchanged", projects))
	}, 2*soon, 200*time.Millisecond, "and then there is nothing left to do")
}

func TestRemoteSitesOnTheAdminPage(t *testing.T) {
	t.Parallel()
	cfg := config(t, "source")
	cfg.Bootstrap = true
	n := start(t, cfg)
	b := newBrowser(t, n)
	b.logIn("/")
	page := siteURL + "/kioscadmin/overview/remote"
	post := func(to string, form url.Values) (*http.Response, string) {
		form.Set("csrf_token", auth.CSRFToken(b.session()))
		return b.send("POST", siteURL+to, form)
	}
	_, body := b.send("GET", page, nil)
	require.Contains(t, body, "No target sites.")
	answer, body := post("/kioscadmin/remote/add", url.Values{"name": {"clinic"}, "url": {"not an address"}})
	require.Equal(t, 400, answer.StatusCode)
	require.Contains(t, body, "Enter a URL such as")
	answer, body = post("/kioscadmin/remote/add", url.Values{"name": {"clinic"}, "url": {"https://clinic.example.org"}})
	require.Equal(t, 200, answer.StatusCode, body)
	require.Contains(t, body, "it is not shown again")
	var sites []client.RemoteSite
	require.NoError(t, n.ask("GET /kioscadmin/api/remote-sites/list", nil, &sites))
	var inspected struct {
		Site     client.RemoteSite
		Projects []client.RemoteProject
	}
	require.NoError(t, n.ask("GET /kioscadmin/api/remote-sites/retrieve/clinic", nil, &inspected))
	project := inspected.Projects[0]
	require.EqualValues(t, state.LevelNone, project.Level)
	_, body = b.send("GET", siteURL+"/kioscadmin/remote/site/"+sites[0].ID, nil)
	require.Contains(t, body, project.FullTitle)
	answer, body = post("/kioscadmin/remote/site/"+sites[0].ID, url.Values{"level-" + project.ID: {"READ_ROLES"}})
	require.Equal(t, 302, answer.StatusCode, body)
	require.NoError(t, n.ask("GET /kioscadmin/api/remote-sites/retrieve/clinic", nil, &inspected))
	require.EqualValues(t, state.LevelReadRoles, inspected.Projects[0].Level)
	require.False(t, inspected.Site.All)
	answer, _ = post("/kioscadmin/remote/site/"+sites[0].ID, url.Values{"level-" + project.ID: {"KING"}})
	require.Equal(t, 400, answer.StatusCode)
	answer, _ = post("/kioscadmin/remote/remove/"+sites[0].ID, url.Values{})
	require.Equal(t, 302, answer.StatusCode)
	_, body = b.send("GET", page, nil)
	require.Contains(t, body, "No target sites.")
	answer, _ = post("/kioscadmin/remote/sync", url.Values{})
	require.Equal(t, 302, answer.StatusCode)
	_, body = b.send("GET", page, nil)
	require.Contains(t, body, "is not a target site")
}

func TestTheUpstreamSiteOnTheAdminPage(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != upstream.Path+"the-secret" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		w.Write(manyProjects(2, 3))
	}))
	defer server.Close()
	cfg := config(t, "target")
	cfg.Bootstrap = true
	target(&cfg)
	n := start(t, cfg)
	b := newBrowser(t, n)
	b.logIn("/")
	page := siteURL + "/kioscadmin/overview/remote"
	post := func(to string, form url.Values) (*http.Response, string) {
		form.Set("csrf_token", auth.CSRFToken(b.session()))
		return b.send("POST", siteURL+to, form)
	}
	answer, body := post("/kioscadmin/remote/upstream", url.Values{"name": {"SODAR"}, "url": {server.URL}})
	require.Equal(t, 400, answer.StatusCode)
	require.Contains(t, body, "Enter the secret")
	answer, body = post("/kioscadmin/remote/upstream",
		url.Values{"name": {"SODAR"}, "url": {server.URL}, "secret": {"the-secret"}})
	require.Equal(t, 302, answer.StatusCode, body)
	n.syncNow()
	answer, _ = post("/kioscadmin/remote/sync", url.Values{})
	require.Equal(t, 302, answer.StatusCode)
	_, body = b.send("GET", page, nil)
	require.Contains(t, body, "3 projects, 0 categories and 2 users")
	require.Contains(t, body, "2 unchanged")
	require.NotContains(t, body, "the-secret")
	answer, body = post("/kioscadmin/remote/upstream",
		url.Values{"name": {"Other"}, "url": {"http://127.0.0.1:1"}, "secret": {"<masked>"}})
	require.Equal(t, 400, answer.StatusCode, body)
	require.Contains(t, body, "Enter the secret", "the secret isn't given to another address")
	answer, _ = post("/kioscadmin/remote/upstream/remove", url.Values{})
	require.Equal(t, 302, answer.StatusCode)
	require.Contains(t, n.syncNow().Last.Error.String(), "No upstream site is configured")
}
