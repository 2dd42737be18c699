package proxy

import (
	"net/http"
	"net/url"
	"slices"
	"strings"

	"kiosc/cluster/msg"
)

const (
	// OriginCheckPath lets a page of the site find out whether its browser reaches the apps' origin.
	OriginCheckPath = "/.kiosc/origin"
	// misroutedPath is reserved in every app. It explains a request that has left the app's path.
	misroutedPath = "/.kiosc/misrouted"
)

// serveAppOrigin responds to a request for the apps' origin. It never passes one to Config.App.
func (s *Server) serveAppOrigin(c *client, req *request, b body, enabled bool) bool {
	origin := s.cfg.Origin
	site := origin.site(req)
	if public := origin.configured.Load(); public != nil && req.fields.get("Origin") == public.String() {
		req.scheme, req.host = public.Scheme, public.Host // as in believePage
	}
	id, rest, isApp := split(req.target)
	switch {
	case !isApp:
		return s.answer(c, req, b, s.outsideApps(c, req, site))
	case !enabled: // bookmarks still work after the origin is turned off
		return s.answer(c, req, b, redirect(http.StatusTemporaryRedirect, site+req.target))
	case rest == "" || rest[0] == '?':
		return s.answer(c, req, b, redirect(http.StatusPermanentRedirect, Prefix+id+"/"+rest))
	}
	at := location{id: id, rest: rest, prefix: Prefix + id, site: site, handover: origin.handover}
	if query, ok := strings.CutPrefix(rest, misroutedPath+"?"); ok && at.handover != nil {
		values, _ := url.ParseQuery(query)
		return s.answer(c, req, b, s.misrouted(c, req, id, at.credentials(req), values.Get("path")))
	}
	if at.handover != nil {
		return s.serveHandedOver(c, req, b, at)
	}
	return s.serveWithSession(c, req, b, at)
}

// outsideApps responds to a request for a path of the apps' origin that belongs to no app.
func (s *Server) outsideApps(c *client, req *request, site string) *answer {
	path, _, _ := strings.Cut(req.target, "?")
	if path == OriginCheckPath {
		a := newAnswer(http.StatusOK)
		a.header.Set("Access-Control-Allow-Origin", "*")
		a.json("This URL serves apps.")
		return a
	}
	if req.isNavigation() && s.cfg.IsSitePath != nil && s.cfg.IsSitePath(path) {
		return redirect(http.StatusFound, site+req.target) // apps and error pages link to the site by path
	}
	_, page, ours := req.splitURL(req.fields.get("Referer"))
	id, _, fromApp := split(page)
	switch {
	case !ours || !fromApp || isAskedByBrowsers(path):
		return noApp(req)
	case s.cfg.Origin.handover != nil: // the browser sends the app's cookie only below the app's path
		return redirect(http.StatusTemporaryRedirect, Prefix+id+misroutedPath+"?path="+url.QueryEscape(path))
	}
	return s.misrouted(c, req, id, s.credentials(req, id), path)
}

// isAskedByBrowsers reports whether browsers request a path on their own, whatever page they show.
func isAskedByBrowsers(path string) bool {
	return slices.ContainsFunc([]string{"/favicon.ico", "/apple-touch-icon", "/.well-known/"},
		func(prefix string) bool { return strings.HasPrefix(path, prefix) })
}

// misrouted explains that an app's page has requested a path outside the app, and reports it for the app's log.
func (s *Server) misrouted(c *client, req *request, id string, who Credentials, path string) *answer {
	t, err := s.cfg.Gate.Authorize(c.run.ctx, who, id)
	if err != nil || t.UserUUID == "" || !isTarget(path) {
		return noApp(req)
	}
	if s.cfg.Misrouted != nil {
		s.cfg.Misrouted(t.Container, t.User, req.method+" "+path)
	}
	req.visit = authorization{who, id}
	return failure(req, http.StatusNotFound, msg.New("The app “%s” linked to %s, which is outside its URL. Ask the "+
		"app's maintainer to set its base URL to %s%s/.", t.Title, path, Prefix, id))
}

func noApp(req *request) *answer {
	return failure(req, http.StatusNotFound, "No app exists at this URL.")
}

// toAppOrigin redirects a request for an app from the site to the apps' origin.
func (s *Server) toAppOrigin(req *request, at location, who Credentials) *answer {
	origin := s.cfg.Origin
	to := origin.URL(req.scheme, req.host)
	switch {
	case to == "":
		return failure(req, http.StatusServiceUnavailable, "The port for apps is not open. Contact an administrator.")
	case origin.handover != nil && who.Session+who.Link != "" && req.method == http.MethodGet && req.isFromProgram():
		// Only browsers begin the handover automatically.
		return redirect(http.StatusTemporaryRedirect, origin.handover.URL(at.id, appLoginPath+"?next="+
			url.QueryEscape(at.rest)))
	}
	return redirect(http.StatusTemporaryRedirect, to+req.target)
}

// isFromProgram reports whether a plain request comes from a client such as curl.
func (r *request) isFromProgram() bool {
	return !r.isNavigation() && r.fields.get("Sec-Fetch-Site") == "" && r.fields.get("Upgrade") == ""
}

// isChangeByApp reports whether a page of the apps' origin sends the site a WebSocket or a request that changes
// something. Browsers add the site's cookies to both.
func (s *Server) isChangeByApp(req *request) bool {
	if !req.isForeign() || token(req.fields) != "" {
		return false
	}
	origin := req.fields.get("Origin")
	return req.fields.get("Sec-Fetch-Site") == "same-site" ||
		origin != "" && strings.EqualFold(origin, s.cfg.Origin.URL(req.scheme, req.host))
}

// evictingWorker replaces a service worker that an app registered on the site's origin. A redirect or an error would
// only fail the update, and the old worker would keep serving the app's pages there. A new registration
// fails.
const evictingWorker = `if (!registration.active) throw new Error("Service workers need a separate origin for apps. " +
	"Ask an administrator to turn on KIOSC_SEPARATE_APP_ORIGIN.");
addEventListener("install", () => skipWaiting());
addEventListener("activate", (event) => event.waitUntil((async () => {
	await registration.unregister();
	for (const page of await clients.matchAll({type: "window"})) page.navigate(page.url).catch(() => {});
})()));
`

func evictWorker() *answer {
	a := newAnswer(http.StatusOK)
	a.header.Set("Content-Type", "text/javascript")
	a.header.Set("Clear-Site-Data", `"cache"`) // "storage" would also delete what users have saved in apps
	a.body = []byte(evictingWorker)
	return a
}
