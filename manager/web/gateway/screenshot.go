package gateway

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"fmt"
	"log/slog"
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
)

// Screenshots opens apps in a headless browser, each through a temporary proxy.
type Screenshots struct {
	Browser *screenshot.Browser
	Dialer  Dialer
	// URL is the site's URL, whether configured or derived from the listener.
	URL string
	// Site, Apps and SessionCookie are those of the main proxy.
	Site          *url.URL
	Apps          *proxy.AppHosts
	SessionCookie string
	Logger        *slog.Logger
}

// Take returns a PNG screenshot of an app.
func (s *Screenshots) Take(ctx context.Context, of apps.ScreenshotTarget) ([]byte, error) {
	p, err := s.startProxy(ctx, of)
	if err != nil {
		return nil, err
	}
	defer p.close()
	png, err := s.Browser.Take(ctx, p.first, p.address)
	if err == nil && p.failed.Load() {
		err = fault.New(fault.Conflict, "The app did not respond. Open it first, then take the screenshot.")
	}
	return png, err
}

// tempProxy serves one app to the manager's own browser. To the app it looks like the site, but it accepts only
// one secret, which is valid nowhere else.
type tempProxy struct {
	target apps.ScreenshotTarget
	secret string
	// first is the address with which the browser begins, and address where the proxy is, host:port.
	first, address string
	// failed says that the app gave no answer.
	failed atomic.Bool
	close  func()
}

func (s *Screenshots) startProxy(ctx context.Context, of apps.ScreenshotTarget) (*tempProxy, error) {
	site, err := url.Parse(s.URL)
	if err != nil {
		return nil, fmt.Errorf("parsing the site URL: %w", err)
	}
	p := &tempProxy{target: of, secret: rand.Text()}
	p.first = site.String() + "/" + p.secret
	if s.Apps != nil {
		p.first = s.Apps.LoginURL(of.Container, p.secret, "/"+of.Path)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("listening for the browser: %w", err)
	}
	p.address = ln.Addr().String()
	if site.Scheme == "https" {
		if ln, err = withOwnCertificate(ln, site); err != nil {
			return nil, err
		}
	}
	rest := func(c *fasthttp.RequestCtx) { p.serveLogin(c, s.SessionCookie, site.Scheme == "https") }
	server := proxy.New(proxy.Config{
		Gate:          p,
		Dialer:        s.Dialer,
		App:           &fasthttp.Server{Handler: rest},
		SessionCookie: s.SessionCookie,
		Site:          s.Site,
		Apps:          s.Apps,
		Redeemer:      p,
		Failed:        func(proxy.Target, proxy.Failure) { p.failed.Store(true) },
		Logger:        s.Logger,
	})
	ctx, stop := context.WithCancel(ctx)
	var serving sync.WaitGroup
	serving.Go(func() {
		if err := server.Serve(ctx, ln); err != nil {
			s.Logger.Warn("serving the screenshot browser failed", "error", err)
		}
	})
	p.close = func() { stop(); serving.Wait() }
	return p, nil
}

// withOwnCertificate serves TLS as the site does. The browser asks for no better certificate.
func withOwnCertificate(ln net.Listener, site *url.URL) (net.Listener, error) {
	dir, err := os.MkdirTemp("", "kiosc-door-")
	if err != nil {
		return nil, fmt.Errorf("creating a directory for a certificate: %w", err)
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

// serveLogin is all that there is beside the app: the way to it. Where the browser is led to a page of Kiosc's, such as
// the lobby, the app is gone.
func (p *tempProxy) serveLogin(c *fasthttp.RequestCtx, cookie string, secure bool) {
	path := string(c.Path())
	if !p.knows(strings.TrimPrefix(path, "/")) {
		if path == "/login/" || strings.HasPrefix(path, proxy.Prefix) {
			p.failed.Store(true)
		}
		c.Error(http.StatusText(http.StatusNotFound), http.StatusNotFound)
		return
	}
	var session fasthttp.Cookie
	session.SetKey(cookie)
	session.SetValue(p.secret)
	session.SetPath("/")
	session.SetHTTPOnly(true)
	session.SetSecure(secure)
	session.SetSameSite(fasthttp.CookieSameSiteLaxMode)
	c.Response.Header.SetCookie(&session)
	c.Response.Header.Set("Location", proxy.Prefix+p.target.Container+"/"+p.target.Path)
	c.SetStatusCode(http.StatusFound)
}

func (p *tempProxy) knows(secret string) bool {
	return subtle.ConstantTimeCompare([]byte(secret), []byte(p.secret)) == 1
}

// Authorize implements proxy.Gate.
func (p *tempProxy) Authorize(_ context.Context, who proxy.Credentials, container string) (proxy.Target, error) {
	if container != p.target.Container || !p.knows(who.Session+who.App) {
		return proxy.Target{}, &proxy.Denial{Kind: proxy.NoAccess}
	}
	app, err := p.target.Open()
	return targetOf(&app), denial(err)
}

// Redeem implements proxy.Redeemer.
func (p *tempProxy) Redeem(_ context.Context, code, container, _ string) (string, time.Duration, error) {
	if container != p.target.Container || !p.knows(code) {
		return "", 0, &proxy.Denial{Kind: proxy.NoAccess}
	}
	return p.secret, time.Hour, nil
}
