package manager

import (
	"errors"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
	"kiosc/proxy"
)

// appPort is the listener of the apps' origin. It opens on first use, because the need depends on the state.
type appPort struct {
	once     sync.Once
	listener net.Listener             // nil for none; guarded by once
	problem  atomic.Pointer[msg.Text] // nil for none
}

// newAppOrigin returns nil if apps have subdomains.
func (m *Manager) newAppOrigin() *proxy.AppOrigin {
	web := m.cfg.Web
	if web.Apps != nil {
		return nil
	}
	return proxy.NewAppOrigin(proxy.AppOriginConfig{
		Site:     web.Site,
		URL:      web.AppURL,
		SitePort: m.webPort(),
		Enabled:  m.ensureAppOrigin,
	})
}

func (m *Manager) webPort() int { return m.web.Addr().(*net.TCPAddr).Port }

// ensureAppOrigin reports whether apps have a separate origin, and if so, opens its port.
func (m *Manager) ensureAppOrigin() bool {
	if m.appOrigin == nil || m.cfg.Web.AppURL == nil && !m.now().Web.SeparateApps {
		return false
	}
	m.appPort.once.Do(m.listenAppsByDefault)
	return true
}

// listenAppsAsConfigured opens the apps' port if the operator has chosen it, so that a mistake stops the start.
func (m *Manager) listenAppsAsConfigured() (err error) {
	web, address := m.cfg.Web, m.cfg.AppListen
	if m.appOrigin == nil || address == "" && web.AppURL == nil {
		return nil
	}
	m.appPort.once.Do(func() {
		if address == "" {
			port := proxy.PortOf(web.AppURL)
			if port == m.webPort() || proxy.PortOf(web.Site) != m.webPort() {
				return // the host name or a reverse proxy brings the requests to the web port
			}
			address = m.besideWeb(port)
		}
		err = m.listenApps(address)
	})
	return err
}

// listenAppsByDefault never stops the manager: its configuration may be older than this port.
func (m *Manager) listenAppsByDefault() {
	address := m.besideWeb(proxy.SecondPort(m.webPort()))
	if _, port, _ := net.SplitHostPort(m.cfg.Listen); port == "0" {
		address = m.besideWeb(0)
	}
	err := m.listenApps(address)
	if err == nil {
		return
	}
	problem := msg.New("The port for apps, %s, cannot be opened. Set KIOSC_APP_LISTEN to a free port.", address)
	if fallback := m.listenApps(m.besideWeb(0)); fallback != nil {
		err = errors.Join(err, fallback)
	} else {
		problem = msg.New("%s Until the next restart, this manager uses %s instead.", problem,
			m.appPort.listener.Addr().String())
	}
	m.appPort.problem.Store(&problem)
	m.cfg.Logger.Warn(problem.String(), "error", err)
}

// besideWeb returns the listen address of the web port with another port.
func (m *Manager) besideWeb(port int) string {
	host, _, _ := net.SplitHostPort(m.cfg.Listen)
	return net.JoinHostPort(host, strconv.Itoa(port))
}

func (m *Manager) listenApps(address string) error {
	ln, err := m.listenHTTP(address)
	if err != nil {
		return err
	}
	m.appPort.listener = ln
	m.appOrigin.Listen(ln)
	m.cfg.Logger.Info("listening for apps", "address", ln.Addr().String())
	return nil
}

func (p *appPort) close() error {
	p.once.Do(func() {}) // so that it cannot open afterward
	if p.listener == nil {
		return nil
	}
	return p.listener.Close()
}

// addAppOriginWarnings reports why browsers may not reach the apps' origin on this manager.
func (m *Manager) addAppOriginWarnings(w *wire.Warnings) {
	if problem := m.appPort.problem.Load(); problem != nil {
		w.Add(wire.TopicHealth, *problem)
	}
	// A reverse proxy has its own certificate.
	web, name := m.cfg.Web, m.appOrigin.Hostname()
	if name != "" && web.CertFile != "" && len(web.TrustedProxies) == 0 && !m.certificate.Covers(name) {
		w.Add(wire.TopicWebCertificate, msg.New("The TLS certificate is not valid for %s, so browsers cannot open "+
			"apps. Add this name to the certificate.", name))
	}
}

// appOriginFor returns the apps' origin for a request to the site; "" if apps share the site's or have subdomains.
func (m *Manager) appOriginFor(c *fiber.Ctx) string {
	if !m.appOrigin.Enabled() {
		return ""
	}
	return m.appOrigin.URL(c.Get(fiber.HeaderXForwardedProto), string(c.Context().Host()))
}

// AppURL returns the apps' origin as far as this manager knows it; "" if apps share the site's or have subdomains.
func (m *Manager) AppURL() string {
	if !m.appOrigin.Enabled() {
		return ""
	}
	scheme, host, _ := strings.Cut(m.URL(), "://")
	return m.appOrigin.URL(scheme, host)
}

// sitePaths returns a function that reports whether a path begins like one of the site's routes.
func sitePaths(app *fiber.App) func(path string) bool {
	first := func(path string) string {
		segment, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
		return segment
	}
	known := make(map[string]bool)
	for _, route := range app.GetRoutes(true) {
		known[first(route.Path)] = true
	}
	return func(path string) bool { return known[first(path)] }
}
