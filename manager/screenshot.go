package manager

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"kiosc/cluster/fault"
	"kiosc/manager/external/screenshot"
	"kiosc/manager/service/apps"
	"kiosc/proxy"
	"kiosc/webui"
)

// photographer opens apps in the site's browser, through a front door that is there for one picture.
func (m *Manager) photographer() func(context.Context, apps.ScreenshotTarget) ([]byte, error) {
	if m.cfg.Browser == "" {
		return nil
	}
	browser := screenshot.New(m.cfg.Browser, m.cfg.Logger)
	return func(ctx context.Context, of apps.ScreenshotTarget) ([]byte, error) {
		d, err := m.openSideDoor(ctx, of)
		if err != nil {
			return nil, err
		}
		defer d.close()
		png, err := browser.Take(ctx, d.first, d.address)
		if err == nil && d.failed.Load() {
			err = fault.New(fault.Conflict, "The app did not answer. Open it yourself first, then take its picture.")
		}
		return png, err
	}
}

// sideDoor is a front door for a browser of this manager's own, with one app behind it. It looks to the app like the
// site, but knows one visitor alone, by a secret that nobody else has and that is worth nothing elsewhere.
type sideDoor struct {
	sight  apps.ScreenshotTarget
	secret string
	// first is the address with which the browser begins, and address where the door is, host:port.
	first, address string
	// failed says that the app gave no answer.
	failed atomic.Bool
	close  func()
}

func (m *Manager) openSideDoor(ctx context.Context, of apps.ScreenshotTarget) (*sideDoor, error) {
	site, err := url.Parse(m.URL())
	if err != nil {
		return nil, fmt.Errorf("reading the site's own address: %w", err)
	}
	d := &sideDoor{sight: of, secret: rand.Text()}
	d.first = site.String() + "/" + d.secret
	if m.cfg.Web.Apps != nil {
		d.first = m.cfg.Web.Apps.LoginURL(of.Container, d.secret, "/"+of.Path)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listening for the browser: %w", err)
	}
	d.address = ln.Addr().String()
	if site.Scheme == "https" {
		if ln, err = withOwnCertificate(ln, site); err != nil {
			return nil, err
		}
	}
	cookie := proxy.CookiePrefix(m.cfg.Web.Site) + webui.SessionCookie
	rest := func(c *fasthttp.RequestCtx) { d.letIn(c, cookie, site.Scheme == "https") }
	server := proxy.New(proxy.Config{
		Gate:          d,
		Dialer:        dialer{m.hub, m.health},
		App:           &fasthttp.Server{Handler: rest},
		SessionCookie: cookie,
		Site:          m.cfg.Web.Site,
		Apps:          m.cfg.Web.Apps,
		Redeemer:      d,
		Failed:        func(proxy.Target, proxy.Failure) { d.failed.Store(true) },
		Logger:        m.cfg.Logger,
	})
	ctx, stop := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(ctx, ln); err != nil {
			m.cfg.Logger.Warn("the browser was not served to the end", "error", err)
		}
	})
	d.close = func() { stop(); serving.Wait() }
	return d, nil
}

// withOwnCertificate serves TLS as the site does. The browser asks for no better certificate.
func withOwnCertificate(ln net.Listener, site *url.URL) (net.Listener, error) {
	dir, err := os.MkdirTemp("", "kiosc-door-")
	if err != nil {
		return nil, fmt.Errorf("making a directory for a certificate: %w", err)
	}
	defer os.RemoveAll(dir)
	certFile, keyFile, err := proxy.SelfSigned(dir, "door", site, nil)
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return nil, fmt.Errorf("reading a certificate: %w", err)
	}
	return tls.NewListener(ln, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12}), nil
}

// letIn is all that there is beside the app: the way to it. Where the browser is led to a page of Kiosc's, such as the
// lobby, the app is gone.
func (d *sideDoor) letIn(c *fasthttp.RequestCtx, cookie string, secure bool) {
	path := string(c.Path())
	if !d.knows(strings.TrimPrefix(path, "/")) {
		if path == "/login/" || strings.HasPrefix(path, proxy.Prefix) {
			d.failed.Store(true)
		}
		c.Error(http.StatusText(http.StatusNotFound), http.StatusNotFound)
		return
	}
	var session fasthttp.Cookie
	session.SetKey(cookie)
	session.SetValue(d.secret)
	session.SetPath("/")
	session.SetHTTPOnly(true)
	session.SetSecure(secure)
	session.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	c.Response.Header.SetCookie(&session)
	c.Response.Header.Set("Location", proxy.Prefix+d.sight.Container+"/"+d.sight.Path)
	c.SetStatusCode(http.StatusFound)
}

func (d *sideDoor) knows(secret string) bool {
	return subtle.ConstantTimeCompare([]byte(secret), []byte(d.secret)) == 1
}

// Authorize implements proxy.Gate.
func (d *sideDoor) Authorize(_ context.Context, who proxy.Credentials, container string) (proxy.Target, error) {
	if container != d.sight.Container || !d.knows(who.Session+who.App) {
		return proxy.Target{}, &proxy.Denial{Kind: proxy.NoAccess}
	}
	app, err := d.sight.Open()
	return targetOf(&app), denial(err)
}

// Redeem implements proxy.Redeemer.
func (d *sideDoor) Redeem(_ context.Context, code, container, _ string) (cookie string, life time.Duration, err error) {
	if container != d.sight.Container || !d.knows(code) {
		return "", 0, &proxy.Denial{Kind: proxy.NoAccess}
	}
	return d.secret, time.Hour, nil
}
