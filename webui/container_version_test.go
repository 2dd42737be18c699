package webui_test

import (
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/versions"
	"kiosc/webui"
)

func (s *testSite) publish(app, name string) (version string) {
	s.T.Helper()
	got := s.post("contributor", "/containers/publish/"+app, "name", name)
	require.Equal(s.T, 302, got.status, got.body)
	_, version, _ = strings.Cut(got.header.Get("Location"), "?published=")
	s.awaitSuccess(version)
	return version
}

func (s *testSite) awaitSuccess(operation string) {
	s.T.Helper()
	o, err := s.Service.Operations.Wait(s.T.Context(), auth.Operator(), operation, managertest.Patience)
	require.NoError(s.T, err)
	require.Equal(s.T, client.OperationSucceeded, o.State, o.Error)
}

func TestVersionPages_PublishShowAndWithdraw(t *testing.T) {
	s := newSite(t)
	require.Contains(t, s.get("owner", "/containers/publish/"+s.Container("New")).body, "never run successfully")
	app := s.Publishable(s.Project, "Atlas")
	form := s.get("contributor", "/containers/publish/"+app).body
	require.Contains(t, form, "Anything that the code fetches")
	require.Contains(t, form, `value="v1"`)
	v1 := s.publish(app, "v1")
	again := s.post("owner", "/containers/publish/"+app, "name", "V1")
	require.Equal(t, 400, again.status)
	require.Contains(t, again.body, "already has a version")

	streamed := func(name string) string {
		form := url.Values{"name": {name}, "csrf_token": {auth.CSRFToken(s.Sessions["owner"])}}
		r, err := http.NewRequest("POST", "http://"+s.Addr+"/containers/publish/"+app, strings.NewReader(form.Encode()))
		require.NoError(t, err)
		r.Close, r.Header = true, http.Header{
			"Accept":       {"application/json"},
			"Content-Type": {"application/x-www-form-urlencoded"},
			"Cookie":       {webui.SessionCookie + "=" + s.Sessions["owner"]},
		}
		got, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer got.Body.Close()
		events, err := io.ReadAll(got.Body)
		require.NoError(t, err)
		return string(events)
	}
	v2, ok := strings.CutPrefix(streamed("v2"), `data: {"location":"/containers/versions/`+app+"?published=")
	require.True(t, ok, v2)
	s.awaitSuccess(strings.TrimSuffix(v2, "\"}\n\n"))
	require.Contains(t, streamed("a b"), `data: {"error":"Enter a version name`)

	s.Do(&state.VersionCheckEnded{Container: v1, Result: state.CheckFailed, Reason: "Out of memory", At: time.Now()})
	tab, guest := s.get("owner", "/containers/versions/"+app).body, s.get("guest", "/containers/versions/"+app).body
	for _, text := range []string{versions.Path(v1), "by contributor", ">stopped<", "Did not respond"} {
		require.Contains(t, tab, text)
		require.Contains(t, guest, text)
	}
	for _, text := range []string{"Out of memory", "/containers/withdraw/" + v1, "/containers/publish/"} {
		require.Contains(t, tab, text)
		require.NotContains(t, guest, text)
	}
	require.Contains(t, s.get("guest", "/containers/published/"+s.Project).body, "Atlas (v2)")

	for _, tab := range []string{"detail", "settings", "logs"} {
		page := s.get("owner", "/containers/"+tab+"/"+v1).body
		require.Contains(t, page, `href="/containers/detail/`+app, tab)
		for _, action := range []string{"update", "update-image", "delete", "move", "history", "picture"} {
			require.NotContains(t, page, "/containers/"+action+"/"+v1, tab)
		}
	}
	require.Equal(t, "/containers/proxy/lobby/"+v1+"?a=1", s.get("guest", versions.Path(v1)+"?a=1").header.Get("Location"))
	require.Equal(t, 404, s.get("owner", versions.Path(app)).status, "an app has no permanent URL")

	require.Equal(t, 302, s.post("owner", "/containers/withdraw/"+v1, "reason", "Wrong <b>data").status)
	require.Contains(t, s.get("guest", "/containers/versions/"+app).body, "Wrong &lt;b&gt;data")
	require.Contains(t, s.get("guest", versions.Path(v1)).body, "Wrong &lt;b&gt;data")
}

func TestWithdrawnVersion_OutlivesItsProject(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{PublicVersions: true}})
	app := s.Publishable(s.Project, "Atlas")
	private, public := s.publish(app, "v1"), s.publish(app, "v2")
	require.Equal(t, 302, s.post("owner", "/containers/public/"+public, "max_visitors", "5").status)
	require.Contains(t, s.get("guest", "/containers/share/"+private).body, "readers need a login")
	require.Contains(t, s.get("guest", "/containers/share/"+public).body, "Cite this URL; anyone can open")
	for _, id := range []string{private, public} {
		require.Equal(t, 302, s.post("owner", "/containers/withdraw/"+id, "reason", "Retracted").status)
	}
	s.Do(&state.ProjectDeleted{ID: s.Project, At: time.Now()})
	s.Report(app, state.Deleted)
	require.Equal(t, 404, s.get("root", "/project/"+s.Project).status)

	for user, knows := range map[string]bool{"": false, "outsider": false, "owner": true, "root": true} {
		for id, shown := range map[string]bool{private: knows, public: true} {
			got := s.get(user, versions.Path(id))
			require.Equal(t, 410, got.status, user)
			require.Equal(t, shown, strings.Contains(got.body, "Atlas"), user)
			require.Equal(t, shown, strings.Contains(got.body, "Retracted"), user)
		}
	}
}

func TestPublicVersion_HasTheLimitsOfALink(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{PublicVersions: true}})
	app := s.Publishable(s.Project, "Atlas")
	id := s.publish(app, "v1")
	require.Equal(t, 404, s.post("owner", "/containers/public/"+app, "max_visitors", "5").status)
	require.Equal(t, 400, s.post("owner", "/containers/public/"+id, "max_visitors", "101").status)
	require.Equal(t, 302, s.post("owner", "/containers/public/"+id, "max_visitors", "100").status)
	require.Contains(t, s.get("root", "/kioscadmin/overview/public-versions").body, "Atlas (v1)")
	require.Equal(t, 404, s.post("owner", "/containers/links/revoke/"+id+"/"+id).status, "it is not a share link")

	enter := func(address string) int {
		return s.send("", "POST", versions.Path(id), url.Values{}, "X-Forwarded-For", address).status
	}
	admitted := 0
	for ; enter("203.0.113.7") == 302; admitted++ {
		require.Less(t, admitted, 40)
	}
	require.GreaterOrEqual(t, admitted, 30)
	require.Equal(t, []int{429, 302}, []int{enter("203.0.113.7"), enter("203.0.113.8")})

	restrict := func(access state.ProjectAccess) { s.Do(&state.ProjectChanged{ID: s.Project, Access: &access}) }
	restrict(state.ProjectAccess{Restricted: true, AllowList: []string{"203.0.113.8"}})
	require.Equal(t, []int{302, 403}, []int{enter("203.0.113.8"), enter("203.0.113.9")})
	require.NotContains(t, s.get("", versions.Path(id), "X-Forwarded-For", "203.0.113.9").body, "Atlas")
	restrict(state.ProjectAccess{Blocked: true})
	require.Equal(t, 403, enter("203.0.113.8"))
}

func TestPublicVersion_CannotOfferSmallFiles(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{PublicVersions: true}})
	id := uuid.NewString()
	s.Do(&state.VersionPublished{ID: id, Project: s.Project, Version: state.Version{Name: "v1"}, Spec: spec.Spec{
		Title: "Viewer", Repository: spec.DemoRepository, Tag: spec.OwnImageTag, Port: 80, Timeout: 60,
		InactivityDays: 7, Instances: spec.PerUser, Parameters: map[string]string{"table": "file"}}})
	got := s.post("owner", "/containers/public/"+id, "max_visitors", "5")
	require.Equal(t, 409, got.status)
	require.Contains(t, got.body, "file parameter")
	require.Contains(t, s.get("owner", "/containers/published/"+s.Project).body, "imported", "it has no app")
}
