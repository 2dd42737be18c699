package api_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/apps"
)

// The proxy asks for every request. What was allowed is allowed no longer than it is true.
func TestAnOpenAppIsRefusedOnceItMayNotBeOpened(t *testing.T) {
	s := newSite(t)
	id, other := s.Running("app"), s.Running("other")
	open := func(session, token string) error {
		for range 3 {
			app, err := s.Service.Apps.OpenApp(session, token, id, "")
			if err != nil {
				return err
			}
			require.Equal(t, id, app.Container)
		}
		return nil
	}
	refused := func(code fault.Code, session, token string) {
		t.Helper()
		require.Equal(t, code, fault.CodeOf(open(session, token)))
	}
	require.NoError(t, open(s.Sessions["guest"], ""))
	app, err := s.Service.Apps.OpenApp(s.Sessions["guest"], "", other, "")
	require.NoError(t, err)
	require.Equal(t, other, app.Container)
	require.NoError(t, open("", s.token["owner"]))
	refused(fault.Unauthenticated, s.token["owner"], "") // a token is no session, though it has opened the app
	refused(fault.Unauthenticated, s.Sessions["guest"], s.Sessions["guest"])
	refused(fault.NotFound, s.Sessions["outsider"], "")

	require.NoError(t, s.Service.People.LogOut(t.Context(), s.Sessions["guest"]))
	refused(fault.Unauthenticated, s.Sessions["guest"], "")

	secret, hash := auth.NewSecret("")
	end := time.Now().Add(100 * time.Millisecond)
	s.Do(&state.SessionOpened{
		Session: state.Session{Hash: hash, User: s.Users["owner"], CreatedAt: time.Now(), ExpiresAt: end},
	})
	require.Eventually(t, func() bool { return open(secret, "") != nil }, managertest.Patience, time.Millisecond)
	require.True(t, time.Now().After(end))

	require.NoError(t, open(s.Sessions["owner"], ""))
	s.Do(&state.ActionRequested{Container: id, Action: state.Stop, User: "owner", Time: time.Now()})
	refused(fault.Conflict, s.Sessions["owner"], "")
}

// TestAppsLearnTheRoleOfTheirVisitors, and more only where their container says so.
func TestAppsLearnTheRoleOfTheirVisitors(t *testing.T) {
	s := newSite(t)
	id := s.Running("app")
	s.Do(&state.UserChanged{ID: s.Users["guest"], Email: new("guest@example.org")})
	open := func(user string) apps.App {
		app, err := s.Service.Apps.OpenApp(s.Sessions[user], "", id, "")
		require.NoError(t, err)
		return app
	}
	for user, role := range map[string]string{"owner": "project owner", "guest": "project guest", "root": "superuser"} {
		app := open(user)
		require.Equal(t, []string{user, role, ""}, []string{app.User, app.Role, app.Email})
		require.False(t, app.ShinyProxy)
		require.Equal(t, user != "guest", app.MayKnow)
	}
	got := s.as("owner").send("PATCH", "/containers/api/update/"+id, `{"forward_email":true,"shinyproxy_headers":true}`)
	require.Equal(t, 200, got.status, got.body)
	app := open("guest")
	require.Equal(t, "guest@example.org", app.Email)
	require.True(t, app.ShinyProxy)
}
