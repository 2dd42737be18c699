package proxy

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
)

// AppOrigin is one browser origin for all apps that differs from the site's, by its port or by its host name. Apps keep
// their paths below Prefix there. Its methods are safe for concurrent use, and a nil AppOrigin is turned off.
type AppOrigin struct {
	cfg AppOriginConfig
	// handover is nil if the origin has the site's host name, because browsers then send it the site's cookies.
	handover *handover
	// configured is the origin if it does not depend on the request.
	configured atomic.Pointer[url.URL]
	port       atomic.Int32 // of the listener; 0 for none
	listener   chan net.Listener
}

// AppOriginConfig describes an AppOrigin.
type AppOriginConfig struct {
	// Site is the URL of Kiosc's pages. If it is nil, both origins have the request's scheme and host name, and the
	// ports of their listeners.
	Site *url.URL
	// URL is the apps' origin, checked by CheckAppURL. If it is nil, the origin is a second port of the site's host.
	URL *url.URL
	// SitePort is the port of the listener for Kiosc's pages.
	SitePort int
	// Enabled reports whether apps are served from this origin. It is called for each request.
	Enabled func() bool
}

// NewAppOrigin returns an origin without a listener.
func NewAppOrigin(cfg AppOriginConfig) *AppOrigin {
	o := &AppOrigin{cfg: cfg, listener: make(chan net.Listener, 1)}
	switch {
	case cfg.URL != nil:
		o.configured.Store(cfg.URL)
		if !sameName(cfg.URL.Hostname(), cfg.Site.Hostname()) {
			o.handover = newHandover(cfg.Site, func(container string) (origin, path string) {
				return cfg.URL.String(), Prefix + container
			})
		}
	case cfg.Site != nil:
		o.configured.Store(withPort(cfg.Site, SecondPort(PortOf(cfg.Site))))
	}
	return o
}

// CheckAppURL rejects a URL that cannot be the origin of a site's apps.
func CheckAppURL(site, apps *url.URL) error {
	switch {
	case apps.Scheme != site.Scheme:
		return fmt.Errorf("%s must use %s, like the site URL %s", apps, site.Scheme, site)
	case sameName(apps.Hostname(), site.Hostname()) && PortOf(apps) == PortOf(site):
		return fmt.Errorf("%s must have another host name or port than the site URL", apps)
	case PortOf(apps) < 1 || PortOf(apps) > maxPort:
		return fmt.Errorf("the port of %s must be between 1 and %d", apps, maxPort)
	}
	return nil
}

const (
	maxPort = 65535
	// portDistance leaves the adjacent ports to metrics and to other managers on the same machine.
	portDistance = 1000
)

// SecondPort returns the default port of apps for a site's port.
func SecondPort(port int) int {
	switch second := port + portDistance; {
	case second > maxPort:
		return port - portDistance
	case second == 6000 || second == 10080: // browsers block these
		return second + 1
	default:
		return second
	}
}

// PortOf returns the port of an http or https URL.
func PortOf(u *url.URL) int {
	if port, err := strconv.Atoi(u.Port()); err == nil {
		return port
	}
	if u.Scheme == "https" {
		return 443
	}
	return 80
}

// withPort returns the origin of a URL with another port, written as browsers write it.
func withPort(u *url.URL, port int) *url.URL {
	host := net.JoinHostPort(u.Hostname(), strconv.Itoa(port))
	if port == PortOf(&url.URL{Scheme: u.Scheme}) {
		host = host[:strings.LastIndexByte(host, ':')]
	}
	return &url.URL{Scheme: u.Scheme, Host: host}
}

func sameName(a, b string) bool {
	return strings.EqualFold(strings.TrimSuffix(a, "."), strings.TrimSuffix(b, "."))
}

// Listen adds the listener of the apps' port, on which the Server never serves the site. Call it at most once, before
// or during Serve.
func (o *AppOrigin) Listen(ln net.Listener) {
	port := ln.Addr().(*net.TCPAddr).Port
	// If the ports differ, a reverse proxy is in between, and the listener's port is not the public one.
	if site := o.cfg.Site; site != nil && o.cfg.URL == nil && PortOf(site) == o.cfg.SitePort {
		o.configured.Store(withPort(site, port))
	}
	o.port.Store(int32(port))
	o.listener <- ln
}

// Enabled reports whether apps are served from this origin.
func (o *AppOrigin) Enabled() bool { return o != nil && o.cfg.Enabled() }

// Hostname returns the origin's host name if it differs from the site's, and otherwise "".
func (o *AppOrigin) Hostname() string {
	if o == nil || o.handover == nil {
		return ""
	}
	return o.cfg.URL.Hostname()
}

// LoginURL is like that of AppHosts. It requires an origin with a Hostname.
func (o *AppOrigin) LoginURL(container, code, next string) string {
	return o.handover.LoginURL(container, code, next)
}

// Sources is like that of AppHosts. It requires an origin with a Hostname.
func (o *AppOrigin) Sources() string { return o.cfg.URL.String() }

// URL returns the origin for a browser that reaches the site with a scheme and host. It is empty if the origin would be
// a port that could not be opened.
func (o *AppOrigin) URL(scheme, host string) string {
	if origin := o.configured.Load(); origin != nil {
		return origin.String()
	}
	if port := int(o.port.Load()); port != 0 {
		return withPort(&url.URL{Scheme: scheme, Host: cmp.Or(host, "localhost")}, port).String()
	}
	return ""
}

// site returns the URL of Kiosc's pages for a request to the apps' origin.
func (o *AppOrigin) site(req *request) string {
	if o.cfg.Site != nil {
		return o.cfg.Site.String()
	}
	return withPort(&url.URL{Scheme: req.scheme, Host: cmp.Or(req.host, "localhost")}, o.cfg.SitePort).String()
}

// isHost reports whether a host, with an optional port, is that of the configured origin.
func (o *AppOrigin) isHost(host string) bool {
	if o == nil {
		return false
	}
	origin := o.configured.Load()
	if origin == nil {
		return false
	}
	named := url.URL{Scheme: origin.Scheme, Host: host}
	port := PortOf(&named)
	// Behind a load balancer, other managers serve apps on the default port even if this one could not open it.
	isDefault := o.cfg.URL == nil && port == SecondPort(PortOf(o.cfg.Site))
	return sameName(named.Hostname(), origin.Hostname()) && (o.handover != nil || port == PortOf(origin) || isDefault)
}

// claims reports whether a request on the site's listener is for the apps' origin. One matching header is enough: an
// app's script can add X-Forwarded-Host, and a reverse proxy may pass it on. Call it before locate replaces the host.
func (o *AppOrigin) claims(c *client, req *request) bool {
	if o.isHost(req.host) {
		return true
	}
	if !c.trusted {
		return false
	}
	for line := range req.fields.values("X-Forwarded-Host") {
		for host := range strings.SplitSeq(line, ",") {
			if o.isHost(trim(host)) {
				return true
			}
		}
	}
	return false
}
