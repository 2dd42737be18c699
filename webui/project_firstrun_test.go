package webui_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/service"
	"kiosc/manager/service/site"
	"kiosc/webui"
)

// hrefOf returns the target of the link with this text.
func hrefOf(t *testing.T, page, text string) string {
	t.Helper()
	found := regexp.MustCompile(`href="([^"]*)"[^>]*>` + regexp.QuoteMeta(text) + `</a>`).FindStringSubmatch(page)
	require.NotNil(t, found, page)
	return html.UnescapeString(found[1])
}

// signUp opens an invitation in a new browser and submits the form for a new account.
func (s *testSite) signUp(invitation, name string) (answer, cookieJar) {
	page, jar := s.get("", invitation), cookieJar{}
	for _, c := range (&http.Response{Header: page.header}).Cookies() {
		jar[c.Name] = c.Value
	}
	values := url.Values{"username": {name}, "password": {"a long password"}}
	if token := regexp.MustCompile(`name="csrf_token" value="([^"]*)"`).FindStringSubmatch(page.body); token != nil {
		values.Set("csrf_token", token[1])
	}
	return s.submit(jar, regexp.MustCompile("/accept/").ReplaceAllString(invitation, "/new/"), values), jar
}

// TestFirstRun_AdministratorGetsAColleagueIntoAnApp has default settings and no mail server, and follows only what
// the pages offer.
func TestFirstRun_AdministratorGetsAColleagueIntoAnApp(t *testing.T) {
	s := newSite(t)
	app := s.Running("Atlas")
	share := s.get("root", "/containers/share/"+app).body
	require.Contains(t, s.get("root", hrefOf(t, share, "Add or invite members")).body, "Add a member")
	unknown := s.post("root", "/project/members/create/"+s.Project, "user", "ana@example.org", "role", "project guest")
	invite := s.get("root", hrefOf(t, unknown.body, "Invite ana@example.org")).body
	require.Contains(t, invite, `value="ana@example.org"`)
	require.Contains(t, invite, "can create one with the link")
	shown := s.post("root", "/project/invites/create/"+s.Project, "email", "ana@example.org", "role", "project guest")
	require.Contains(t, shown.body, "No email was sent")
	link := pathIn(t, shown.body, "secret")

	require.Contains(t, s.get("", link).body, "Create account and accept")
	joined, jar := s.signUp(link, "ana")
	require.Equal(t, "/project/"+s.Project, joined.header.Get("Location"), joined.body)
	s.Sessions["ana"] = jar[webui.SessionCookie]
	require.Contains(t, s.get("ana", "/project/"+s.Project).body, "Atlas")
	loading := s.get("ana", pathIn(t, share, "short-url")).header.Get("Location")
	require.Equal(t, "/containers/proxy/"+app+"/app/", s.get("ana", loading).header.Get("Location"))
	opened, err := s.Service.Apps.OpenApp(s.Sessions["ana"], "", app, "")
	require.NoError(t, err)
	require.Equal(t, "ana", opened.User)
	require.Equal(t, http.StatusForbidden, s.get("ana", "/kioscadmin/users/create").status)
	require.Equal(t, http.StatusNotFound, s.get("", link).status, "the link works once")
}

func TestInvitation_CreatesNoAccountAgainstThePolicy(t *testing.T) {
	invite := func(s *testSite, user string) (page, link string) {
		page = s.post(user, "/project/invites/create/"+s.Project, "email", "x@example.org", "role", "project guest").body
		return page, pathIn(s.T, page, "secret")
	}
	refused := func(t *testing.T, s *testSite, link string) {
		require.Contains(t, s.get("", link).body, "to have an administrator create an account for you")
		got, _ := s.signUp(link, "intruder")
		require.Equal(t, http.StatusForbidden, got.status)
		require.Equal(t, http.StatusFound, s.post("outsider", link).status, "an existing account can accept it")
	}
	t.Run("from a project owner", func(t *testing.T) {
		s := newSite(t)
		page, link := invite(s, "owner")
		require.Contains(t, page, "ask an administrator to create it")
		refused(t, s, link)
	})
	t.Run("renewed by a project owner", func(t *testing.T) {
		s := newSite(t)
		invite(s, "root")
		renew := regexp.MustCompile(`/project/invites/resend/[^"]*`).FindString(
			s.get("owner", "/project/members/"+s.Project).body)
		refused(t, s, pathIn(t, s.post("owner", renew).body, "secret"))
	})
	t.Run("forbidden by a variable", func(t *testing.T) {
		s := newSiteWith(t, service.Config{Site: service.Settings{
			Shown: []site.Setting{{Variable: service.LocalUsersSetting, Source: service.LocalUsersSetting}}}})
		page, link := invite(s, "root")
		require.Equal(t, "/kioscadmin/users/create", hrefOf(t, page, "Create a user"))
		refused(t, s, link)
	})
	t.Run("forbidden afterwards", func(t *testing.T) {
		s := newSite(t)
		_, link := invite(s, "root")
		s.Do(&state.SettingsSet{Settings: []state.Setting{{Name: service.LocalUsersSetting, Value: "false"}}})
		refused(t, s, link)
	})
}
