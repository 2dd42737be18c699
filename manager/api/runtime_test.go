package api_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

func TestRuntimes_AreListedAndValidated(t *testing.T) {
	s := newSite(t)
	made := s.template("contributor", "project/create/"+s.Project,
		`{"title":"Flask app","bundle_path":"/app","detect":"app.py import flask"}`)
	update := "/containertemplates/api/update/" + made.UUID
	require.Equal(t, 200, s.as("owner").send("PUT", update, `{"title":"Flask app"}`).status)
	var list []client.Runtime
	s.as("guest").get("/containertemplates/api/runtimes/"+s.Project, &list)
	require.Len(t, list, 16)
	require.Equal(t, []string{"flask-app", "project", "app.py import flask"},
		[]string{list[0].Name, list[0].Scope, *list[0].Template.Detect})

	for body, want := range map[string]string{
		`{"detect":"app.py /(/"}`:                                     "regular expression",
		`{"bundle":"` + s.UploadCode(s.Project, "app.py", "x") + `"}`: "A template cannot hold code",
	} {
		got := s.as("owner").send("PATCH", update, body)
		require.Equal(t, 400, got.status, body)
		require.Contains(t, got.body, want)
	}
}

func TestPut_KeepsOmittedCode(t *testing.T) {
	s := newSite(t)
	code := s.UploadCode(s.Project, "app.py", "x")
	body := `{"title":"App","repository":"python","bundle":"` + code + `","bundle_path":"/app","detect":"app.py"}`
	m := s.create(body)
	put := func(body string) state.Workload {
		got := s.as("owner").send("PUT", "/containers/api/update/"+m.UUID, body)
		require.Equal(t, 200, got.status, got.body)
		c, _ := s.Read(m.UUID)
		return c
	}
	c := put(`{"title":"App","repository":"other"}`)
	require.Equal(t, []string{code, "/app", ""}, []string{c.Spec().Bundle, c.Spec().BundlePath, c.Spec().Detect})
	require.Empty(t, put(`{"title":"App","repository":"other","bundle":null}`).Container.Spec.Bundle)

	copied := s.as("root").send("POST", "/containers/api/create/"+s.otherProject(), body)
	require.Equal(t, 400, copied.status)
	require.Contains(t, copied.body, "deploy the folder to this project")
}

func TestStaticImage_PassesTheAllowlistOnlyAsItIs(t *testing.T) {
	s := newSite(t)
	s.Do(&state.ImageAllowListSet{Patterns: []string{"registry.example.org/**"}})
	s.create(`{"title":"Report","repository":"kiosc.invalid/static","tag":"1"}`)
	for _, rest := range []string{`"tag":"2"`, `"tag":"1","entrypoint":"/srv/app/own"`} {
		got := s.as("owner").send("POST", "/containers/api/create/"+s.Project,
			`{"title":"Other","repository":"kiosc.invalid/static",`+rest+`}`)
		require.Equal(t, 400, got.status, rest)
	}
	_, err := state.PushedName("kiosc.invalid/static:1")
	require.Error(t, err, "no project can push its own")
}
