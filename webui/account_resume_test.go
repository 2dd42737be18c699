package webui_test

import (
	"html"
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/webui"
)

// cookieJar holds a browser's cookies by name.
type cookieJar map[string]string

func (s *testSite) submit(jar cookieJar, path string, values url.Values) answer {
	s.T.Helper()
	var cookies []string
	for name, value := range jar {
		cookies = append(cookies, name+"="+value)
	}
	got := s.send("", "POST", path, values, "Cookie", strings.Join(cookies, "; "))
	for _, c := range (&http.Response{Header: got.header}).Cookies() {
		jar[c.Name] = c.Value
	}
	return got
}

var keptInput = regexp.MustCompile(`name="kept" value="([^"]+)"`)

// logInAt logs in through a login page, with the form that it keeps.
func (s *testSite) logInAt(jar cookieJar, page, user string) answer {
	s.T.Helper()
	values := url.Values{"username": {user}, "password": {password}}
	if kept := keptInput.FindStringSubmatch(page); kept != nil {
		values.Set("kept", html.UnescapeString(kept[1]))
	}
	return s.submit(jar, "/login/", values)
}

// TestResume_OffersNoForgedForm uses the cookies that the script of an app on Kiosc's origin can set.
func TestResume_OffersNoForgedForm(t *testing.T) {
	s := newSite(t)
	create := "/containers/create/" + s.Project
	forged := func(token string) url.Values {
		return url.Values{"csrf_token": {token}, "title": {"Forged"}, "repository": {"nginx"}}
	}
	author := cookieJar{} // the app's author has an account, and so genuine cookies
	s.logInAt(author, "", "contributor")
	authorToken := auth.CSRFToken(author[webui.SessionCookie])
	s.submit(author, "/logout/", url.Values{"csrf_token": {authorToken}})
	authorPage := s.submit(author, create, forged(authorToken)).body
	require.Regexp(t, keptInput, authorPage)

	for name, c := range map[string]struct{ cookie, value, token string }{
		"invented former login": {"kiosc_former", "invented", "invented"},
		"invented session":      {webui.SessionCookie, "invented", auth.CSRFToken("invented")},
		"another user's login":  {"kiosc_former", author["kiosc_former"], authorToken},
	} {
		t.Run(name, func(t *testing.T) {
			for _, session := range []string{s.Login(s.Users["owner"]), ""} {
				jar := cookieJar{webui.SessionCookie: session}
				jar[c.cookie] = c.value
				got := s.submit(jar, create, forged(c.token))
				require.NotContains(t, got.body, "Forged")
				require.NotContains(t, s.logInAt(jar, got.body, "owner").body, "Forged")
			}
		})
	}
	t.Run("another user's kept form", func(t *testing.T) {
		jar := cookieJar{webui.SessionCookie: s.Sessions["owner"], "kiosc_login": author["kiosc_login"]}
		kept := url.Values{"kept": {keptInput.FindStringSubmatch(authorPage)[1]}}
		require.NotContains(t, s.submit(jar, "/login/kept", kept).body, "Forged")
		require.NotContains(t, s.logInAt(jar, authorPage, "owner").body, "Forged")
	})
	require.Contains(t, s.logInAt(author, authorPage, "contributor").body, "Forged", "the form's own user gets it")
}

// TestFormOutlivesTheLogin sends a form after its session has expired, and logs in at the second try.
func TestFormOutlivesTheLogin(t *testing.T) {
	s, jar := newSite(t), cookieJar{}
	create := "/containers/create/" + s.Project
	s.logInAt(jar, "", "owner")
	s.Sessions["owner"] = jar[webui.SessionCookie]
	sent := asSent(form(t, s.get("owner", create+"?blank=true").body, "title", "Long <typed>", "repository", "nginx", "description",
		"a&b"))
	require.NoError(t, s.Service.People.LogOut(t.Context(), s.Sessions["owner"]))
	delete(jar, webui.SessionCookie)

	withPassword := url.Values{"csrf_token": sent["csrf_token"], "new_password": {"s3cret"}}
	require.Equal(t, 302, s.submit(jar, "/account/password", withPassword).status, "passwords are not kept")
	login := s.submit(jar, create, sent)
	require.Contains(t, login.body, "Your session has expired.")
	login = s.logInAt(jar, s.logInAt(jar, login.body, "mistyped").body, "owner")
	require.Contains(t, login.body, "You are logged in again")
	require.Contains(t, s.submit(jar, create, sent).body, "You are logged in again", "as in a second window")
	require.Empty(t, rows(s.get("root", "/containers/"+s.Project).body), "nothing is sent without a click")

	made := s.submit(jar, create, asSent(form(t, login.body)))
	require.Equal(t, 302, made.status, made.body)
	c, _ := s.Read(strings.TrimPrefix(made.header.Get("Location"), "/containers/detail/"))
	require.Equal(t, []string{"Long <typed>", "a&b"}, []string{c.Spec().Title, c.Spec().Description})
}

// TestDraft_OutlivesTheSessionCookie submits a form with the cookies that a browser still has after a weekend.
func TestDraft_OutlivesTheSessionCookie(t *testing.T) {
	s := newSiteWith(t, service.Config{Site: service.Settings{SessionLife: time.Hour}})
	jar, token := cookieJar{}, ""
	for _, c := range (&http.Response{Header: s.logInAt(cookieJar{}, "", "owner").header}).Cookies() {
		if c.Name == webui.SessionCookie {
			token = auth.CSRFToken(c.Value)
		}
		if time.Duration(c.MaxAge)*time.Second > 72*time.Hour {
			jar[c.Name] = c.Value
		}
	}
	require.NotContains(t, jar, webui.SessionCookie)
	login := s.submit(jar, "/containers/create/"+s.Project, url.Values{"csrf_token": {token}, "title": {"My draft"}})
	require.Contains(t, s.logInAt(jar, login.body, "owner").body, "My draft")
}
