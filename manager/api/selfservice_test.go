package api_test

import (
	"encoding/json"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service/projects"
)

func (s *site) clientWith(token string) *client.Client {
	c, err := client.New(client.Config{URL: s.Addr, Token: token})
	require.NoError(s.T, err)
	s.T.Cleanup(c.Close)
	return c
}

func requireRejected(t *testing.T, status int, err error) {
	t.Helper()
	require.True(t, client.HasStatus(err, status), "want status %d, got %#v", status, err)
}

func (s *site) sessionValid(secret string) bool {
	_, err := s.Service.People.BySession(secret)
	return err == nil
}

func TestOwnTokens_CreateListRevoke(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	guest := s.clientWith(s.token["guest"])
	created, err := guest.CreateToken(ctx, client.TokenInput{Name: "ci", Scope: "read", Project: s.Project})
	require.NoError(t, err)
	require.Equal(t, client.Token{ID: created.ID, Name: "ci", Scope: "read", Project: s.Project,
		CreatedAt: created.CreatedAt}, created.Token)
	list, err := guest.Tokens(ctx)
	require.NoError(t, err)
	require.Len(t, list, 2)
	require.Contains(t, list, created.Token)

	requireRejected(t, http.StatusNotFound, s.clientWith(s.token["owner"]).DeleteToken(ctx, created.ID))
	_, err = s.clientWith(created.Secret).CurrentUser(ctx)
	require.NoError(t, err)
	require.NoError(t, guest.DeleteToken(ctx, created.ID))
	_, err = s.clientWith(created.Secret).CurrentUser(ctx)
	requireRejected(t, http.StatusUnauthorized, err)

	for _, in := range []client.TokenInput{{TTL: -1}, {Scope: "root"}} {
		_, err = guest.CreateToken(ctx, in)
		requireRejected(t, http.StatusBadRequest, err)
	}
}

func TestOwnTokens_OnlyLoginRoutesExtendTheLifetime(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	parent, err := s.clientWith(s.token["guest"]).CreateToken(ctx, client.TokenInput{TTL: 3600})
	require.NoError(t, err)
	c := s.clientWith(parent.Secret)
	for _, ttl := range []int64{0, 7200, 1 << 62} {
		child, err := c.CreateToken(ctx, client.TokenInput{TTL: ttl})
		require.NoError(t, err)
		require.Equal(t, parent.ExpiresAt, child.ExpiresAt)
	}
	short, err := c.CreateToken(ctx, client.TokenInput{TTL: 60})
	require.NoError(t, err)
	require.Equal(t, time.Minute, short.ExpiresAt.Sub(short.CreatedAt))
	for _, path := range []string{"/api/auth/login/", "/tokens/api/login"} {
		var renewed struct{ Expiry time.Time }
		require.NoError(t, json.Unmarshal([]byte(s.key(parent.Secret).send("POST", path, `{"expiry":10}`).body), &renewed))
		require.WithinDuration(t, time.Now().Add(10*time.Hour), renewed.Expiry, time.Minute)
	}
}

func TestSelfService_RejectsLimitedCredentials(t *testing.T) {
	s := newSite(t)
	root := s.Users["root"]
	for _, r := range [][3]string{
		{"GET", "/tokens/api/list"},
		{"POST", "/tokens/api/create", `{"scope":"read"}`},
		{"DELETE", "/tokens/api/delete/" + root},
		{"POST", "/account/api/password", `{"old_password":"` + managertest.Password + `","new_password":"a new one!"}`},
		{"PUT", "/account/api/language", `{"language":"de"}`},
		{"GET", "/account/api/sessions"},
		{"DELETE", "/account/api/sessions/" + root},
		{"POST", "/account/api/logout-everywhere"},
		{"POST", "/project/api/invites/accept", `{"secret":"x"}`},
	} {
		for _, token := range []string{s.Token(root, state.ScopeRead, ""), s.Token(root, state.ScopeOperate, ""),
			s.Token(root, state.ScopeAll, s.Project)} {
			require.Equal(t, 403, s.key(token).send(r[0], r[1], r[2]).status, r)
		}
		require.Equal(t, 401, s.with().send(r[0], r[1], r[2]).status, r)
		if r[0] != "GET" {
			require.Equal(t, 403, s.by("root").send(r[0], r[1], r[2]).status, "%v without a CSRF token", r)
		}
	}
	for _, a := range []auth.Actor{auth.Operator(), {User: actor(s, "root").User, App: s.Container("Shared")}} {
		_, err := s.Service.People.Tokens(a)
		require.Equal(t, fault.Forbidden, fault.CodeOf(err))
		require.Equal(t, fault.Forbidden, fault.CodeOf(s.Service.People.LogOutElsewhere(t.Context(), a, "")))
	}
}

func TestPassword_ChangeEndsSessionsAndIsRateLimited(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	change := func(old, password string) error {
		return s.clientWith(s.token["guest"]).ChangePassword(ctx,
			client.PasswordInput{OldPassword: old, NewPassword: password})
	}
	require.ErrorContains(t, change("wrong", "a new password"), "old_password")
	require.ErrorContains(t, change(managertest.Password, "short"), "new_password")
	require.True(t, s.sessionValid(s.Sessions["guest"]))
	require.NoError(t, change(managertest.Password, "a new password"))
	require.False(t, s.sessionValid(s.Sessions["guest"]))
	require.Equal(t, 200, s.basic("guest", "a new password").send("POST", "/api/auth/login/", "").status)

	for tries := 0; !client.HasStatus(change("wrong", "another one"), http.StatusTooManyRequests); tries++ {
		require.Less(t, tries, 50, "guessing is not limited")
	}
}

func TestLanguage_SetAndReset(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	c := s.clientWith(s.token["guest"])
	for _, want := range []client.Language{{Language: "de"}, {}} {
		_, err := c.SetLanguage(ctx, want)
		require.NoError(t, err)
		_, err = c.SetLanguage(ctx, client.Language{Language: "xx"})
		requireRejected(t, http.StatusBadRequest, err)
		got, err := c.Language(ctx)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestSessions_ListAndEnd(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	c := s.clientWith(s.token["guest"])
	first, second, third := s.Sessions["guest"], s.Login(s.Users["guest"]), s.Login(s.Users["guest"])
	list, err := c.Sessions(ctx)
	require.NoError(t, err)
	require.Len(t, list, 3)
	requireRejected(t, http.StatusNotFound, s.clientWith(s.token["root"]).EndSession(ctx, list[0].ID))
	require.NoError(t, c.EndSession(ctx, list[0].ID))
	require.False(t, s.sessionValid(third))
	require.True(t, s.sessionValid(second))

	browser := s.by("guest").and("X-CSRF-Token", auth.CSRFToken(first))
	require.Equal(t, 204, browser.send("POST", "/account/api/logout-everywhere", "").status)
	browser.get("/account/api/sessions", &list)
	require.Len(t, list, 1)
	require.True(t, list[0].Current)

	require.NoError(t, c.EndSessions(ctx))
	require.False(t, s.sessionValid(first))
	require.True(t, s.sessionValid(s.Sessions["owner"]))
}

func TestInvite_AcceptedOnce(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	_, secret, err := s.Service.Projects.Invite(ctx, actor(s, "owner"), s.Project,
		projects.InviteInput{Email: "new@example.org", Role: state.Guest})
	require.NoError(t, err)
	c := s.clientWith(s.token["outsider"])
	got, err := c.AcceptInvite(ctx, client.AcceptInviteInput{Secret: "https://example.org" + projects.InvitePath + secret})
	require.NoError(t, err)
	require.Equal(t, client.AcceptedInvite{Project: s.Project, Role: string(state.Guest)}, got)
	require.Equal(t, 200, s.as("outsider").send("GET", "/containers/api/"+s.Project, "").status)
	_, err = c.AcceptInvite(ctx, client.AcceptInviteInput{Secret: secret})
	requireRejected(t, http.StatusNotFound, err)
}

func TestAnnouncement_DismissedForCallerOnly(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	one, err := s.Service.Notices.Announce(ctx, auth.Operator(), "", client.AnnouncementInput{Message: "Hello"})
	require.NoError(t, err)
	require.NoError(t, s.clientWith(s.token["guest"]).DismissAnnouncement(ctx, one.ID))
	for user, want := range map[string][]client.OwnAnnouncement{"guest": {}, "owner": {{ID: one.ID, Message: "Hello"}}} {
		got, err := s.clientWith(s.token[user]).OwnAnnouncements(ctx)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestOwnInstance_RestartAndDelete(t *testing.T) {
	s, ctx := newSite(t), t.Context()
	container := s.Container("Notebook")
	guests, owners := s.OwnInstance(container, "guest"), s.OwnInstance(container, "owner")
	guest := s.clientWith(s.token["guest"])
	require.Error(t, guest.DeleteOwnInstance(ctx, owners))
	requireRejected(t, http.StatusConflict, s.clientWith(s.token["contributor"]).RestartOwnInstance(ctx, container))
	require.NoError(t, guest.RestartOwnInstance(ctx, container))
	require.NoError(t, s.clientWith(s.token["owner"]).DeleteOwnInstance(ctx, container))
	for instance, want := range map[string]string{guests: "Restart", owners: "Delete"} {
		require.Contains(t, s.as("owner").send("GET", "/containers/api/logs/"+instance, "").body, want)
	}
}

func TestOwnInstance_ExcludesSharedReplicas(t *testing.T) {
	s := newSite(t)
	container, owner := s.Container("Dashboard"), s.as("owner")
	require.Equal(t, 200, owner.send("PATCH", "/containers/api/update/"+container, `{"replicas":2}`).status)
	require.Equal(t, 200, owner.send("POST", "/containers/api/start/"+container, "").status)
	var replicas []struct {
		ID string `json:"sodar_uuid"`
	}
	owner.get("/containers/api/instances/"+container, &replicas)
	require.Len(t, replicas, 2)
	for _, replica := range replicas {
		s.Report(replica.ID, state.Running)
	}
	requireRejected(t, http.StatusConflict, s.clientWith(s.token["guest"]).DeleteOwnInstance(t.Context(), container))
}

func TestOwnTokens_MalformedIDIsNotFound(t *testing.T) {
	got := newSite(t).as("guest").send("DELETE", "/tokens/api/delete/laptop", "")
	require.JSONEq(t, `{"detail": "Not found."}`, got.body)
}
