package manager_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/client"
)

func TestUsers(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	user := func(request string, in client.AccountInput) (out client.Account) {
		t.Helper()
		require.NoError(t, n.ask(request, in, &out))
		return out
	}
	refused := func(text, request string, in client.AccountInput) {
		t.Helper()
		require.ErrorContains(t, n.ask(request, in, &client.Account{}), text)
	}
	logIn := func(name, password string) (*browser, int) {
		b := newBrowser(t, n)
		answer, _ := b.send("POST", "http://kiosc.test/login/", url.Values{"username": {name}, "password": {password}})
		return b, answer.StatusCode
	}
	home := func(b *browser) int {
		answer, _ := b.send("GET", "http://kiosc.test/", nil)
		return answer.StatusCode
	}
	made := user("POST /kioscadmin/api/users/create", client.AccountInput{
		Name:     "ana",
		FullName: new("Ana B."),
		Email:    new("ana@example.org"),
	})
	require.Len(t, made.Password, 20)
	b, status := logIn("ana", made.Password)
	require.Equal(t, 302, status)
	require.Equal(t, 200, home(b))
	refused("A user with this name already exists.", "POST /kioscadmin/api/users/create",
		client.AccountInput{Name: "ana"})
	refused("A user name must have", "POST /kioscadmin/api/users/create", client.AccountInput{Name: "a b"})
	refused("at least 8 characters", "POST /kioscadmin/api/users/create",
		client.AccountInput{Name: "ben", Password: new("short")})
	refused("No user has this name.", "PATCH /kioscadmin/api/users/update/ben",
		client.AccountInput{Name: "ben", Active: new(false)})
	var users []client.Account
	require.NoError(t, n.ask("GET /kioscadmin/api/users/list", nil, &users))
	require.Len(t, users, 2, "what is refused leaves nothing")
	require.Equal(t, []string{"admin", "ana"}, []string{users[0].Name, users[1].Name})
	require.Equal(t, "Ana B.", users[1].FullName)
	require.Empty(t, users[1].Password)

	// A new password, by an admin.
	user("PATCH /kioscadmin/api/users/update/ana", client.AccountInput{Name: "ana", Password: new("a new password")})
	require.Equal(t, 302, home(b), "the login has ended")
	_, status = logIn("ana", made.Password)
	require.Equal(t, 401, status)
	b, status = logIn("ana", "a new password")
	require.Equal(t, 302, status)

	// Superusers come and go, but one stays.
	refused("last active superuser", "PATCH /kioscadmin/api/users/update/admin",
		client.AccountInput{Name: "admin", Active: new(false)})
	require.True(t, user("PATCH /kioscadmin/api/users/update/ana",
		client.AccountInput{Name: "ana", Superuser: new(true)}).Superuser)
	require.False(t, user("PATCH /kioscadmin/api/users/update/admin",
		client.AccountInput{Name: "admin", Superuser: new(false)}).Superuser)
	user("PATCH /kioscadmin/api/users/update/admin", client.AccountInput{Name: "admin", Superuser: new(true)})

	// Deactivation takes everything at once.
	var token secret
	require.NoError(t, n.ask("POST /kioscadmin/api/tokens/create/ana", map[string]string{"name": "test"}, &token))
	_, err := n.m.Service().People.ByToken(token.Token)
	require.NoError(t, err)
	require.False(t, user("PATCH /kioscadmin/api/users/update/ana",
		client.AccountInput{Name: "ana", Active: new(false)}).Active)
	require.Equal(t, 302, home(b))
	_, status = logIn("ana", "a new password")
	require.Equal(t, 401, status)
	_, err = n.m.Service().People.ByToken(token.Token)
	require.Error(t, err)
	user("PATCH /kioscadmin/api/users/update/ana", client.AccountInput{Name: "ana", Active: new(true)})
	_, status = logIn("ana", "a new password")
	require.Equal(t, 302, status)
}

// TestAdministration_NeedsAWholeToken asks over the web port.
func TestAdministration_NeedsAWholeToken(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	b := newBrowser(t, n)
	for scope, want := range map[state.Scope]int{"": 200, state.ScopeAll: 200, state.ScopeOperate: 403,
		state.ScopeRead: 403} {
		var token secret
		require.NoError(t, n.ask("POST /kioscadmin/api/tokens/create/admin", map[string]any{"scope": scope}, &token))
		answer, body := b.send("GET", "http://kiosc.test/kioscadmin/api/cluster", nil, "Authorization", "token "+
			token.Token)
		require.Equal(t, want, answer.StatusCode, "%s: %s", scope, body)
	}
	require.ErrorContains(t, n.ask("POST /kioscadmin/api/tokens/create/admin", map[string]any{"scope": "write"},
		&secret{}), "The scope must be read, operate or all.")
}

// TestALoginFloodLeavesOthersAlone guesses a password again and again while another user logs in.
func TestALoginFloodLeavesOthersAlone(t *testing.T) {
	t.Parallel()
	const guesses = 60
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	require.NoError(t, n.ask("POST /kioscadmin/api/users/create",
		client.AccountInput{Name: "ana", Password: new("a new password")}, &client.Account{}))
	began := time.Now()
	tried := map[int]int{}
	b := newBrowser(t, n)
	for i := range guesses {
		answer, _ := b.send("POST", "http://kiosc.test/login/",
			url.Values{"username": {"admin"}, "password": {"guess"}})
		tried[answer.StatusCode]++
		if i%20 == 0 {
			answer, _ := newBrowser(t, n).send("POST", "http://kiosc.test/login/",
				url.Values{"username": {"ana"}, "password": {"a new password"}})
			require.Equal(t, 302, answer.StatusCode)
		}
	}
	checked := 5 + int(time.Since(began)/(10*time.Second)) + 1
	require.LessOrEqual(t, tried[401], checked, "the others cost no hash")
	require.Equal(t, guesses, tried[401]+tried[429])
}

// TestOperator_CreatesProjectsForOthers asks over the admin socket, where nobody is logged in.
func TestOperator_CreatesProjectsForOthers(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	in := map[string]string{"title": "Rats", "type": "PROJECT"}
	require.ErrorContains(t, n.ask("POST /project/api/create", in, nil), "An owner is required. Use --owner USER.")
	var users []client.Account
	require.NoError(t, n.ask("GET /kioscadmin/api/users/list", nil, &users))
	in["owner"] = users[0].ID
	require.NoError(t, n.ask("POST /project/api/create", in, &struct{}{}))
}
