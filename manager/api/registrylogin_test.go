package api_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

const withLogin = `{"title":"App","repository":"registry.test/lab/app","tag":"1","registry_user":"robot",
	"registry_password":"s3cret\n"}`

func (s *site) createWithLogin() string {
	s.T.Helper()
	made := s.as("owner").send("POST", "/containers/api/create/"+s.Project, withLogin)
	require.Equal(s.T, 201, made.status, made.body)
	require.Empty(s.T, made.header.Get("Warning"))
	var c client.Container
	require.NoError(s.T, json.Unmarshal([]byte(made.body), &c))
	require.Equal(s.T, []string{"robot", "<masked>"}, []string{*c.RegistryUser, *c.RegistryPassword})
	return c.UUID
}

func TestRegistryLogin_IsNeverShown(t *testing.T) {
	s := newSite(t)
	id := s.createWithLogin()
	require.Equal(t, "robot:s3cret", s.RegistryLogin(id))
	changed := s.as("owner").send("PATCH", "/containers/api/update/"+id, `{"registry_password":"s3cret-2"}`)
	require.NotContains(t, changed.body, "s3cret")
	for _, path := range []string{"/containers/api/detail/" + id, "/containers/api/logs/" + id,
		"/containers/api/history/" + id, "/containers/api/list", "/timeline/api/list/" + s.Project} {
		got := s.as("root").send("GET", path, "")
		require.Equal(t, 200, got.status, path)
		require.NotContains(t, got.body, "s3cret", path)
	}
	var history []client.ContainerVersion
	s.as("owner").get("/containers/api/history/"+id, &history)
	require.Equal(t, []string{"registry_password"}, history[0].Changed)
}

func TestRegistryLogin_Updates(t *testing.T) {
	s := newSite(t)
	id := s.createWithLogin()
	for _, step := range []struct{ body, rejected, login string }{
		{`{"tag":"2"}`, "", "robot:s3cret"},
		{`{"registry_user":"robot","registry_password":"<masked>"}`, "", "robot:s3cret"},
		{`{"repository":"elsewhere.test/lab/app"}`, "registry_password", "robot:s3cret"},
		{`{"repository":"registry.test/private/other"}`, "registry_password", "robot:s3cret"},
		{`{"registry_user":"other"}`, "registry_password", "robot:s3cret"},
		{`{"registry_password":null}`, "registry_password", "robot:s3cret"},
		{`{"registry_password":"` + strings.Repeat("x", 9000) + `"}`, "registry_password", "robot:s3cret"},
		{`{"environment":{"registry=registry.test/lab/app robot":"<masked>"},
			"environment_secret_keys":"registry=registry.test/lab/app robot"}`, "environment", "robot:s3cret"},
		{`{"repository":"elsewhere.test/lab/app","registry_password":"new"}`, "", "robot:new"},
		{`{"registry_user":null}`, "", ""},
		{`{"registry_password":"alone"}`, "registry_user", ""},
		{`{"registry_user":"robot","registry_password":"<masked>"}`, "registry_password", ""},
	} {
		got := s.as("contributor").send("PATCH", "/containers/api/update/"+id, step.body)
		if step.rejected == "" {
			require.Equal(t, 200, got.status, "%s: %s", step.body, got.body)
		} else {
			require.Equal(t, 400, got.status, step.body)
			require.Contains(t, got.body, `"`+step.rejected+`":`)
		}
		require.Equal(t, step.login, s.RegistryLogin(id), step.body)
	}
}

func TestRegistryLogin_NewPasswordNeedsNoRestart(t *testing.T) {
	s := newSite(t)
	id := s.createWithLogin()
	s.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "owner"})
	s.ReportImage(id, "sha256:"+strings.Repeat("a", 64))
	require.Equal(t, 200, s.as("owner").send("PATCH", "/containers/api/update/"+id, `{"registry_password":"2"}`).status)
	c, _ := s.Read(id)
	require.False(t, c.Status().Pending())
	require.Equal(t, "robot:2", s.RegistryLogin(id))
}

func TestRegistryLogin_Rollback(t *testing.T) {
	s := newSite(t)
	id := s.createWithLogin()
	for _, step := range []struct {
		action, body string
		status       int
		login        string
	}{
		{"update", `{"tag":"2","registry_password":"rotated"}`, 200, "robot:rotated"},
		{"rollback", `{"revision":1}`, 200, "robot:rotated"},
		{"update", `{"repository":"elsewhere.test/app","registry_password":"other"}`, 200, "robot:other"},
		{"rollback", `{"revision":2}`, 400, "robot:other"},
		{"rollback", `{"revision":2,"secrets":{"registry_password":"<masked>"}}`, 400, "robot:other"},
		{"rollback", `{"revision":2,"secrets":{"registry_password":"again"}}`, 200, "robot:again"},
		{"update", `{"registry_user":""}`, 200, ""},
		{"update", `{"registry_user":"ana","registry_password":"hers"}`, 200, "ana:hers"},
		{"rollback", `{}`, 200, ""},
	} {
		method := map[string]string{"update": "PATCH", "rollback": "POST"}[step.action]
		got := s.as("owner").send(method, "/containers/api/"+step.action+"/"+id, step.body)
		require.Equal(t, step.status, got.status, "%s: %s", step.body, got.body)
		require.Equal(t, step.login, s.RegistryLogin(id), step.body)
	}
}

func TestRegistryLogin_TemplatesKeepOnlyTheUser(t *testing.T) {
	s := newSite(t)
	made := s.as("owner").send("POST", "/containertemplates/api/project/create/"+s.Project, withLogin)
	var template client.Template
	require.NoError(t, json.Unmarshal([]byte(made.body), &template))
	changed := s.as("owner").send("PATCH", "/containertemplates/api/update/"+template.UUID, withLogin)
	for _, got := range []answer{made, changed} {
		require.Contains(t, got.body, `"registry_user":"robot","registry_password":null`)
		require.Contains(t, got.header.Get("Warning"), "fields: registry_password")
	}
}
