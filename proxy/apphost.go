package proxy

import (
	"fmt"
	"net/url"
	"strings"
)

// AppHosts are the hosts of apps: each has one of its own below a domain, and
// with it a browser origin that it shares with nobody. The host's name begins
// with the container's id without its dashes.
type AppHosts struct {
	*handover
	domain string // in lower case
	port   string // with its colon, or empty
}

// ParseSite reads the address of Kiosc's own pages.
func ParseSite(text string) (*url.URL, error) {
	site, err := url.Parse(text)
	if err != nil || site.Scheme != "http" && site.Scheme != "https" || site.Hostname() == "" || site.User != nil ||
		strings.Trim(site.Path, "/") != "" || site.RawQuery != "" || site.Fragment != "" {
		return nil, fmt.Errorf("the site URL %q is invalid; specify a URL such as https://kiosc.example.org", text)
	}
	return &url.URL{Scheme: site.Scheme, Host: strings.ToLower(site.Host)}, nil
}

// CookiePrefix is what names of cookies begin with where it does: what begins
// so is refused by browsers if another host of the same domain sets it.
func CookiePrefix(site *url.URL) string {
	if site != nil && site.Scheme == "https" {
		return "__Host-"
	}
	return ""
}

// NewAppHosts are hosts below a domain such as apps.example.org, under the
// scheme and the port of the site. The site must not be among them.
func NewAppHosts(site *url.URL, domain string) (*AppHosts, error) {
	domain = strings.ToLower(strings.TrimSuffix(domain, "."))
	if !isDomain(domain) {
		return nil, fmt.Errorf("the app domain %q is invalid; specify a domain such as apps.example.org", domain)
	}
	a := &AppHosts{domain: domain}
	a.handover = newHandover(site, func(container string) (origin, path string) {
		return a.scheme + "://" + strings.ReplaceAll(container, "-", "") + "." + a.domain + a.port, ""
	})
	if site.Port() != "" {
		a.port = ":" + site.Port()
	}
	if _, ours := a.lookUp(site.Host); ours {
		return nil, fmt.Errorf("the site URL %s must not be within the app domain %s, or apps could set the site's "+
			"cookies", a.site, domain)
	}
	return a, nil
}

func isDomain(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > 63 || label[0] == '-' || label[len(label)-1] == '-' ||
			strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-") != "" {
			return false
		}
	}
	return len(name) <= 200
}

// Domain is what the hosts are below.
func (a *AppHosts) Domain() string { return a.domain }

// Sources are all hosts of apps, as a Content-Security-Policy names them.
func (a *AppHosts) Sources() string { return a.scheme + "://*." + a.domain + a.port }

// lookUp tells whether a host is at or below the domain of apps and, if it may
// be an app's, which container's.
func (a *AppHosts) lookUp(host string) (id string, ours bool) {
	if a == nil {
		return "", false
	}
	if colon := strings.LastIndexByte(host, ':'); colon >= 0 {
		host = host[:colon]
	}
	host = strings.TrimSuffix(host, ".")
	label := len(host) - len(a.domain) - 1
	switch {
	case label < -1 || !strings.EqualFold(host[label+1:], a.domain):
		return "", false
	case label == -1:
		return "", true
	case host[label] != '.':
		return "", false
	}
	return containerOf(strings.ToLower(host[:label])), true
}

func containerOf(label string) string {
	if len(label) != 32 {
		return ""
	}
	id := label[:8] + "-" + label[8:12] + "-" + label[12:16] + "-" + label[16:20] + "-" + label[20:]
	if !isUUID(id) {
		return ""
	}
	return id
}

// serveAppHost answers one request to an app's own host, or to one that is no
// app's.
func (s *Server) serveAppHost(c *client, req *request, b body, id string) bool {
	if id == "" {
		return s.answer(c, req, b, noApp(req))
	}
	return s.serveHandedOver(c, req, b, location{id: id, rest: req.target, site: s.cfg.Apps.site,
		handover: s.cfg.Apps.handover})
}
