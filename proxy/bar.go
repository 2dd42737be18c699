package proxy

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// barPath is taken from every app's own paths. The page there has the app in a frame below a bar. It is of the app's
// own origin, so that the frame may be of it, cookies come along, and the page can follow where the app goes.
const barPath = "/.kiosc/bar"

// Bar makes the page that has an app below a bar. The app's scripts can read it and write to it, so nothing is in it
// that gives a right.
type Bar func(Barred) (html []byte, contentPolicy string)

// Barred is an app that its visitor opens below a bar.
type Barred struct {
	Target
	// Frame is the address of the app, without a host. Base is what all of the app's addresses begin with.
	Frame, Base string
	// Site is the address of Kiosc's own pages, if the app has another origin; else empty.
	Site string
	// Languages are those that the browser asks for.
	Languages string
}

// barredTarget returns what the page with a bar shows of an app, if a target is such a page's.
func barredTarget(rest string) (target string, ok bool) {
	path, query, _ := strings.Cut(rest, "?")
	if path != barPath {
		return "", false
	}
	values, _ := url.ParseQuery(query)
	target = values.Get("to")
	u, err := url.Parse(target)
	leaves := func(part string) bool { return part == ".." || strings.Contains(part, `\`) }
	if err != nil || !isTarget(target) || strings.HasPrefix(target, "//") || strings.HasPrefix(u.Path, barPath) ||
		slices.ContainsFunc(strings.Split(u.Path, "/"), leaves) {
		target = "/"
	}
	// The rest of the query is the app's.
	pairs := slices.DeleteFunc(strings.Split(query, "&"), func(pair string) bool {
		return pair == "" || strings.HasPrefix(pair, "to=")
	})
	if len(pairs) > 0 {
		separator := "?"
		if strings.Contains(target, "?") {
			separator = "&"
		}
		target += separator + strings.Join(pairs, "&")
	}
	return target, true
}

// serveBar answers with the page that has an app below a bar.
func (s *Server) serveBar(c *client, req *request, b body, at location, target string, who Credentials) bool {
	if req.method != http.MethodGet && req.method != http.MethodHead {
		return s.answer(c, req, b, failure(req, http.StatusMethodNotAllowed, "This URL only supports GET requests."))
	}
	t, err := s.cfg.Gate.Authorize(c.run.ctx, who, at.id)
	if s.takePlace(c.run.ctx, err) {
		t, err = s.cfg.Gate.Authorize(c.run.ctx, who, at.id)
	}
	if err != nil {
		return s.answer(c, req, b, s.denied(req, at, err))
	}
	of := Barred{
		Target:    t,
		Frame:     at.prefix + target,
		Base:      at.prefix + "/",
		Site:      at.site,
		Languages: req.fields.list("Accept-Language"),
	}
	a := newAnswer(http.StatusOK)
	var policy string
	a.body, policy = s.cfg.Bar(of)
	a.header.Set("Content-Type", "text/html; charset=utf-8")
	a.header.Set("Content-Security-Policy", policy)
	a.header.Set("X-Content-Type-Options", "nosniff")
	a.header.Set("Referrer-Policy", "no-referrer") // or what it leads to would look like the app's doing
	return s.answer(c, req, b, a)
}
