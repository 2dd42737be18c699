package webui_test

import (
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/auth"
	"kiosc/manager/service/people"
	"kiosc/webui"
)

func TestDeviceLoginPage_NeedsDeliberateApproval(t *testing.T) {
	s := newSite(t)
	codes, err := s.Service.People.StartDeviceLogin(people.TokenInput{Name: "<laptop>"}, "192.0.2.1")
	require.NoError(t, err)
	page := people.DeviceLoginPath + codes.Request
	for _, shown := range []string{codes.UserCode, "&lt;laptop&gt;", "192.0.2.1", "never"} {
		require.Contains(t, s.get("guest", page).body, shown)
	}
	require.Equal(t, 404, s.get("guest", page[:len(page)-5]).status)
	for _, dest := range []string{"empty", "iframe"} {
		require.Equal(t, 403, s.get("guest", page, "Sec-Fetch-Dest", dest).status)
	}

	form := url.Values{"decision": {"approve"}, "confirmed": {"true"}, "csrf_token": {"stale"}}
	require.Equal(t, "/login/?next="+url.QueryEscape(page), s.send("", "POST", page, form).header.Get("Location"))
	require.Equal(t, 403, s.send("guest", "POST", page, form).status)
	cookies := webui.SessionCookie + "=" + s.Sessions["guest"] + "; kiosc_former=stale"
	require.Equal(t, 403, s.send("", "POST", page, form, "Cookie", cookies).status, "resending is not offered")
	form.Set("csrf_token", auth.CSRFToken(s.Sessions["guest"]))
	require.Equal(t, 403, s.send("guest", "POST", page, form, "Sec-Fetch-Site", "cross-site").status)
	require.Equal(t, 400, s.post("guest", page, "decision", "approve").status)
	grant, err := s.Service.People.PollDeviceLogin(codes.DeviceCode)
	require.NoError(t, err)
	require.Nil(t, grant)

	require.Equal(t, "/tokens/", s.send("guest", "POST", page, form).header.Get("Location"))
	require.Contains(t, s.get("guest", "/tokens/").body, "kiosc login (&lt;laptop&gt;)")
	require.Equal(t, 409, s.get("guest", page).status)
}
