package manager_test

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/node/bootstrap"
)

const (
	secondPortURL = "http://kiosc.test:1080"
	sharedOrigin  = "every contributor is trusted with every visitor&#39;s account"
)

// withSecondPort serves apps from a second port of a reverse proxy, which forwards both to the web port.
func withSecondPort(cfg *manager.Config) {
	cfg.Web.Site, cfg.Web.SeparateApps = &url.URL{Scheme: "http", Host: "kiosc.test"}, true
}

func withSecondHost(cfg *manager.Config) {
	cfg.Web.Site = &url.URL{Scheme: "http", Host: "kiosc.test"}
	cfg.Web.AppURL = &url.URL{Scheme: "http", Host: "kiosc-apps.test"}
}

// appLayouts are all ways to serve apps.
var appLayouts = map[string]func(*manager.Config){
	"single origin": func(*manager.Config) {},
	"second port":   withSecondPort,
	"second host":   withSecondHost,
	"subdomains":    withAppHosts,
}

// withStoredAppOrigin reads the setting from the state, as the binary does.
func withStoredAppOrigin(cfg *manager.Config) {
	cfg.With = func(values map[string]string) (manager.Config, map[string]msg.Text) {
		now := *cfg
		now.Web.SeparateApps = values[bootstrap.SeparateAppsSetting] == "true"
		return now, nil
	}
}

func (n *node) separateApps(value string) {
	require.NoError(n, n.m.Propose(n.Context(),
		&state.SettingsSet{Settings: []state.Setting{{Name: bootstrap.SeparateAppsSetting, Value: value}}}))
}

// directBrowser is a logged-in browser that connects to the address in each URL.
func directBrowser(t *testing.T, n *node) *browser {
	b := newBrowser(t, n)
	b.client.Transport = &http.Transport{DisableKeepAlives: true}
	got, body := b.send("POST", n.m.URL()+"/login/", url.Values{"username": {"admin"}, "password": {password}})
	require.Equal(t, 302, got.StatusCode, body)
	return b
}

// greeterApp starts an app that shows its user and cookies, and returns its path.
func (n *node) greeterApp() (path, token string) {
	n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}, Accept: greeter})
	token = n.token()
	return "/containers/proxy/" + n.started(token) + "/", token
}

func TestAppOrigin_SeparatesAppsFromTheSite(t *testing.T) {
	t.Parallel()
	for name, layout := range map[string]func(*manager.Config){
		"new site": withStoredAppOrigin, "second port": withSecondPort, "second host": withSecondHost,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := bootstrapped(t, layout, func(cfg *manager.Config) {
				cfg.Web.TrustedProxies = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
			})
			o := &origins{T: t, site: n.m.URL(), apps: n.m.AppURL()}
			require.NotEmpty(t, o.apps)
			require.NotEqual(t, o.site, o.apps)
			o.app, o.token = n.greeterApp()
			if o.site == siteURL {
				o.b = newBrowser(t, n)
				o.b.logIn("/")
			} else {
				o.b = directBrowser(t, n)
			}
			o.siteRedirects()
			o.appsServeNoPages()
			o.siteRejectsChanges()
			o.workersAreEvicted()
			o.misroutedRequestsAreExplained(n)
			o.shadowsAreDeleted()
		})
	}
}

type origins struct {
	*testing.T
	b                      *browser
	site, apps, app, token string
}

const greeting = `admin, role "superuser", cookies ""`

func (o *origins) siteRedirects() {
	// A client such as curl with a cookie jar only has to follow redirects.
	curl := o.b.client
	curl.CheckRedirect, curl.Jar = nil, o.b.jar
	got, err := curl.Get(o.site + o.app + "data?x=1")
	require.NoError(o, err)
	got.Body.Close()
	require.Equal(o, 200, got.StatusCode)
	require.Equal(o, o.apps+o.app+"data?x=1", got.Request.URL.String())

	target := o.app + "a%2Fb?c=%20&d"
	for _, request := range [][]string{
		{"GET"}, {"HEAD"}, {"POST"}, {"DELETE"},
		{"GET", "Accept", "*/*", "Sec-Fetch-Site", "same-origin"},
		{"GET", "Connection", "Upgrade", "Upgrade", "websocket"},
		{"GET", "Authorization", "Basic YTpi"},
		{"GET", "Authorization", "token " + o.token, "Sec-Fetch-Mode", "navigate"},
	} {
		got, _ := o.b.send(request[0], o.site+target, nil, request[1:]...)
		require.Equal(o, 307, got.StatusCode, request)
		require.Equal(o, o.apps+target, got.Header.Get("Location"), request)
	}
	require.Equal(o, o.apps+target, o.b.follow(o.site+target))
	_, body := o.b.send("GET", o.apps+target, nil)
	require.Equal(o, greeting, body, "the app gets none of Kiosc's cookies")
	for _, origin := range []string{o.site, o.apps} {
		_, body = o.b.send("GET", origin+target, nil, "Authorization", "token "+o.token)
		require.Equal(o, greeting, body)
		got, _ = o.b.send("GET", origin+target, nil, "Authorization", "token kiosc_wrong", "Accept", "*/*")
		require.Equal(o, 401, got.StatusCode, "the cookie does not make up for a token")
	}
	_, body = o.b.send("GET", o.apps+o.app+".kiosc/bar?to=/x", nil)
	require.Contains(o, body, `src="`+o.app+`x"`)
	require.Contains(o, body, `href="`+o.site+`/apps/"`)
	o.b.upgradeAt(o.apps + o.app)

	got, body = o.b.send("GET", o.site+"/kioscadmin/overview", nil)
	require.Contains(o, got.Header.Get("Content-Security-Policy"), "form-action 'self' "+o.apps)
	require.NotContains(o, body, sharedOrigin)
	require.Contains(o, body, `data-app-origin="`+o.apps+`/.kiosc/origin"`)
}

// upgradeAt requires that a WebSocket opens.
func (b *browser) upgradeAt(address string) {
	r, err := http.NewRequestWithContext(b.Context(), "GET", address, nil)
	require.NoError(b, err)
	r.Header = http.Header{"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Origin": {"http://" + r.Host}}
	for _, c := range b.jar.Cookies(r.URL) {
		r.AddCookie(c)
	}
	got, err := b.client.Transport.RoundTrip(r)
	require.NoError(b, err)
	got.Body.Close()
	require.Equal(b, http.StatusSwitchingProtocols, got.StatusCode)
}

func (o *origins) session() string {
	site, err := url.Parse(o.site)
	require.NoError(o, err)
	for _, c := range o.b.jar.Cookies(site) {
		if c.Name == "kiosc_session" {
			return c.Value
		}
	}
	require.Fail(o, "the browser has no session")
	return ""
}

func (o *origins) appsServeNoPages() {
	siteHost, appsHost := strings.TrimPrefix(o.site, "http://"), strings.TrimPrefix(o.apps, "http://")
	id := strings.Split(o.app, "/")[3]
	for _, path := range []string{"/", "/login/", "/account/", "/project/api/list", "/tokens/api/login", "/readyz",
		"/containers/proxy/lobby/" + id, "/containers/proxy/open/" + id, "/containers/detail/" + id} {
		for _, fields := range [][]string{
			nil,
			{"X-Forwarded-Host", siteHost},
			{"X-Forwarded-Host", siteHost + ", " + appsHost},
			{"Origin", o.site},
			{"Authorization", "token " + o.token},
		} {
			for _, method := range []string{"GET", "POST"} {
				got, body := o.b.send(method, o.apps+path, nil, append(fields, "Accept", "*/*")...)
				require.Equal(o, 404, got.StatusCode, "%s %s %v", method, path, fields)
				require.JSONEq(o, `{"detail": "No app exists at this URL."}`, body)
			}
			got, body := o.b.send("GET", o.apps+path, nil, fields...)
			require.Equal(o, o.site+path, got.Header.Get("Location"), "links to the site still work")
			require.Empty(o, body)
		}
	}
}

func (o *origins) siteRejectsChanges() {
	csrf := auth.CSRFToken(o.session())
	id := strings.Split(o.app, "/")[3]
	for _, fields := range [][]string{{"Origin", o.apps}, {"Origin", "null", "Sec-Fetch-Site", "same-site"}} {
		fields = append(fields, "X-CSRF-Token", csrf)
		for _, path := range []string{"/containers/stop/" + id, "/containers/api/stop/" + id, "/tokens/api/create",
			"/logout/", "/login/"} {
			got, body := o.b.send("POST", o.site+path, url.Values{"csrf_token": {csrf}}, fields...)
			require.Equal(o, 403, got.StatusCode, "%s %v: %s", path, fields, body)
		}
		got, _ := o.b.send("GET", o.site+"/", nil, append(fields, "Connection", "Upgrade", "Upgrade", "websocket")...)
		require.Equal(o, 403, got.StatusCode)
	}
	got, _ := o.b.send("POST", o.apps+o.app, nil, "Origin", "http://other.test")
	require.Equal(o, 403, got.StatusCode)
}

func (o *origins) workersAreEvicted() {
	got, body := o.b.send("GET", o.site+o.app+"sw.js", nil, "Service-Worker", "script", "Accept", "*/*")
	require.Equal(o, []any{200, "text/javascript"}, []any{got.StatusCode, got.Header.Get("Content-Type")})
	require.Contains(o, body, "registration.unregister()")
	_, body = o.b.send("GET", o.apps+o.app+"sw.js", nil, "Service-Worker", "script", "Accept", "*/*")
	require.Equal(o, greeting, body)
}

func (o *origins) misroutedRequestsAreExplained(n *node) {
	got, body := o.b.send("GET", o.apps+"/assets/app.js", nil, "Referer", o.apps+o.app, "Accept", "*/*")
	if got.StatusCode == 307 {
		got, body = o.b.send("GET", o.apps+got.Header.Get("Location"), nil, "Accept", "*/*")
	}
	require.Equal(o, 404, got.StatusCode)
	require.Contains(o, body, "linked to /assets/app.js, which is outside its URL")
	require.Eventually(o, func() bool {
		var log []byte
		return n.ask("GET /containers/api/logs/"+strings.Split(o.app, "/")[3], nil, &log) == nil &&
			strings.Contains(string(log), "GET /assets/app.js")
	}, soon, 50*time.Millisecond)
}

func (o *origins) shadowsAreDeleted() {
	site, err := url.Parse(o.site)
	require.NoError(o, err)
	session := o.session()
	for _, path := range []string{"/account", "/account/"} {
		o.b.jar.SetCookies(site, []*http.Cookie{{Name: "kiosc_session", Value: "planted", Path: path}})
	}
	got, body := o.b.send("GET", o.site+"/account/", nil)
	require.Equal(o, 403, got.StatusCode)
	require.Contains(o, body, "An app stored a login cookie")
	// Go's jar has no partitions, so it takes the deletion of a partitioned cookie for that of the session.
	o.b.jar.SetCookies(site, []*http.Cookie{{Name: "kiosc_session", Value: session, Path: "/"}})
	for _, c := range got.Cookies() {
		require.False(o, c.Path == "/" && c.Domain == "" && !c.Partitioned, "the user stays logged in")
	}
	got, _ = o.b.send("GET", o.site+"/account/", nil)
	require.Equal(o, 200, got.StatusCode)
}

func TestAppOrigin_PortServesNoPagesForAnyHost(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, withSecondPort, func(cfg *manager.Config) { cfg.AppListen = testbed.FreeAddr(t) })
	b := newBrowser(t, n)
	b.logIn("/")
	b.client.Transport = &http.Transport{DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, n.cfg.AppListen)
		}}
	for _, origin := range []string{siteURL, secondPortURL, n.m.URL(), "http://" + n.m.Addr()} {
		got, _ := b.send("GET", origin+"/project/api/list", nil, "Accept", "*/*")
		require.Equal(t, 404, got.StatusCode, origin)
	}
	require.Equal(t, secondPortURL, n.m.AppURL(), "behind a reverse proxy, the listener's port is not the public one")
}

func TestAppOrigin_OneSettingSwitchesWithoutARestart(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.Listen = true, testbed.FreeAddr(t)
	n := start(t, cfg)
	n.separateApps("") // as on an upgraded site
	require.NoError(t, n.end())
	withStoredAppOrigin(&cfg)
	n = start(t, cfg)
	app, _ := n.greeterApp()
	site, apps := n.m.URL(), testbed.AppAddr(n.m.URL())
	b := directBrowser(t, n)
	_, body := b.send("GET", site+app, nil)
	require.Equal(t, greeting, body)
	_, body = b.send("GET", site+"/kioscadmin/overview", nil)
	require.Contains(t, body, sharedOrigin)
	_, err := net.Dial("tcp", testbed.AppAddr(cfg.Listen))
	require.Error(t, err, "no port opens unasked")

	n.separateApps("true")
	require.Equal(t, apps+app, b.follow(site+app))
	_, body = b.send("GET", apps+app, nil)
	require.Equal(t, greeting, body)
	_, body = b.send("GET", site+"/kioscadmin/overview", nil)
	require.NotContains(t, body, sharedOrigin)

	n.separateApps("false")
	require.Equal(t, site+app, b.follow(apps+app), "bookmarks still work")
}

func TestAppOrigin_TakenPort(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.Listen = true, testbed.FreeAddr(t)
	withStoredAppOrigin(&cfg)
	taken, err := net.Listen("tcp", testbed.AppAddr(cfg.Listen))
	require.NoError(t, err)
	defer taken.Close()
	n := start(t, cfg)
	app, _ := n.greeterApp()
	b := directBrowser(t, n)
	require.NotContains(t, []string{n.m.URL(), testbed.AppAddr(n.m.URL())}, n.m.AppURL())
	require.Equal(t, n.m.AppURL()+app, b.follow(n.m.URL()+app))
	require.Eventually(t, func() bool {
		_, body := b.send("GET", n.m.URL()+"/kioscadmin/overview", nil)
		return strings.Contains(body, "The port for apps, "+taken.Addr().String()+", cannot be opened.")
	}, soon, 50*time.Millisecond)

	cfg = config(t, "m2")
	cfg.Bootstrap, cfg.AppListen = true, taken.Addr().String()
	_, err = manager.New(t.Context(), cfg)
	require.ErrorContains(t, err, "cannot listen on "+cfg.AppListen)
}

// A load balancer sends requests for the default port to every manager's web port.
func TestAppOrigin_DefaultPortServesNoPagesIfAManagerUsesAnother(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, func(cfg *manager.Config) {
		cfg.Listen, cfg.AppListen = testbed.FreeAddr(t), testbed.FreeAddr(t)
		cfg.Web.Site, cfg.Web.SeparateApps = &url.URL{Scheme: "http", Host: cfg.Listen}, true
	})
	b := newBrowser(t, n)
	for host, status := range map[string]int{n.cfg.Listen: 200, testbed.AppAddr(n.cfg.Listen): 404} {
		got, _ := b.send("GET", "http://"+host+"/login/", nil, "Accept", "*/*")
		require.Equal(t, status, got.StatusCode, host)
	}
}

func TestAppOrigin_SubdomainsTakePrecedence(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, withSecondHost, withAppHosts, withStoredAppOrigin)
	id, host := demoApp(t, n)
	b := newBrowser(t, n)
	b.logIn("/")
	got, _ := b.send("GET", siteURL+"/containers/proxy/"+id+"/x", nil)
	require.Equal(t, host+"/x", got.Header.Get("Location"))
	_, body := b.send("GET", siteURL+"/kioscadmin/overview", nil)
	require.NotContains(t, body, sharedOrigin)
}

func TestAppOrigin_SelfSignedCertificateGainsTheSecondHost(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.Web.SelfSigned = true, true
	cfg.Web.Site = &url.URL{Scheme: "https", Host: "kiosc.test"}
	require.NoError(t, start(t, cfg).end())
	cfg.Web.AppURL = &url.URL{Scheme: "https", Host: "kiosc-apps.test"}
	n := start(t, cfg)
	conn, err := tls.Dial("tcp", n.m.Addr(), &tls.Config{InsecureSkipVerify: true})
	require.NoError(t, err)
	defer conn.Close()
	for _, name := range []string{"kiosc.test", "kiosc-apps.test"} {
		require.NoError(t, conn.ConnectionState().PeerCertificates[0].VerifyHostname(name))
	}
}
