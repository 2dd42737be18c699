package proxy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/msg"
)

// AppHosts are the hosts of apps: each has one of its own below a domain, and
// with it a browser origin that it shares with nobody. The host's name begins
// with the container's id without its dashes.
type AppHosts struct {
	site   string // address of Kiosc's own pages, without a path
	scheme string
	domain string // in lower case
	port   string // with its colon, or empty
	prefix string // of the names of cookies
}

const (
	// appLoginPath is taken from every app's own paths.
	appLoginPath = "/.kiosc/open"
	// OpenPath is where Kiosc's own pages hand a visitor over, followed by the
	// container's id.
	OpenPath = Prefix + "open/"

	appCookie     = tokenPrefix + "app"
	browserCookie = tokenPrefix + "browser"
	// browserLife is how long a visitor may take to log in.
	browserLife = time.Hour
	// redeemTimeout covers the election of a leader.
	redeemTimeout = 10 * time.Second
	// returnPath is where a visitor arrives whose target the browser keeps.
	returnPath = "/.kiosc/return"
	// maxDeepLink is the length of a target, in bytes, that goes with the
	// visitor from address to address, escaped twice. The browser keeps a longer
	// one.
	maxDeepLink = 1024
)

// Redeemer exchanges the code with which a visitor comes from Kiosc's own
// pages for the value of the app's cookie, which counts for life. A code
// counts once, for one container, and in the browser which it was made for.
// Refusals are a *Denial, as a Gate's are.
type Redeemer interface {
	Redeem(ctx context.Context, code, containerID, browser string) (cookie string, life time.Duration, err error)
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
	a := &AppHosts{site: site.String(), scheme: site.Scheme, domain: domain, prefix: CookiePrefix(site)}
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

// URL is the address of an app at its own host; target is a path with its
// query.
func (a *AppHosts) URL(container, target string) string {
	return a.scheme + "://" + strings.ReplaceAll(container, "-", "") + "." + a.domain + a.port + target
}

// LoginURL is where the app's host takes a code. The visitor goes on to
// next there, which is a path with its query.
func (a *AppHosts) LoginURL(container, code, next string) string {
	return a.URL(container, appLoginPath+"?code="+code+"&next="+url.QueryEscape(next))
}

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

// cookie is a Set-Cookie value for the host alone.
func (a *AppHosts) cookie(name, value string, life time.Duration) string {
	line := a.prefix + name + "=" + value + "; Path=/; Max-Age=" + strconv.Itoa(int(life.Seconds())) +
		"; HttpOnly; SameSite=Lax"
	if a.scheme == "https" {
		line += "; Secure"
	}
	return line
}

// serveAppHost answers one request to an app's own host, or to one that is no
// app's.
func (s *Server) serveAppHost(c *client, req *request, b body, id string) bool {
	if id == "" {
		return s.answer(c, req, b, failure(req, http.StatusNotFound, "No app exists at this URL."))
	}
	who := Credentials{
		App:     cookieValue(req.fields, s.cfg.Apps.prefix+appCookie),
		Token:   token(req.fields),
		Address: req.address,
	}
	req.visit = authorization{who, id}
	if path, query, _ := strings.Cut(req.target, "?"); path == appLoginPath {
		return s.answer(c, req, b, s.finishAppLogin(c, req, id, who, query))
	}
	if req.target == returnPath {
		return s.answer(c, req, b, returnToTarget())
	}
	if who.App != "" && who.Token == "" && req.isForeignToApp() {
		return s.answer(c, req, b, foreign(req))
	}
	at := location{id: id, rest: req.target}
	who.Query = at.query(req)
	if req.isProbe() {
		return s.answer(c, req, b, s.probe(c, req, at, who))
	}
	return s.serveAt(c, req, b, at, who)
}

// beginAppLogin sends the visitor to Kiosc's own pages, to come back with a
// code. A cookie makes sure that this browser is the one that comes back:
// nobody can make others open an app in their name, or take a code away.
func (s *Server) beginAppLogin(req *request, id string) *answer {
	next := req.target
	if len(next) > maxDeepLink {
		next = returnPath
	}
	browser := cookieValue(req.fields, s.cfg.Apps.prefix+browserCookie)
	if len(browser) != browserSize || strings.Trim(browser, browserText) != "" {
		browser = rand.Text()
	}
	to := s.cfg.Apps.site + OpenPath + id + "?browser=" + browserHash(browser) + "&next=" + url.QueryEscape(next)
	a := redirect(http.StatusFound, to)
	if next == returnPath {
		a = keepTarget(to)
	}
	a.header.Add("Set-Cookie", s.cfg.Apps.cookie(browserCookie, browser, browserLife))
	return a
}

// What rand.Text returns.
const (
	browserSize = 26
	browserText = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567"
)

func browserHash(browser string) string {
	sum := sha256.Sum256([]byte(browser))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}

// finishAppLogin takes a code, sets the app's cookie and leads on to the address
// without the code.
func (s *Server) finishAppLogin(c *client, req *request, id string, who Credentials, query string) *answer {
	if req.method != http.MethodGet {
		return failure(req, http.StatusMethodNotAllowed, "This URL only supports GET requests.")
	}
	values, _ := url.ParseQuery(query)
	next := values.Get("next")
	if !isTarget(next) {
		next = "/"
	}
	next = s.cfg.Apps.URL(id, next)
	ctx, cancel := context.WithTimeout(c.run.ctx, redeemTimeout)
	defer cancel()
	browser := cookieValue(req.fields, s.cfg.Apps.prefix+browserCookie)
	cookie, life, err := s.cfg.Redeemer.Redeem(ctx, values.Get("code"), id, browserHash(browser))
	if err == nil {
		a := redirect(http.StatusFound, next)
		a.header.Add("Set-Cookie", s.cfg.Apps.cookie(appCookie, cookie, life))
		a.header.Add("Set-Cookie", s.cfg.Apps.cookie(browserCookie, "", 0))
		a.header.Set("Referrer-Policy", "no-referrer")
		return a
	}
	return s.appLoginFailed(ctx, id, who, browser, next, err)
}

func (s *Server) appLoginFailed(ctx context.Context, id string, who Credentials, browser, next string,
	err error) *answer {
	// Another tab was faster, or the visitor has gone back to the address.
	if who.App != "" {
		_, gateErr := s.cfg.Gate.Authorize(ctx, Credentials{App: who.App, Address: who.Address}, id)
		if d := (*Denial)(nil); gateErr == nil || errors.As(gateErr, &d) && d.Kind != NotLoggedIn {
			return redirect(http.StatusFound, next)
		}
	}
	status, text := http.StatusForbidden, msg.Text("")
	var d *Denial
	switch {
	case !errors.As(err, &d):
		s.log.Error("logging a user in to an app subdomain failed", "container", id, "error", err)
		status, text = http.StatusInternalServerError, "An internal error occurred. Try again later."
	case d.Kind == NotLoggedIn:
		return redirect(http.StatusFound, next)
	case browser == "":
		text = "Your browser did not store the app's cookie. Allow cookies for this site, then open the app again."
	case d.Kind == Unavailable:
		status, text = http.StatusServiceUnavailable, d.Message
	case d.Kind == NoAccess:
		status, text = http.StatusNotFound, "The app does not exist, or you do not have access to it."
	default:
		text = d.Message
	}
	a := newAnswer(status)
	a.page("The app could not be opened", text, next)
	return a
}
