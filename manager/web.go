package manager

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"

	"github.com/gofiber/fiber/v2"
	"github.com/gofiber/fiber/v2/middleware/adaptor"

	"kiosc/cluster/wire"
	"kiosc/manager/api"
	"kiosc/manager/external/tracing"
	"kiosc/manager/locale"
	"kiosc/manager/rsconnect"
	"kiosc/manager/web/acme"
	"kiosc/manager/web/adminsocket"
	"kiosc/manager/web/compress"
	"kiosc/manager/web/gateway"
	"kiosc/manager/web/incoming"
	"kiosc/proxy"
	"kiosc/webui"
)

// maxHead limits the URL and headers of a request, in bytes.
const maxHead = 64 << 10

// listenWeb opens the web port, and the one that leads there.
func (m *Manager) listenWeb() (err error) {
	web := m.cfg.Web
	var hosts []string
	if web.AppURL != nil {
		hosts = append(hosts, web.AppURL.Hostname())
	}
	if web.CertFile == "" && (web.SelfSigned || web.ACME.Directory != "") {
		if web.CertFile, web.KeyFile, err = proxy.SelfSigned(m.cfg.DataDir, m.cfg.Name, web.Site,
			web.Apps, hosts...); err != nil {
			return err
		}
	}
	if web.CertFile != "" {
		if m.certificate, err = proxy.LoadCertificate(web.CertFile, web.KeyFile, m.cfg.Logger); err != nil {
			return err
		}
	}
	if m.web, err = m.listenHTTP(m.cfg.Listen); err != nil {
		return err
	}
	m.appOrigin = m.newAppOrigin()
	if m.cfg.HTTPListen == "" {
		return nil
	}
	if m.plain, err = listenShared(m.cfg.HTTPListen); err != nil {
		return listenError(m.cfg.HTTPListen, err)
	}
	return nil
}

// listenHTTP opens a port for browsers, with TLS if the manager has a certificate.
func (m *Manager) listenHTTP(address string) (net.Listener, error) {
	ln, err := listenShared(address)
	switch {
	case err != nil:
		return nil, listenError(address, err)
	case m.certificate == nil:
		return ln, nil
	}
	return proxy.ListenTLS(ln.(*net.TCPListener), m.tlsConfig(), m.cfg.Web.TrustedProxies), nil
}

// servePlain leads those who come over plain HTTP to the site's address.
func (m *Manager) servePlain(ctx context.Context, app *fiber.App) error {
	plain := proxy.Plain{
		Site:   m.cfg.Web.Site,
		Apps:   m.cfg.Web.Apps,
		Origin: m.appOrigin,
		Health: adaptor.FiberApp(app),
		Logger: m.cfg.Logger,
	}
	if m.acme != nil {
		plain.Challenge = m.acme.HTTPAnswer
	}
	return plain.Serve(ctx, m.plain)
}

// ReloadCertificate reads the files of the web port's certificate at once, if it has one. Otherwise that takes a few
// seconds.
func (m *Manager) ReloadCertificate() {
	if m.certificate != nil {
		m.certificate.Reload()
	}
}

// listenShared listens so that an agent on this machine can have the same port in the projects' networks, where
// containers fetch their files.
func listenShared(address string) (net.Listener, error) {
	host, _, err := net.SplitHostPort(address)
	if ip, ipErr := netip.ParseAddr(host); err == nil && (host == "" || ipErr == nil && ip.IsUnspecified()) {
		return wire.ListenShared(address)
	}
	return net.Listen("tcp", address)
}

// URL is where people reach Kiosc, as far as this manager knows.
func (m *Manager) URL() string {
	if m.cfg.Web.Site != nil {
		return m.cfg.Web.Site.String()
	}
	scheme := "http://"
	if m.certificate != nil {
		scheme = "https://"
	}
	host, port, err := net.SplitHostPort(m.Addr())
	if err != nil {
		return scheme + m.Addr()
	}
	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = "localhost"
	}
	return scheme + net.JoinHostPort(host, port)
}

// openTracer has requests traced, where the environment says so.
func (m *Manager) openTracer() error {
	tracer, err := tracing.Open(m.cfg.Version, m.cfg.Name, m.cfg.Logger)
	if err == nil && tracer != nil {
		m.traced, m.closers = tracer.Request, append(m.closers, tracer.Close)
	}
	return err
}

// front is what browsers meet: the proxy, and behind it pages and API.
func (m *Manager) front() (*fiber.App, *proxy.Server, error) {
	web := m.cfg.Web
	prefix := proxy.CookiePrefix(web.Site)
	gate := &gateway.Gateway{Services: m.service, Store: m.store, Visits: m.visits,
		Dialer: gateway.Dialer{Hub: m.hub, Health: m.health}}
	options := webui.Options{Version: m.cfg.Build, Logger: m.cfg.Logger, CookiePrefix: prefix,
		Secure:       func(c *fiber.Ctx) bool { return prefix != "" || secure(c) },
		SameOrigin:   proxy.SameOrigin,
		OpenerPolicy: proxy.OpenerPolicy,
		AppOrigin:    m.appOriginFor,
		Misrouted:    gate.Misrouted}
	switch {
	case web.Apps != nil:
		options.AppHosts = web.Apps
	case m.appOrigin.Hostname() != "":
		options.AppHosts = m.appOrigin
	}
	options.Site = m.siteAddress()
	m.api = api.New(m.service, api.Options{
		Version:       m.cfg.Version,
		Logger:        m.cfg.Logger,
		SessionCookie: prefix + webui.SessionCookie,
		Site:          options.Site,
	})
	options.OpenAPI = m.api.Description
	ui, err := webui.New(m.service, options)
	if err != nil {
		return nil, nil, err
	}
	config := fiberConfig()
	config.ErrorHandler = m.api.ErrorHandler(ui.ErrorHandler)
	app := fiber.New(config)
	app.Use(compress.Answers)
	m.api.Register(app)
	rsconnect.New(m.service, rsconnect.Options{Logger: m.cfg.Logger, Site: options.Site}).Register(app)
	ui.Register(app)
	app.Handler() // builds the routes, which Server alone would not
	return app, proxy.New(proxy.Config{
		Gate:           gate,
		Dialer:         gate.Dialer,
		App:            app.Server(),
		Uploads:        incoming.Server(app),
		IsUpload:       incoming.IsUpload,
		SessionCookie:  prefix + webui.SessionCookie,
		LinkCookie:     prefix + webui.LinkCookie,
		MovedToken:     m.service.People.HasMoved,
		TrustedProxies: web.TrustedProxies,
		Site:           web.Site,
		Apps:           web.Apps,
		Redeemer:       gate,
		Origin:         m.appOrigin,
		IsSitePath:     sitePaths(app),
		Misrouted:      gate.Misrouted,
		Logger:         m.cfg.Logger,
		Grace:          m.cfg.ShutdownTimeout,
		EndStreams:     ui.Close,
		Limits:         func() proxy.Limits { return m.now().Web.Limits },
		Accessed:       gate.Accessed,
		GoingAway:      func(t proxy.Target) bool { return m.service.Apps.GoingAway(t.Instance) },
		Failed:         gate.Failed,
		Explain:        gate.Explain,
		Remedy:         gate.Remedy(options.Site),
		Identify:       gate.Identify(options.Site),
		Language:       func(setting, accept string) proxy.Language { return locale.Choose(setting, accept) },
		Bar:            bar(ui),
		Traced:         m.traced,
	}), nil
}

// bar has the pages' look above apps.
func bar(ui *webui.UI) proxy.Bar {
	return func(of proxy.Barred) ([]byte, string) {
		b := webui.Barred{
			Container:  of.Container,
			Title:      of.Title,
			Frame:      of.Frame,
			Base:       of.Base,
			Site:       of.Site,
			User:       of.User,
			Language:   of.Language,
			Languages:  of.Languages,
			Own:        of.Own,
			Restarting: of.Instance,
		}
		if of.Replica != "" {
			b.Restarting = of.Container // all of them, one after the other
		}
		if !of.MayRestart {
			b.Restarting = ""
		}
		return ui.Bar(b)
	}
}

// secure tells whether a request came over TLS. The front door says so, and lets nobody else say it.
func secure(c *fiber.Ctx) bool { return c.Get(fiber.HeaderXForwardedProto) == "https" }

// openACME gets certificates from a CA, if one is set.
func (m *Manager) openACME() {
	web := m.cfg.Web
	if web.ACME.Directory == "" {
		return
	}
	names := []string{web.Site.Hostname()}
	if web.Apps != nil {
		names = append(names, "*."+web.Apps.Domain())
	}
	if name := m.appOrigin.Hostname(); name != "" {
		names = append(names, name)
	}
	m.acme = acme.New(acme.Config{
		Settings:  web.ACME,
		Names:     names,
		PlainHTTP: m.plain != nil,
		Node:      m.node,
		Keys:      m.own.Keys,
		Version:   m.cfg.Version,
		Logger:    m.cfg.Logger,
	})
}

// tlsConfig shows the certificates of a CA where there are any, else the manager's own or that of the files.
func (m *Manager) tlsConfig() *tls.Config {
	config := m.certificate.TLSConfig()
	if m.cfg.Web.ACME.Directory == "" {
		return config
	}
	config.NextProtos = append(config.NextProtos, proxy.ChallengeProtocol)
	own := config.GetCertificate
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if got, err := m.acme.Get(hello); got != nil || err != nil {
			return got, err
		}
		return own(hello)
	}
	return config
}

// siteAddress is the address that operators have set for the site; empty for none.
func (m *Manager) siteAddress() string {
	if m.cfg.Web.Site == nil {
		return ""
	}
	return m.cfg.Web.Site.String()
}

// serveAdmin serves the REST API on the admin socket, with the operator's permissions.
func (m *Manager) serveAdmin(ctx context.Context) error {
	rest := api.New(m.service, api.Options{Operator: true, Version: m.cfg.Version, Logger: m.cfg.Logger, Site: m.URL()})
	return adminsocket.Serve(ctx, m.admin, rest, fiberConfig())
}

func fiberConfig() fiber.Config {
	return fiber.Config{
		AppName: "Kiosc", DisableStartupMessage: true, BodyLimit: maxBody, ReadBufferSize: maxHead, Immutable: true,
	}
}
