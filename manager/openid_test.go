package manager_test

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"net/netip"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/deploy/testbed/openid"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/external/oidc"
	"kiosc/manager/service/people"
)

const (
	openIDBegin = "/social/login/oidc/"
	openIDEnd   = "/social/complete/oidc/"
)

// withOpenID has people log in at a provider.
func withOpenID(p *openid.Provider, rules people.GroupRules) func(*manager.Config) {
	return func(cfg *manager.Config) {
		cfg.OpenID = &manager.OpenIDConfig{
			Rules: rules,
			Provider: oidc.Config{
				Issuer:        p.Issuer,
				ClientID:      openid.ClientID,
				Secret:        openid.Secret,
				UserNameClaim: "preferred_username",
				GroupsClaim:   "groups",
				Name:          "Institute login",
			},
		}
	}
}

func provider(t testing.TB) *openid.Provider {
	p := openid.Start(t)
	p.Allow(siteURL + openIDEnd)
	p.Set(openid.User{ID: "u1", Name: "ana@EXAMPLE", First: "Ana", Last: "B.", Email: "ana@example.org"})
	return p
}

// one starts a manager whose people log in at the provider.
func one(t testing.TB, p *openid.Provider, rules people.GroupRules) *node {
	t.Helper()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	withOpenID(p, rules)(&cfg)
	return start(t, cfg)
}

// atProvider goes as far as the provider's answer, which it returns as an address of Kiosc.
func (b *browser) atProvider(p *openid.Provider, next, user string) string {
	b.Helper()
	return p.LogIn(b, b.led(siteURL+openIDBegin+"?next="+url.QueryEscape(next)), user).String()
}

// openID logs a user in at the provider and returns where that leads.
func (b *browser) openID(p *openid.Provider, next, user string) string {
	b.Helper()
	return b.led(b.atProvider(p, next, user))
}

// refused opens an address that shows the login again, with a text.
func (b *browser) refused(to string, status int, text string) {
	b.Helper()
	got, body := b.send("GET", to, nil)
	require.Equal(b, status, got.StatusCode, body)
	require.Contains(b, body, `role="alert"`)
	require.Contains(b, body, text)
	require.Contains(b, body, `action="/login/"`)
}

func user(n *node, name string) (u state.User) {
	n.Helper()
	return n.actor(name).User
}

// anOpenIDLoginGoesOn begins a login at one manager and ends it at another.
func anOpenIDLoginGoesOn(t *testing.T, all []*node, p *openid.Provider) {
	b := newBrowser(t, all[0])
	got, body := b.send("GET", siteURL+"/login/?next=/tokens/%3Fa%3D1", nil)
	require.Equal(t, 200, got.StatusCode)
	require.Contains(t, body, `href="/social/login/oidc/?next=%2ftokens%2f%3fa%3d1">Log in with Institute login</a>`)

	back := b.atProvider(p, "/tokens/?a=1", "ana@EXAMPLE")
	b.via = all[1]
	got, body = b.send("GET", back, nil)
	require.Equal(t, 302, got.StatusCode, body)
	require.Equal(t, "/tokens/?a=1", got.Header.Get("Location"))
	for _, c := range got.Cookies() {
		require.True(t, c.HttpOnly)
		require.Equal(t, http.SameSiteLaxMode, c.SameSite)
		require.Equal(t, c.Name == "kiosc_openid", c.Value == "", "what was kept is gone: %s", c)
	}
	got, _ = b.send("GET", siteURL+"/tokens/", nil)
	require.Equal(t, 200, got.StatusCode)
	u := user(all[1], "ana@EXAMPLE")
	require.Equal(t, state.AuthOIDC, u.AuthType)
	require.Equal(t, []string{"Ana B.", "Ana", "B.", "ana@example.org"},
		[]string{u.FullName, u.FirstName, u.LastName, u.Email})
	require.False(t, u.Superuser)
	b.via = all[2]
	require.Eventually(t, func() bool {
		got, _ := b.send("GET", siteURL+"/tokens/", nil)
		return got.StatusCode == 200
	}, soon, 20*time.Millisecond, "the login counts at every manager")

	require.Equal(t, siteURL+"/", b.led(back), "back to a page that has done its part")
	require.Equal(t, siteURL+"/", b.led(siteURL+openIDBegin), "who is logged in need not go there")
	first := b.session()
	b.logOut()
	b.refused(back, 401, "was already used")
	require.Equal(t, siteURL+"/", b.openID(p, "/", "ana@EXAMPLE"))
	require.NotEqual(t, first, b.session())
	require.Equal(t, u.ID, user(all[2], "ana@EXAMPLE").ID)
}

// TestOpenIDLoginsOfOthers are what somebody could try who has another's address, or another's cookie.
func TestOpenIDLoginsOfOthers(t *testing.T) {
	t.Parallel()
	p := provider(t)
	p.Set(openid.User{ID: "u2", Name: "eve"})
	n := one(t, p, people.GroupRules{})
	ana, eve := newBrowser(t, n), newBrowser(t, n)
	back := ana.atProvider(p, "/", "ana@EXAMPLE")
	eve.refused(back, 401, "another browser")
	eve.atProvider(p, "/", "eve")
	eve.refused(back, 401, "another browser")
	require.Empty(t, eve.session())
	require.Equal(t, siteURL+"/", ana.led(back), "nobody has used it up")

	at, err := url.Parse(siteURL)
	require.NoError(t, err)
	eve.atProvider(p, "/", "eve")
	mine := eve.jar.Cookies(at)
	back = eve.atProvider(p, "/", "eve")
	eve.jar.SetCookies(at, mine)
	eve.refused(back, 401, "another browser or window")

	for name, change := range map[string]func(*http.Cookie){
		"cut":     func(c *http.Cookie) { c.Value = c.Value[:20] },
		"changed": func(c *http.Cookie) { c.Value = c.Value[:40] + "AAAA" + c.Value[44:] },
		"expired": func(c *http.Cookie) { c.Value = expired(t, n, c.Value) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBrowser(t, n)
			back := b.atProvider(p, "/", "eve")
			all := b.jar.Cookies(at)
			require.Len(t, all, 1)
			change(all[0])
			all[0].Path = "/"
			b.jar.SetCookies(at, all)
			b.refused(back, 401, "This login attempt has expired")
		})
	}
}

// expired seals again what the browser keeps, as if it had begun long ago.
func expired(t testing.TB, n *node, kept string) string {
	keys, err := pki.LoadKeys(filepath.Join(n.cfg.DataDir, "cluster.key"))
	require.NoError(t, err)
	const context = "openid-attempt"
	sealed, err := base64.RawURLEncoding.DecodeString(kept)
	require.NoError(t, err)
	plain, err := keys.Open(sealed, context)
	require.NoError(t, err)
	attempt := map[string]any{}
	require.NoError(t, json.Unmarshal(plain, &attempt))
	attempt["Ends"] = time.Now().Add(-time.Second)
	plain, err = json.Marshal(attempt)
	require.NoError(t, err)
	sealed, err = keys.Seal(plain, context)
	require.NoError(t, err)
	return base64.RawURLEncoding.EncodeToString(sealed)
}

// TestOpenIDTakesNobodysAccount tries names that are in use, and the account of somebody who was put out.
func TestOpenIDTakesNobodysAccount(t *testing.T) {
	t.Parallel()
	p := provider(t)
	n := one(t, p, people.GroupRules{})
	b := newBrowser(t, n)
	p.Set(openid.User{ID: "u2", Name: "admin"})
	b.refused(b.atProvider(p, "/", "admin"), 409, "A user named admin already exists with a different login method.")
	local := user(n, "admin")
	require.Equal(t, state.AuthLocal, local.Auth())

	require.Equal(t, siteURL+"/", b.openID(p, "/", "ana@EXAMPLE"))
	got, _ := newBrowser(t, n).send("POST", siteURL+"/login/",
		url.Values{"username": {"ana@EXAMPLE"}, "password": {openid.Password}})
	require.Equal(t, 401, got.StatusCode, "Kiosc has no password of the user's")
	off := false
	require.NoError(t, n.ask("PATCH /kioscadmin/api/users/update/ana@EXAMPLE",
		client.AccountInput{Name: "ana@EXAMPLE", Active: &off}, &client.Account{}))
	require.Equal(t, siteURL+"/login/?next=%2F", b.led(siteURL+"/"), "the login has ended")
	b.refused(b.atProvider(p, "/", "ana@EXAMPLE"), 403, "Your account has been deactivated.")
	on := true
	require.NoError(t, n.ask("PATCH /kioscadmin/api/users/update/ana@EXAMPLE",
		client.AccountInput{Name: "ana@EXAMPLE", Active: &on}, &client.Account{}))

	// The provider has given the name to somebody else.
	p.Set(openid.User{ID: "u1", Name: "gone"})
	p.Set(openid.User{ID: "u3", Name: "ana@EXAMPLE"})
	b.refused(b.atProvider(p, "/", "ana@EXAMPLE"), 409, "belongs to a different person")

	var relinked client.RelinkResult
	require.NoError(t, n.ask("POST /kioscadmin/api/users/relink", client.RelinkInput{Name: "ana@EXAMPLE"}, &relinked))
	require.Equal(t, 1, relinked.Users)
	require.Equal(t, siteURL+"/", newBrowser(t, n).openID(p, "/", "ana@EXAMPLE"))
	require.NoError(t, n.ask("POST /kioscadmin/api/users/relink", client.RelinkInput{All: true}, &relinked))
	require.Error(t, n.ask("POST /kioscadmin/api/users/relink", client.RelinkInput{All: true, Name: "ana@EXAMPLE"},
		&relinked))
	require.Error(t, n.ask("POST /kioscadmin/api/users/relink", client.RelinkInput{Name: "nobody"}, &relinked))

	p.Set(openid.User{ID: "u4", Name: "<b>"})
	b = newBrowser(t, n)
	b.refused(b.atProvider(p, "/", "<b>"), 400, "is not valid. User names can have")
	require.Empty(t, b.session())

	// Another name for the same person.
	require.Equal(t, siteURL+"/", newBrowser(t, n).openID(p, "/", "ana@EXAMPLE"))
	p.Set(openid.User{ID: "u3", Name: "ana.c", First: "Ana", Last: "C."})
	require.Equal(t, siteURL+"/", b.openID(p, "/", "ana.c"))
	require.Equal(t, "Ana C.", user(n, "ana@EXAMPLE").FullName, "the account goes with the person")
	var users []client.Account
	require.NoError(t, n.ask("GET /kioscadmin/api/users/list", nil, &users))
	require.Len(t, users, 2)
}

// TestOpenIDGroups give roles, and take them when somebody isn't in them any more.
func TestOpenIDGroups(t *testing.T) {
	t.Parallel()
	p := provider(t)
	rules := people.GroupRules{
		Superuser: "kings",
		Roles:     []people.GroupRule{{Group: "mice", Project: "Demo", Role: state.Guest}},
	}
	n := one(t, p, rules)
	projects := func(groups ...string) (titles []string) {
		t.Helper()
		p.Set(openid.User{ID: "u1", Name: "ana@EXAMPLE", Groups: groups})
		require.Equal(t, siteURL+"/", newBrowser(t, n).openID(p, "/", "ana@EXAMPLE"))
		all, err := n.m.Service().Projects.List(n.actor("ana@EXAMPLE"))
		require.NoError(t, err)
		for _, project := range all {
			titles = append(titles, project.Title)
		}
		return titles
	}
	require.Empty(t, projects())
	require.Equal(t, []string{"Demo"}, projects("mice", "fish"))
	require.False(t, user(n, "ana@EXAMPLE").Superuser)
	require.Empty(t, projects("fish"))
	projects("kings")
	require.True(t, user(n, "ana@EXAMPLE").Superuser)
	require.Empty(t, projects())
	require.False(t, user(n, "ana@EXAMPLE").Superuser)
}

// TestOpenIDProviderIsDown from the start of Kiosc on, and comes up later than it.
func TestOpenIDProviderIsDown(t *testing.T) {
	t.Parallel()
	p := provider(t)
	p.Stop()
	n := one(t, p, people.GroupRules{})
	b := newBrowser(t, n)
	b.refused(siteURL+openIDBegin+"?next=/tokens/", 503, "Institute login is currently unreachable.")
	require.Equal(t, siteURL+"/", b.logIn("/"), "local users log in as ever")
}

// TestOpenIDIsCancelled by the person, at the provider.
func TestOpenIDIsCancelled(t *testing.T) {
	t.Parallel()
	p := provider(t)
	n := one(t, p, people.GroupRules{})
	b := newBrowser(t, n)
	back := b.atProvider(p, "/tokens/", "")
	got, body := b.send("GET", back, nil)
	require.Equal(t, 403, got.StatusCode)
	require.Contains(t, body, "or you canceled the login")
	require.Contains(t, body, `name="next" value="/tokens/"`, "the next attempt leads on to where this one should have")
	b.refused(back, 401, "This login attempt has expired")
}

// TestOpenIDLeadsNowhereElse than to pages of this Kiosc.
func TestOpenIDLeadsNowhereElse(t *testing.T) {
	t.Parallel()
	p := provider(t)
	n := one(t, p, people.GroupRules{})
	for _, next := range []string{"https://evil.example/", "//evil.example/", `/\evil.example`, "/login/?next=/x",
		"/" + strings.Repeat("a", 2000)} {
		require.Equal(t, siteURL+"/", newBrowser(t, n).openID(p, next, "ana@EXAMPLE"))
	}
	long := "/" + strings.Repeat("b", 1000)
	require.Equal(t, siteURL+long, newBrowser(t, n).openID(p, long, "ana@EXAMPLE"))

	b := newBrowser(t, n)
	for _, to := range []string{openIDBegin, openIDEnd} {
		got, _ := b.send("GET", siteURL+to, nil, "Sec-Fetch-Dest", "empty")
		require.Equal(t, 403, got.StatusCode, "scripts don't log anybody in")
		got, _ = b.send("POST", siteURL+to, url.Values{})
		require.Equal(t, 405, got.StatusCode)
	}
}

// TestOpenIDReturnsToTheAddressOfTheSite, which is a setting, or what a trusted proxy says, or the request's own.
func TestOpenIDReturnsToTheAddressOfTheSite(t *testing.T) {
	t.Parallel()
	p := provider(t)
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	withOpenID(p, people.GroupRules{})(&cfg)
	redirect := func(n *node, from string, fields ...string) string {
		t.Helper()
		got, body := newBrowser(t, n).send("GET", from+openIDBegin+"?next=/tokens/", nil, fields...)
		require.Equal(t, 302, got.StatusCode, body)
		at, err := got.Location()
		require.NoError(t, err)
		if uri := at.Query().Get("redirect_uri"); uri != "" {
			return uri
		}
		return at.String()
	}
	front := []string{"X-Forwarded-Proto", "https", "X-Forwarded-Host", "kiosc.example:8443"}
	n := start(t, cfg)
	require.Equal(t, siteURL+openIDEnd, redirect(n, siteURL, front...), "nobody's proxy")
	require.NoError(t, n.end())

	cfg.Bootstrap, cfg.Web.TrustedProxies = false, []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
	n = start(t, cfg)
	require.Equal(t, "https://kiosc.example:8443"+openIDEnd, redirect(n, siteURL, front...))
	require.NoError(t, n.end())

	n = start(t, withSite(t, cfg, "https://kiosc.example"))
	there := "https://kiosc.example" + openIDBegin + "?there=1&next=%2Ftokens%2F"
	require.Equal(t, there, redirect(n, siteURL), "the cookie has to be where the provider leads back to")
	require.Equal(t, "https://kiosc.example"+openIDEnd,
		redirect(n, "http://kiosc.example", "X-Forwarded-Proto", "https"))
	got, _ := newBrowser(t, n).send("GET", strings.Replace(there, "https://kiosc.example", siteURL, 1), nil)
	require.Contains(t, got.Header.Get("Location"), p.Issuer, "a proxy that hides the address leads nobody in circles")
	require.Contains(t, got.Header.Get("Set-Cookie"), "__Host-kiosc_openid=")
}

// TestWithoutOpenID nothing offers it, and wrong settings keep a manager from starting.
func TestWithoutOpenID(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	withOpenID(&openid.Provider{Issuer: "http://login.example"}, people.GroupRules{})(&cfg)
	_, err := manager.New(t.Context(), cfg)
	require.ErrorContains(t, err, "must use https")
	cfg.OpenID = nil
	b := newBrowser(t, start(t, cfg))
	_, body := b.send("GET", siteURL+"/login/", nil)
	require.NotContains(t, body, "oidc")
	got, _ := b.send("GET", siteURL+openIDBegin, nil)
	require.Equal(t, 404, got.StatusCode)
}

func TestOpenID_UserInfoFailureKeepsProfile(t *testing.T) {
	t.Parallel()
	p := provider(t)
	n := one(t, p, people.GroupRules{})
	newBrowser(t, n).openID(p, "/", "ana@EXAMPLE")
	p.BreakUserInfo()
	b := newBrowser(t, n)
	b.openID(p, "/", "ana@EXAMPLE")
	require.NotEmpty(t, b.session())
	u := user(n, "ana@EXAMPLE")
	require.Equal(t, []string{"Ana B.", "Ana", "B.", "ana@example.org"},
		[]string{u.FullName, u.FirstName, u.LastName, u.Email})
}

func TestOpenID_LogoutAtAndFromProvider(t *testing.T) {
	t.Parallel()
	p := provider(t)
	p.Set(openid.User{ID: "u2", Name: "ben"})
	n := one(t, p, people.GroupRules{})
	var browsers []*browser
	for i, name := range []string{"ana@EXAMPLE", "ana@EXAMPLE", "ana@EXAMPLE", "ben"} {
		p.SetSession("abcd"[i : i+1])
		browsers = append(browsers, newBrowser(t, n))
		browsers[i].openID(p, "/", name)
	}
	past, future := time.Now().Add(-time.Hour).Unix(), time.Now().Add(time.Hour).Unix()
	valid := strings.Split(p.LogoutToken(t, map[string]any{"sub": "u1"}), ".")
	for name, token := range map[string]string{
		"empty":    "",
		"unsigned": base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`)) + "." + valid[1] + ".",
		"altered":  valid[0] + "." + valid[1] + "." + strings.Split(p.LogoutToken(t, nil), ".")[2],
	} {
		got, _ := newBrowser(t, n).send("POST", siteURL+"/social/logout/oidc/", url.Values{"logout_token": {token}})
		require.Equal(t, 400, got.StatusCode, name)
	}
	const event = "http://schemas.openid.net/event/backchannel-logout"
	for _, step := range []struct {
		claims map[string]any
		status int
		ended  int // number of browsers that are logged out
	}{
		{map[string]any{}, 400, 0},
		{map[string]any{"sub": "u1", "aud": "another client"}, 400, 0},
		{map[string]any{"sub": "u1", "aud": []string{openid.ClientID, "another client"}}, 400, 0},
		{map[string]any{"sub": "u1", "azp": "another client"}, 400, 0},
		{map[string]any{"sub": "u1", "iss": "https://other.test"}, 400, 0},
		{map[string]any{"sub": "u1", "nonce": "of an ID token"}, 400, 0},
		{map[string]any{"sub": "u1", "events": nil}, 400, 0},
		{map[string]any{"sub": "u1", "events": map[string]any{event: false}}, 400, 0},
		{map[string]any{"sub": "u1", "jti": ""}, 400, 0},
		{map[string]any{"sub": "u1", "exp": past}, 400, 0},
		{map[string]any{"sub": "u1", "iat": future}, 400, 0},
		{map[string]any{"sub": "u1", "iat": past}, 200, 0},
		{map[string]any{"sub": "unknown"}, 200, 0},
		{map[string]any{"sub": "u1", "sid": "a"}, 200, 1},
		{map[string]any{"sid": "b"}, 200, 2},
		{map[string]any{"sub": "u1"}, 200, 3},
	} {
		got, body := newBrowser(t, n).send("POST", siteURL+"/social/logout/oidc/",
			url.Values{"logout_token": {p.LogoutToken(t, step.claims)}})
		require.Equal(t, step.status, got.StatusCode, "%v: %s", step.claims, body)
		for i, b := range browsers {
			got, _ := b.send("GET", siteURL+"/tokens/", nil)
			require.Equal(t, i >= step.ended, got.StatusCode == 200, "%v: browser %d", step.claims, i)
		}
	}
	b := browsers[3]
	got, _ := b.send("POST", siteURL+"/logout/", url.Values{"csrf_token": {auth.CSRFToken(b.session())}})
	_, page := b.send("GET", siteURL+got.Header.Get("Location"), nil)
	require.Contains(t, page, `href="`+p.Issuer+`/logout?client_id=kiosc">Also log out of Institute login`)
}
