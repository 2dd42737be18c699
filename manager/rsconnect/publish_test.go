package rsconnect_test

import (
	"archive/tar"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/rsconnect"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

func TestPublish_CreatesUpdatesAndRollsBack(t *testing.T) {
	c := as(newSite(t), "contributor")
	app := c.create("report")
	require.Equal(t, "[]", c.ok("GET", "v1/content", ""), "only a deployment creates the container")
	require.Contains(t, c.publish(app, report("first")...), "Deployed revision 1.")
	first := c.container(app).Spec
	require.Equal(t, []string{"report", "report.html"}, []string{first.Title, first.MainFile})
	require.Equal(t, []string{"report.html"}, c.files(app), "visitors cannot download the manifest")

	require.Contains(t, c.publish(app, report("first")...), "Nothing has changed")
	c.ok("PATCH", "v1/content/"+app, `{"title":"Cohort"}`)
	require.Contains(t, c.publish(app, report("second")...), "Deployed revision 2.")
	require.Equal(t, "Cohort", c.container(app).Spec.Title)
	require.Contains(t, c.ok("GET", "v1/content?name=report", ""), app, "the name outlasts the title")
	require.Equal(t, "0", field(t, c.ok("GET", "applications?filter=name:other", ""), "total"))

	events, err := c.Service.Timeline.List(auth.Operator(), c.Project, timeline.Filter{Limit: 50})
	require.NoError(t, err)
	var recorded []string
	for _, e := range events {
		recorded = append(recorded, e.User+" "+e.Name)
	}
	require.Subset(t, recorded, []string{"contributor create_container", "contributor deploy_container"})

	_, err = c.Service.Apps.Rollback(t.Context(), auth.Operator(), app, apps.RollbackInput{Revision: 1})
	require.NoError(t, err)
	require.Equal(t, first.Bundle, c.container(app).Spec.Bundle)
}

func TestPublish_FailureKeepsTheRevisionAndItsVariables(t *testing.T) {
	c := as(newSite(t), "owner")
	app := c.create("report")
	c.ok("PATCH", "v1/content/"+app+"/environment", `[{"name":"PASSWORD","value":"old"}]`)
	c.publish(app, report("first")...)
	working := c.container(app).Spec.Bundle

	c.ok("PATCH", "v1/content/"+app+"/environment", `[{"name":"PASSWORD","value":"new"}]`)
	task := c.begin(app, report("broken")...)
	require.Equal(t, "false", field(t, c.ok("GET", "v1/tasks/"+task, ""), "finished"))
	c.FailDeployment(app, "cannot open genes.csv")
	status := c.ok("GET", "v1/tasks/"+task+"?wait=5", "")
	require.Equal(t, "1", field(t, status, "code"))
	require.Contains(t, field(t, status, "output"), "cannot open genes.csv")
	require.Contains(t, field(t, status, "error"), "running with the code and settings of revision 1")
	require.Equal(t, working, c.container(app).Spec.Bundle)
	require.Equal(t, `"old"`, c.secrets(app)["PASSWORD"])

	again := c.ok("GET", "v1/tasks/"+task+"?first="+field(t, status, "last"), "")
	require.Equal(t, "[]", field(t, again, "output"), "no line is repeated")
}

func TestVariables_AreSecretsOfTheirSender(t *testing.T) {
	s := newSite(t)
	c, other := as(s, "owner"), as(s, "contributor")
	app := c.create("report")
	route := "v1/content/" + app + "/environment"
	require.Equal(t, `["A","B"]`, c.ok("PATCH", route, `[{"name":"A","value":"s3cret"},{"name":"B","value":""}]`))
	require.NotContains(t, c.publish(app, report("first")...), "s3cret")
	require.Equal(t, map[string]string{"A": `"s3cret"`, "B": `""`}, c.secrets(app))
	require.NotContains(t, string(c.container(app).Spec.Environment), "s3cret")

	const change = `[{"name":"A","value":"waits"},{"name":"B","value":null}]`
	c.ok("PATCH", route, change)
	other.publish(app, report("second")...)
	require.Equal(t, map[string]string{"A": `"s3cret"`, "B": `""`}, c.secrets(app))
	c.ok("POST", "v1/content/"+app+"/bundles", archive(t, report("third")))
	c.refused(409, "were discarded", "POST", "v1/content/"+app+"/deploy", `{}`)
	c.publish(app, report("third")...)
	require.Equal(t, `"s3cret"`, c.secrets(app)["A"], "abandoned variables undo no later change")
	c.ok("PATCH", route, change)
	c.publish(app, report("third")...)
	require.Equal(t, map[string]string{"A": `"waits"`}, c.secrets(app))

	c.refused(400, "not a valid name", "PATCH", route, `[{"name":"A=B","value":""}]`)
	c.refused(400, "in total", "PATCH", route, `[{"name":"A","value":"`+strings.Repeat("x", spec.MaxEnvironment)+`"}]`)

	// R's updateAccountEnvVars reads the names first, and sends no code.
	got, _ := c.send("GET", route, "")
	c.header.Set("Cookie", strings.Split(got.Header.Get("Set-Cookie"), ";")[0])
	update := func(value string, finish func()) (response string) {
		var sending sync.WaitGroup
		sending.Go(func() {
			_, response, _ = c.Send("PATCH", rsconnect.Prefix+c.Project+"/__api__/"+route,
				strings.NewReader(`[{"name":"A","value":"`+value+`"}]`), c.header)
		})
		require.Eventually(t, func() bool { return len(c.PendingInstances()) > 0 }, time.Minute, time.Millisecond)
		finish()
		sending.Wait()
		return response
	}
	require.Equal(t, `["A"]`, update("now", c.FinishActions))
	require.Contains(t, update("wrong", func() { c.FailDeployment(app, "denied") }), "failed with the new variables")
	require.Equal(t, map[string]string{"A": `"now"`}, c.secrets(app))
}

func TestDraft_AbandonedChangesDoNotJoinNewOnes(t *testing.T) {
	s := newSite(t)
	c, other := as(s, "owner"), as(s, "contributor")
	app := c.create("report")
	c.publish(app, report("first")...)
	const abandoned = `[{"name":"ABANDONED","value":"x"}]`
	for i, next := range [][2]string{{"", `{"title":"Cohort"}`}, {"/environment", `[]`}} {
		c.ok("PATCH", "v1/content/"+app+"/environment", abandoned)
		other.publish(app, report(fmt.Sprint("other ", i))...)
		require.Equal(t, "[]", c.ok("GET", "v1/content/"+app+"/environment", ""))
		c.ok("PATCH", "v1/content/"+app+next[0], next[1])
		c.publish(app, report(fmt.Sprint("own ", i))...)
		require.Empty(t, c.secrets(app))
	}
	require.Equal(t, "Cohort", c.container(app).Spec.Title)
}

func TestTask_ShowsOnlyTheLogOfItsDeployment(t *testing.T) {
	s := newSite(t)
	c := as(s, "owner")
	app := c.create("report")
	c.begin(app, report("first")...)
	instance := c.PendingInstances()[0]
	c.ReportPort(instance.ID, &state.ClosedPort{Port: instance.Spec.Port})
	c.WriteLog(instance.ID, "patient 17")
	c.FinishActions()
	require.Contains(t, c.ok("GET", "v1/tasks/"+app+"_1", ""), "patient 17")
	require.NotContains(t, as(s, "contributor").ok("GET", "v1/tasks/"+app+"_1", ""), "patient 17")
	c.publish(app, report("second")...)
	for _, task := range []string{"_0", "_1", "_2", "_2?first=1", "_999"} {
		require.NotContains(t, c.ok("GET", "v1/tasks/"+app+task, ""), "patient 17", task)
	}
	c.refused(404, "Publish the app again", "POST", "v1/content/"+app+"/deploy", `{}`) // kiosc.yaml is not kept
}

func TestUser_HasAnIntegerID(t *testing.T) {
	var user struct{ ID int32 }
	require.NoError(t, json.Unmarshal([]byte(as(newSite(t), "owner").ok("GET", "users/current", "")), &user))
	require.Positive(t, user.ID)
}

func TestMove_DuplicatesNoName(t *testing.T) {
	s := newSite(t)
	c, there := as(s, "owner"), as(s, "owner")
	there.project = uuid.NewString()
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"],
		Project: state.Project{ID: there.project, Title: "Rats", Type: state.TypeProject}})
	moved, resident := field(t, c.ok("POST", "v1/content", `{"name":"report","title":"Mice"}`), "guid"),
		there.create("report")
	c.publish(moved, report("mice")...)
	there.publish(resident, report("rats")...)
	_, err := s.Service.Apps.Act(t.Context(), auth.Operator(), moved, state.Stop)
	require.NoError(t, err)
	s.FinishActions()
	s.Do(&state.ContainerMoved{Container: moved, From: s.Project, To: there.project, Time: time.Now().UTC(),
		Arrival: state.Event{ID: uuid.NewString()}})
	s.View(func(tx *state.Tx) error {
		require.Equal(t, []string{there.project}, tx.ProjectsWithDrafts(), "no draft stays behind")
		return nil
	})
	require.NotContains(t, there.ok("GET", "v1/content?name=report", ""), moved)
	require.Contains(t, there.ok("GET", "v1/content?name=Mice", ""), moved)
}

func TestPublish_NeedsTheRoleAndTheScope(t *testing.T) {
	s := newSite(t)
	owner, elsewhere := as(s, "owner"), uuid.NewString()
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"],
		Project: state.Project{ID: elsewhere, Title: "Rats", Type: state.TypeProject}})
	app := owner.create("report")
	owner.publish(app, report("first")...)
	writes := [][3]string{
		{"POST", "applications", `{"name":"new"}`},
		{"PATCH", "v1/content/" + app, `{"title":"Taken"}`},
		{"PATCH", "v1/content/" + app + "/environment", `[{"name":"A","value":"b"}]`},
		{"POST", "v1/content/" + app + "/bundles", archive(t, report("second"))},
		{"POST", "applications/" + app + "/upload", archive(t, report("second"))},
		{"POST", "applications/" + app + "/deploy", `{}`},
		{"GET", "v1/content/" + app + "/environment", ""},
		{"GET", "v1/user", ""},
	}
	reads := [][3]string{{"GET", "v1/content"}, {"GET", "applications/" + app}, {"GET", "v1/tasks/" + app + "_1"}}
	token := func(scope state.Scope, project string) *keyClient {
		return withKey(s, s.Token(s.Users["owner"], scope, project))
	}
	session := &keyClient{s, s.Project, http.Header{"Cookie": {"kiosc_session=" + s.Sessions["owner"]}}}
	for name, tc := range map[string]struct {
		client   *keyClient
		statuses []int
		reads    bool
	}{
		"guest":           {as(s, "guest"), []int{403}, true},
		"read scope":      {token(state.ScopeRead, ""), []int{403}, true},
		"operate scope":   {token(state.ScopeOperate, ""), []int{403}, true},
		"outsider":        {as(s, "outsider"), []int{403, 404}, false},
		"other project":   {token(state.ScopeAll, elsewhere), []int{403, 404}, false},
		"unknown key":     {withKey(s, "kiosc_unknown"), []int{401}, false},
		"browser session": {session, []int{401}, false},
	} {
		requests := writes
		if !tc.reads {
			requests = append(reads, writes...)
		}
		for _, r := range requests {
			got, out := tc.client.send(r[0], r[1], r[2])
			assert.Contains(t, tc.statuses, got.StatusCode, "%s: %s %s: %s", name, r[0], r[1], out)
		}
	}
	require.EqualValues(t, 1, owner.container(app).Revision)

	token(state.ScopeAll, s.Project).publish(app, report("second")...)
	owner.project = elsewhere
	owner.refused(404, "no such app", "POST", "v1/content/"+app+"/bundles", archive(t, report("third")))
}

func TestPublish_TakesOverNothing(t *testing.T) {
	s := newSite(t)
	c := as(s, "owner")
	late := c.create("Late")
	for _, title := range []string{"My viewer", "Late"} {
		id := s.Container(title)
		c.refused(400, "not deployed from code", "POST", "v1/content/"+id+"/bundles", archive(t, report("x")))
	}
	require.Equal(t, "[]", c.ok("GET", "v1/content?name=My_viewer", ""))
	c.refused(400, "not deployed from code", "POST", "v1/content", `{"name":"My_viewer"}`)
	c.ok("POST", "v1/content/"+late+"/bundles", archive(t, report("x")))
	c.refused(400, "not deployed from code", "POST", "v1/content/"+late+"/deploy", `{}`)

	app := field(t, c.ok("POST", "v1/content", `{"name":"report","title":"My viewer"}`), "guid")
	as(s, "contributor").refused(404, "no such app", "GET", "v1/content/"+app, "")
	c.begin(app, report("x")...)
	s.ReportImage(s.PendingInstances()[0].ID, "sha256:"+strings.Repeat("a", 64))
	s.FinishActions()
	require.Equal(t, "My viewer (2)", c.container(app).Spec.Title)
	c.refused(409, app, "POST", "applications", `{"name":"report"}`)
	c.refused(400, "published version", "POST", "v1/content/"+s.Publish(app, "v1")+"/deploy", `{}`)
	c.refused(400, "only the title", "PATCH", "v1/content/"+app, `{"access_type":"acl"}`)
	c.refused(400, "no drafts", "POST", "v1/content/"+app+"/deploy", `{"activate":false}`)
}

func TestPublish_KeepsToQuotas(t *testing.T) {
	c := as(newSite(t), "owner")
	app := c.create("report")
	c.Do(&state.QuotaSet{Project: c.Project, Quota: state.Quota{ImageBytes: new(int64(1 << 20)), Running: new(int64(0))}})
	noise := make([]byte, 2<<20)
	_, _ = rand.Read(noise)
	got, out := c.send("POST", "v1/content/"+app+"/bundles", archive(t, report(string(noise))))
	require.GreaterOrEqual(t, got.StatusCode, 400)
	require.Contains(t, out, "quota")

	c.ok("POST", "v1/content/"+app+"/bundles", archive(t, report("small")))
	got, out = c.send("POST", "v1/content/"+app+"/deploy", `{}`)
	require.GreaterOrEqual(t, got.StatusCode, 400)
	require.Contains(t, out, "quota")
}

func TestUpload_SkipsSecretFiles(t *testing.T) {
	c := as(newSite(t), "owner")
	app := c.create("report")
	output := c.publish(app, report("x", ".Renviron", "KEY=1", "data/.env", "KEY=1", "./data/a.csv", "1")...)
	require.Contains(t, output, ".Renviron")
	require.Equal(t, []string{"data", "data/a.csv", "report.html"}, c.files(app))
}

func TestUpload_RejectsBadArchives(t *testing.T) {
	c := as(newSite(t), "owner")
	app := c.create("report")
	link := func(kind byte, target string) string {
		return archive(t, report("x"), tar.Header{Name: "out", Typeflag: kind, Linkname: target})
	}
	described := func(text string) string { return archive(t, []string{"manifest.json", text, "report.html", "x"}) }
	whole := archive(t, report("x"))
	for _, tc := range [][2]string{
		{"../escape", archive(t, report("x", "../escape", ""))},
		{"escape", archive(t, report("x", "a/../../escape", ""))},
		{"/etc/escape", archive(t, report("x", "/etc/escape", ""))},
		{"escape", archive(t, report("x", `..\escape`, ""))},
		{"outside", link(tar.TypeSymlink, "../../etc/passwd")},
		{"outside", link(tar.TypeSymlink, "/etc/passwd")},
		{"outside", link(tar.TypeLink, "../etc/passwd")},
		{"has no file", described(manifest("static", "../report.html"))},
		{"has no file .env", archive(t, []string{"manifest.json", manifest("static", ".env"), ".env", "", "a", ""})},
		{"manifest.json", archive(t, []string{"report.html", "x"})},
		{"not valid JSON", described("{")},
		{"finished document only", described(manifest("rmd-static", "report.Rmd"))},
		{"quarto publish connect", described(manifest("quarto-static", "report.qmd"))},
		{"--static", described(manifest("jupyter-static", "report.ipynb"))},
		{`"tensorflow-saved-model"`, described(manifest("tensorflow-saved-model", ""))},
		{"", whole[:len(whole)-6]},
		{"", "not an archive"},
	} {
		c.refused(400, tc[0], "POST", "v1/content/"+app+"/bundles", tc[1])
	}
	c.refused(404, "Publish the app again", "POST", "v1/content/"+app+"/deploy", `{}`)
	c.header.Set("Content-Type", "multipart/form-data; boundary=b")
	c.refused(400, "--metadata", "POST", "v1/content/"+app+"/bundles", "--b--\r\n")
}

func TestManifest_DecidesTheRuntimeAndTheMainFile(t *testing.T) {
	c := as(newSite(t), "owner")
	for i, tc := range []struct{ mode, entrypoint, file, runtime, object string }{
		{"shiny", "", "app.R", "shiny", ""},
		{"api", "", "plumber.R", "plumber", ""},
		{"rmd-shiny", "REPORT.rmd", "report.Rmd", "rmarkdown", ""},
		{"python-api", "lab.web:create_app", "lab/web/__init__.py", "flask", "create_app"},
		{"python-fastapi", "main:api", "main.py", "fastapi", "api"},
		{"python-streamlit", "src/view.py", "src/view.py", "streamlit", ""},
		{"python-shiny", "shiny.express.app:my_2d_app_2e_py", "my-app.py", "shiny-python", ""},
	} {
		app := c.create(fmt.Sprint("app", i))
		output := c.publish(app, "manifest.json", manifest(tc.mode, tc.entrypoint), tc.file, "\n", "index.html", "",
			"kiosc.yaml", "runtime: static")
		require.Contains(t, output, "(template "+tc.runtime+")")
		require.Contains(t, output, "the client's manifest decides it")
		settings := c.container(app).Spec
		require.Equal(t, tc.file, settings.MainFile)
		require.Equal(t, tc.object != "", strings.Contains(string(settings.Environment), `"MAIN_OBJECT":"`+tc.object))
	}
}

// Quarto shows the error of a task, but not that of a request.
func TestQuarto_GetsErrorsAsAFailedTask(t *testing.T) {
	c := as(newSite(t), "owner")
	c.header.Set("User-Agent", "Deno/2.4.5")
	task := c.begin(c.create("report"), "manifest.json", manifest("quarto-static", ""), "index.qmd", "")
	status := c.ok("GET", "v1/tasks/"+task, "")
	require.Contains(t, status, `"finished":true,"code":1`)
	require.Contains(t, field(t, status, "error"), "does not render")
}

func TestContentURL_LeadsToTheApp(t *testing.T) {
	c := as(newSite(t), "owner")
	app := c.create("report")
	path := rsconnect.Prefix + c.Project + "/content/" + app + "/"
	require.True(t, strings.HasSuffix(field(t, c.ok("GET", "v1/content/"+app, ""), "content_url"), path))
	got, _, err := c.Send("GET", path+"a/b.html?x=1", nil, nil)
	require.NoError(t, err)
	require.Equal(t, "/containers/proxy/"+app+"/a/b.html?x=1", got.Header.Get("Location"))

	got, _, err = c.Send("GET", rsconnect.Prefix+c.Project+"/connect/", nil, nil)
	require.NoError(t, err)
	require.Equal(t, "/containers/"+c.Project, got.Header.Get("Location"))

	verify := func() int {
		got, _, err := c.Send("GET", path, nil, c.header)
		require.NoError(t, err)
		return got.StatusCode
	}
	require.Equal(t, http.StatusServiceUnavailable, verify())
	c.publish(app, report("x")...)
	require.Equal(t, http.StatusOK, verify())
}
