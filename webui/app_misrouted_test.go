package webui_test

import (
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLogin_TakesItsOwnFormOnly(t *testing.T) {
	s := newSite(t)
	app, host := s.Running("App"), "kiosc.test"
	shown := s.get("", "/login/")
	require.Equal(t, 200, shown.status)
	cookie := regexp.MustCompile(`kiosc_login=[A-Z2-7]+`).FindString(shown.header.Get("Set-Cookie"))
	token := regexp.MustCompile(`name="csrf_token" value="([^"]+)"`).FindStringSubmatch(shown.body)[1]
	form := url.Values{"username": {"owner"}, "password": {password}, "csrf_token": {token}}
	page := []string{"Host", host, "Sec-Fetch-Site", "same-origin", "Sec-Fetch-Dest", "document", "Origin", "http://" +
		host, "Referer", "http://" + host + "/login/"}
	require.Equal(t, 302, s.send("", "POST", "/login/", form, append(page, "Cookie", cookie)...).status)

	old := s.send("", "POST", "/login/", form, page...)
	require.Equal(t, 403, old.status)
	require.Contains(t, old.body, "The login form has expired")
	require.Contains(t, old.body, `value="owner"`)

	fromApp := []string{"Host", host, "Origin", "http://" + host, "Referer", "http://" + host + "/containers/proxy/" +
		app + "/login"}
	form.Del("csrf_token")
	require.Equal(t, 403, s.send("", "POST", "/login/", form, fromApp...).status)
	answer := s.send("guest", "POST", "/login/", form, fromApp...)
	require.Equal(t, 403, answer.status)
	require.Contains(t, answer.body, "outside its URL")
	require.Equal(t, []string{app + " guest POST /login/"}, s.strayed)
}

func TestAnAppThatStrays_IsNamed(t *testing.T) {
	s := newSite(t)
	app := s.Running("App")
	from := []string{"Host", "kiosc.test", "Referer", "http://kiosc.test/containers/proxy/" + app + "/"}
	answer := s.send("guest", "GET", "/assets/index.js", nil, from...)
	require.Equal(t, 404, answer.status)
	require.Contains(t, answer.body, "/containers/proxy/"+app+"/.")
	require.Equal(t, []string{app + " guest GET /assets/index.js"}, s.strayed)
	for _, user := range []string{"", "outsider"} {
		require.NotContains(t, s.send(user, "GET", "/assets/index.js", nil, from...).body, "base URL",
			"nobody else learns that there is the app")
	}
	require.Equal(t, 404, s.send("guest", "GET", "/favicon.ico", nil, from...).status)
	require.Len(t, s.strayed, 1, "that isn't the app's doing, but the browser's")
}

func TestForms_ComeFromThisSite(t *testing.T) {
	s := newSite(t)
	for _, test := range []struct {
		host, origin string
		foreign      bool
	}{
		{"kiosc.example.org:443", "https://kiosc.example.org", false},
		{"kiosc.example.org:80", "http://kiosc.example.org", false},
		{"kiosc.example.org", "https://KIOSC.example.org", false},
		{"kiosc.example.org.", "https://kiosc.example.org", false},
		{"[2001:db8::1]:443", "https://[2001:db8::1]", false},
		{"kiosc.example.org", "https://evil.example.org", true},
		{"kiosc.example.org", "https://kiosc.example.org:8443", true},
		{"kiosc.example.org", "null", true},
	} {
		answer := s.send("", "POST", "/login/", url.Values{"username": {"owner"}}, "Host", test.host, "Origin",
			test.origin)
		require.Equal(t, test.foreign, strings.Contains(answer.body, "nothing was changed"), test)
	}
}
