package webui_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/webui"
)

// site template and project template, made as the state has them.
func (s *testSite) template(project, title, environment string) string {
	t := state.Template{
		ID:      uuid.NewString(),
		Project: project,
		Spec: spec.Spec{Title: title, Repository: "rocker/shiny", Tag: "4", Port: 3838,
			Timeout: 60, InactivityDays: 7, Environment: []byte(environment), SecretKeys: []string{"K"}},
	}
	s.Do(&state.TemplateCreated{Template: t})
	return t.ID
}

func TestWhoSeesWhichTemplate(t *testing.T) {
	s := newSite(t)
	env := `{"A":1,"K":"<masked>"}`
	site, mine := s.template("", "Site one", env), s.template(s.Project, "Mine", env)
	for _, row := range []struct {
		method, path string
		want         [4]int // nobody, outsider, guest, contributor
	}{
		{"GET", "/containertemplates/site", [4]int{302, 200, 200, 200}},
		{"GET", "/containertemplates/site/detail/" + site, [4]int{302, 200, 200, 200}},
		{"GET", "/containertemplates/site/create", [4]int{302, 403, 403, 403}},
		{"POST", "/containertemplates/site/create", [4]int{302, 403, 403, 403}},
		{"GET", "/containertemplates/site/update/" + site, [4]int{302, 403, 403, 403}},
		{"POST", "/containertemplates/site/update/" + site, [4]int{302, 403, 403, 403}},
		{"GET", "/containertemplates/site/delete/" + site, [4]int{302, 403, 403, 403}},
		{"POST", "/containertemplates/site/delete/" + site, [4]int{302, 403, 403, 403}},
		{"GET", "/containertemplates/site/duplicate/" + site, [4]int{302, 302, 302, 302}},
		{"POST", "/containertemplates/site/duplicate/" + site, [4]int{302, 403, 403, 403}},
		{"GET", "/containertemplates/project/" + s.Project, [4]int{302, 404, 200, 200}},
		{"GET", "/containertemplates/project/detail/" + mine, [4]int{302, 404, 200, 200}},
		{"GET", "/containertemplates/project/create/" + s.Project, [4]int{302, 404, 403, 200}},
		{"POST", "/containertemplates/project/create/" + s.Project, [4]int{302, 404, 403, 400}},
		{"GET", "/containertemplates/project/update/" + mine, [4]int{302, 404, 403, 200}},
		{"GET", "/containertemplates/project/delete/" + mine, [4]int{302, 404, 403, 200}},
		{"POST", "/containertemplates/project/duplicate/" + mine, [4]int{302, 404, 403, 302}},
		{"GET", "/containertemplates/project/copy/" + s.Project, [4]int{302, 302, 302, 302}},
		{"POST", "/containertemplates/project/copy/" + s.Project, [4]int{302, 404, 403, 404}},
		{"GET", "/containers/registries/" + s.Project, [4]int{302, 404, 403, 403}},
		{"POST", "/containers/registries/" + s.Project, [4]int{302, 404, 403, 403}},
		{"GET", "/containers/registries/remove/" + s.Project, [4]int{302, 302, 302, 302}},
		{"POST", "/containers/registries/remove/" + s.Project, [4]int{302, 404, 403, 403}},
	} {
		for i, user := range []string{"", "outsider", "guest", "contributor"} {
			got := s.get(user, row.path)
			if row.method == "POST" {
				got = s.post(user, row.path)
			}
			require.Equal(t, row.want[i], got.status, "%s %s as %q", row.method, row.path, user)
		}
	}
	for _, page := range []string{"/containertemplates/project/" + s.Project, "/containertemplates/project/detail/" +
		mine} {
		body := s.get("guest", page).body
		for _, no := range []string{"/update/", "/delete/", "/duplicate/", "/create", "/copy/"} {
			require.NotContains(t, body, `="/containertemplates/project`+no, page)
		}
	}
	require.NotContains(t, s.get("outsider", "/containertemplates/site").body, "/site/create")
}

func TestTheLifeOfATemplate(t *testing.T) {
	s := newSite(t)
	form0 := s.get("contributor", "/containertemplates/project/create/"+s.Project).body
	made := s.post("contributor", "/containertemplates/project/create/"+s.Project,
		form(t, form0, "title", "<Open>", "environment", `{"K":"s3cret"}`, "environment_secret_keys", "K")...)
	require.Equal(t, 302, made.status, made.body)
	detail := made.header.Get("Location")
	page := s.get("contributor", detail)
	require.Contains(t, page.body, "&lt;Open&gt;")
	require.NotContains(t, page.body, "s3cret")

	update := strings.Replace(detail, "/detail/", "/update/", 1)
	first := s.get("contributor", update).body
	require.Equal(t, 302, s.post("contributor", update, form(t, first, "repository", "nginx", "tag", "1")...).status)
	require.Equal(t, 409, s.post("contributor", update, form(t, first, "tag", "2")...).status)
	require.Contains(t, s.get("contributor", detail).body, "nginx:1")

	double := s.post("contributor", strings.Replace(detail, "/detail/", "/duplicate/", 1))
	require.Equal(t, 302, double.status)
	flash := s.get("contributor", double.header.Get("Location"), "Cookie", double.header.Get("Set-Cookie")).body
	require.Contains(t, flash, "Created the template &lt;Open&gt; (Duplicate) from &lt;Open&gt;.")
	site := s.template("", "Site one", `{"K":"<masked>"}`)
	copied := s.post("contributor", "/containertemplates/project/copy/"+s.Project, "source", "site:"+site)
	require.Equal(t, 302, copied.status)
	require.Contains(t, s.get("contributor", copied.header.Get("Location")).body,
		`<a href="/containertemplates/site/detail/`+site)

	require.Equal(t, 302, s.post("contributor", strings.Replace(detail, "/detail/", "/delete/", 1)).status)
	require.Equal(t, 404, s.get("contributor", detail).status)
}

// TestGetFillsTheForm makes a container of a template, whose secret value its maker enters.
func TestGetFillsTheForm(t *testing.T) {
	s := newSite(t)
	secret := state.Project{ID: uuid.NewString(), Title: "Secret", Type: state.TypeProject}
	s.Do(&state.ProjectCreated{Owner: s.Users["owner"], Project: secret})
	hidden := s.template(secret.ID, "Hidden", `{"A":"hidden","K":"<masked>"}`)
	site := s.template("", "Site one", `{"A":1,"K":"<masked>"}`)
	create := "/containers/create/" + s.Project
	require.NotContains(t, s.get("contributor", create).body, "Hidden")
	require.NotContains(t, s.get("contributor", create+"?blank=true").body, "Hidden")
	require.Contains(t, s.get("owner", create+"?blank=true").body, "[Project-wide] Secret / Hidden (rocker/shiny:4)")
	require.Equal(t, 404, s.get("contributor", create+"?template="+hidden).status)
	require.Equal(t, 404, s.post("contributor", create, "title", "x", "repository", "y", "template", hidden).status)

	filled := s.get("contributor", create+"?template="+site)
	require.Contains(t, filled.body, "[Site-wide] Site one (rocker/shiny:4)")
	refused := s.post("contributor", create, form(t, filled.body)...)
	require.Equal(t, 400, refused.status)
	require.Contains(t, refused.body, "Enter a value for the secret key")
	made := s.post("contributor", create, form(t, refused.body, "environment", `{"A":1,"K":"mine"}`)...)
	require.Equal(t, 302, made.status, made.body)
	detail := s.get("contributor", made.header.Get("Location")).body
	require.Contains(t, detail, `<a href="/containertemplates/site/detail/`+site+`">Site one</a>`)
	require.Contains(t, detail, "rocker/shiny:4")
	s.Do(&state.TemplateDeleted{ID: site})
	require.NotContains(t, s.get("contributor", made.header.Get("Location")).body, "/containertemplates/site/detail/")
}

// TestGetKeepsWhatWasTyped chooses one template after the other in a form, and then one for a container that exists.
func TestGetKeepsWhatWasTyped(t *testing.T) {
	s := newSite(t)
	template := func(title, environment string) string {
		t := state.Template{
			ID: uuid.NewString(),
			Spec: spec.Spec{Title: title, Repository: "rocker/shiny", Tag: "4", Port: 3838, Timeout: 60,
				InactivityDays: 7, Environment: []byte(environment)},
		}
		s.Do(&state.TemplateCreated{Template: t})
		return t.ID
	}
	first, second := template("First", `{"A":1}`), template("Second", `{"A":2}`)
	create := "/containers/create/" + s.Project
	page := s.post("contributor", create, form(t, s.get("contributor", create+"?blank=true").body, "title", "Mine", "command", "run",
		"fill", "true", "picked", first)...)
	require.Equal(t, 200, page.status, page.body)
	require.Contains(t, page.body, "The template First was applied. Your changes are not saved yet. Not replaced: Title, "+
		"Command.")
	page = s.post("contributor", create, form(t, page.body, "fill", "true", "picked", second)...)
	made := s.post("contributor", create, form(t, page.body)...)
	require.Equal(t, 302, made.status, made.body)
	id := strings.TrimPrefix(made.header.Get("Location"), "/containers/detail/")
	c, _ := s.Read(id)
	require.Equal(t, []any{"Mine", "run", `{"A":2}`, "rocker/shiny", second},
		[]any{c.Spec().Title, c.Spec().Command, string(c.Spec().Environment), c.Spec().Repository,
			c.Container.Template})

	update := "/containers/update/" + id
	page = s.post("contributor", update, form(t, s.get("contributor", update).body, "tag", "mine", "fill", "true",
		"picked", first)...)
	require.Contains(t, page.body, "Not replaced: Title, Tag.")
	require.Equal(t, 302, s.post("contributor", update, form(t, page.body)...).status)
	c, _ = s.Read(id)
	require.Equal(t, []any{"Mine", "mine", `{"A":1}`},
		[]any{c.Spec().Title, c.Spec().Tag, string(c.Spec().Environment)})
	require.Contains(t, s.post("contributor", update, form(t, page.body, "fill", "true", "picked", "")...).body,
		"Select a template first.")
}

func TestCreateAndStart(t *testing.T) {
	s := newSite(t)
	create := "/containers/create/" + s.Project
	made := s.post("contributor", create, "title", "App", "repository", "nginx", "start", "true")
	require.Equal(t, 302, made.status, made.body)
	c, _ := s.Read(strings.TrimPrefix(made.header.Get("Location"), "/containers/detail/"))
	require.Equal(t, state.Start, c.Status().Action)
	require.Contains(t, s.get("contributor", create+"?blank=true").body, "Save and start")
}

func TestMistakesInTheEnvironment(t *testing.T) {
	s := newSite(t)
	for _, row := range [][3]string{
		{`{"A": 1, }`, "", "unexpected &#34;}&#34; in line 1 at character 10."},
		{"{\n  \"ä\": é\n}", "", "unexpected &#34;é&#34; in line 2 at character 8."},
		{`{"A": 1`, "", "the text is incomplete."},
		{`[1]`, "", "Environment must be a dictionary!"},
		{`{"A": 1}`, "NOPE", "Secret key &#34;NOPE&#34; is not in environment!"},
		{"", "NOPE", "Secret key &#34;NOPE&#34; is not in environment!"},
	} {
		got := s.post("owner", "/containers/create/"+s.Project, "title", "App", "repository", "nginx", "environment",
			row[0], "environment_secret_keys", row[1])
		require.Equal(t, 400, got.status, row[0])
		require.Contains(t, got.body, row[2])
	}
}

func asSent(pairs []string) url.Values {
	sent := url.Values{}
	for i := 0; i < len(pairs); i += 2 {
		sent.Add(pairs[i], pairs[i+1])
	}
	return sent
}

// TestFormOutlivesALoginInAnotherWindow sends a form of a login that another window has ended, first without a login,
// then with the next one.
func TestFormOutlivesALoginInAnotherWindow(t *testing.T) {
	s := newSite(t)
	create := "/containers/create/" + s.Project
	sent := asSent(form(t, s.get("owner", create+"?blank=true").body, "title", "Typed", "repository", "nginx"))
	out := s.post("owner", "/logout/")
	former := regexp.MustCompile("kiosc_former=[^;]+").FindString(strings.Join(out.header.Values("Set-Cookie"), "\n"))
	login := s.send("", "POST", create, sent, "Cookie", former)
	require.Contains(t, login.body, "Your input was kept")

	session := webui.SessionCookie + "=" + s.Login(s.Users["owner"])
	again := s.send("", "POST", create, sent, "Cookie", session+"; "+former)
	require.Contains(t, again.body, "You are logged in again")
	require.Contains(t, again.body, `value="Typed"`)
	require.Equal(t, 403, s.send("", "POST", create, sent, "Cookie", session).status, "it may be an app's")

	// What the login page has sealed opens in the browser that it was made for.
	browser := regexp.MustCompile("kiosc_login=[^;]+").FindString(login.header.Get("Set-Cookie"))
	kept := url.Values{"kept": {regexp.MustCompile(`name="kept" value="([^"]+)"`).FindStringSubmatch(login.body)[1]}}
	require.Contains(t, s.send("", "POST", "/login/kept", kept, "Cookie", session+"; "+browser).body, `value="Typed"`)
	require.Equal(t, 302, s.send("", "POST", "/login/kept", kept, "Cookie", session+"; kiosc_login=other").status)
	require.Contains(t, s.send("", "POST", "/login/kept", kept, "Cookie", browser).body, kept.Get("kept"))
}

func TestRegistryPasswordsAreNotShown(t *testing.T) {
	s := newSite(t)
	path := "/containers/registries/" + s.Project
	bad := s.post("owner", path, "host", "not a host", "user", "<u>", "password", "s3cret")
	require.Equal(t, 400, bad.status)
	require.Contains(t, bad.body, "Enter the registry as it appears in image names")
	require.NotContains(t, bad.body, "s3cret")
	good := s.post("owner", path, "host", "registry.example.org", "user", "robot", "password", "s3cret")
	require.Equal(t, 302, good.status, good.body)
	page := s.get("owner", path).body
	require.Contains(t, page, "robot")
	require.NotContains(t, page, "s3cret")
	require.Equal(t, 302, s.post("owner", "/containers/registries/remove/"+s.Project, "host",
		"registry.example.org").status)
	require.NotContains(t, s.get("owner", path).body, "robot")
}
