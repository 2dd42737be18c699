package proxy_test

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// barred serves an app that can be opened below a bar, at its own host or below Kiosc's path.
func barred(t *testing.T, hosts *proxy.AppHosts) *conn {
	t.Helper()
	app := fiberApp(nil)
	app.Handler()
	behind := httpApp(t, func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, "app "+r.RequestURI) })
	return dial(t, serve(t, proxy.Config{
		App:           app.Server(),
		Dialer:        dialTo(behind),
		SessionCookie: "kiosc_session",
		Apps:          hosts,
		Redeemer:      redeemer(noRedeemer),
		Gate: gate(func(who proxy.Credentials) (proxy.Target, error) {
			if who.Session+who.App == "" {
				return proxy.Target{}, &proxy.Denial{Kind: proxy.NotLoggedIn, Message: "m"}
			}
			return allow(who)
		}),
		Bar: func(b proxy.Barred) ([]byte, string) {
			return fmt.Appendf(nil, "%s|%s|%s|%s", b.Title, b.Frame, b.Base, b.Site), "default-src 'none'"
		},
	}))
}

func TestAnAppBelowABar(t *testing.T) {
	c := barred(t, nil)
	for to, frame := range map[string]string{
		"":                       "/",
		"/plots?a=1&b=2":         "/plots?a=1&b=2",
		"https://elsewhere.test": "/",
		"//elsewhere.test/":      "/",
		"/../other/":             "/",
		"/%2e%2E/other/":         "/",
		"/..%5Cother/":           "/",
		"/.kiosc/bar":            "/",
		"/a\r\nb":                "/",
	} {
		c.send(get(base+"/.kiosc/bar?to="+url.QueryEscape(to), "Cookie: kiosc_session=s"))
		resp, body := c.response("GET")
		require.Equal(t, http.StatusOK, resp.StatusCode)
		require.Equal(t, "App|"+base+frame+"|"+base+"/|", body, to)
		require.Equal(t, "default-src 'none'", resp.Header.Get("Content-Security-Policy"))
	}
	c.send(get(base+"/.kiosc/bar?to=/plots", "Cookie: kiosc_session=s", "Kiosc-Probe: 1"))
	_, body := c.response("GET")
	require.Contains(t, body, "The app is responding.")
	c.send(get(base+"/.kiosc/bar?to=/plots", "Accept: text/html"))
	resp, _ := c.response("GET")
	require.Equal(t, "/login/?next="+url.QueryEscape(base+"/.kiosc/bar?to=/plots"), resp.Header.Get("Location"))
}

func TestAnAppBelowABarAtItsOwnHost(t *testing.T) {
	c := barred(t, appHosts(t, "http://kiosc.test", "apps.kiosc.test"))
	c.send(get(base+"/.kiosc/bar?to=/plots", "Cookie: kiosc_session=s"))
	resp, _ := c.response("GET")
	require.Equal(t, "http://"+appHost+"/.kiosc/bar?to=/plots", resp.Header.Get("Location"))
	c.send(at("GET", appHost, "/.kiosc/bar?to=/plots", "Cookie: kiosc_app=c"))
	_, body := c.response("GET")
	require.Equal(t, "App|/plots|/|http://kiosc.test", body)
	c.send(at("GET", appHost, "/", "Cookie: kiosc_app=c", "Kiosc-Probe: 1"))
	_, body = c.response("GET")
	require.Contains(t, body, "The app is responding.")
}
