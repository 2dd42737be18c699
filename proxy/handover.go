package proxy

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"kiosc/cluster/msg"
)

// handover logs users in to apps on another host than the site's, which browsers do not send the session cookie to.
type handover struct {
	site   string // URL of Kiosc's own pages, without a path
	scheme string
	// base returns where an app is. The path is empty on a subdomain.
	base func(container string) (origin, path string)
}

func newHandover(site *url.URL, base func(container string) (origin, path string)) *handover {
	return &handover{site: site.String(), scheme: site.Scheme, base: base}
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

// URL returns the URL of a target in an app; target is a path with its query.
func (h *handover) URL(container, target string) string {
	origin, path := h.base(container)
	return origin + path + target
}

// LoginURL is where an app's host redeems a code. The user continues to next, which is a target in the app.
func (h *handover) LoginURL(container, code, next string) string {
	return h.URL(container, appLoginPath+"?code="+code+"&next="+url.QueryEscape(next))
}

// cookieName adds the strictest prefix that browsers allow: __Host- requires Path=/.
func (at location) cookieName(name string) string {
	switch {
	case at.handover.scheme != "https":
		return name
	case at.prefix == "":
		return "__Host-" + name
	}
	return "__Secure-" + name
}

// cookie returns a Set-Cookie value for this app only.
func (at location) cookie(name, value string, life time.Duration) string {
	line := at.cookieName(name) + "=" + value + "; Path=" + at.prefix + "/; Max-Age=" +
		strconv.Itoa(int(life.Seconds())) + "; HttpOnly; SameSite=Lax"
	if at.handover.scheme == "https" {
		line += "; Secure"
	}
	return line
}

// credentials reads those of a request that was handed over.
func (at location) credentials(req *request) Credentials {
	return Credentials{
		App:     cookieValue(req.fields, at.cookieName(appCookie)),
		Token:   token(req.fields),
		Address: req.address,
	}
}

// serveHandedOver responds to a request for an app on another host than the site's.
func (s *Server) serveHandedOver(c *client, req *request, b body, at location) bool {
	who := at.credentials(req)
	req.visit = authorization{who, at.id}
	if path, query, _ := strings.Cut(at.rest, "?"); path == appLoginPath {
		return s.answer(c, req, b, s.finishAppLogin(c, req, at, who, query))
	}
	if at.rest == returnPath {
		return s.answer(c, req, b, returnToTarget(at.prefix+"/"))
	}
	// An origin that apps share keeps the rule that they had on the site's.
	if who.App != "" && who.Token == "" && (req.isForeign() || at.prefix == "" && req.isForeignToApp()) {
		return s.answer(c, req, b, foreign(req))
	}
	who.Query = at.query(req)
	if req.isProbe() {
		return s.answer(c, req, b, s.probe(c, req, at, who))
	}
	return s.serveAt(c, req, b, at, who)
}

// beginAppLogin sends the visitor to Kiosc's own pages, to come back with a
// code. A cookie makes sure that this browser is the one that comes back:
// nobody can make others open an app in their name, or take a code away.
func beginAppLogin(req *request, at location) *answer {
	next := at.rest
	if len(next) > maxDeepLink && req.isNavigation() {
		next = returnPath
	}
	browser := cookieValue(req.fields, at.cookieName(browserCookie))
	if len(browser) != browserSize || strings.Trim(browser, browserText) != "" {
		browser = rand.Text()
	}
	to := at.site + OpenPath + at.id + "?browser=" + browserHash(browser) + "&next=" + url.QueryEscape(next)
	a := redirect(http.StatusFound, to)
	if next == returnPath {
		a = keepTarget(to)
	}
	a.header.Add("Set-Cookie", at.cookie(browserCookie, browser, browserLife))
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
func (s *Server) finishAppLogin(c *client, req *request, at location, who Credentials, query string) *answer {
	if req.method != http.MethodGet {
		return failure(req, http.StatusMethodNotAllowed, "This URL only supports GET requests.")
	}
	values, _ := url.ParseQuery(query)
	next := values.Get("next")
	if !isTarget(next) {
		next = "/"
	}
	ctx, cancel := context.WithTimeout(c.run.ctx, redeemTimeout)
	defer cancel()
	if !values.Has("code") && at.prefix != "" { // see toAppOrigin
		if s.isHandedOver(ctx, at.id, who) {
			return redirect(http.StatusFound, at.handover.URL(at.id, next))
		}
		at.rest = next
		return beginAppLogin(req, at)
	}
	next = at.handover.URL(at.id, next)
	browser := cookieValue(req.fields, at.cookieName(browserCookie))
	cookie, life, err := s.cfg.Redeemer.Redeem(ctx, values.Get("code"), at.id, browserHash(browser))
	if err == nil {
		a := redirect(http.StatusFound, next)
		a.header.Add("Set-Cookie", at.cookie(appCookie, cookie, life))
		a.header.Add("Set-Cookie", at.cookie(browserCookie, "", 0))
		a.header.Set("Referrer-Policy", "no-referrer")
		return a
	}
	return s.appLoginFailed(ctx, at.id, who, browser, next, err)
}

// isHandedOver reports whether the app's cookie belongs to a valid session.
func (s *Server) isHandedOver(ctx context.Context, id string, who Credentials) bool {
	if who.App == "" {
		return false
	}
	_, err := s.cfg.Gate.Authorize(ctx, Credentials{App: who.App, Address: who.Address}, id)
	var d *Denial
	return err == nil || errors.As(err, &d) && d.Kind != NotLoggedIn
}

func (s *Server) appLoginFailed(ctx context.Context, id string, who Credentials, browser, next string,
	err error) *answer {
	// Another tab was faster, or the visitor has gone back to the address.
	if s.isHandedOver(ctx, id, who) {
		return redirect(http.StatusFound, next)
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
