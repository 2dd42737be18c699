package proxy

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"
)

var buffers = sync.Pool{New: func() any { b := make([]byte, bufferSize); return &b }}

// serveContainer answers one request to an app below Prefix on the site's origin. separate is set if apps are served
// from Config.Origin.
func (s *Server) serveContainer(c *client, req *request, b body, id, rest string, separate bool) bool {
	at := location{id: id, rest: rest, prefix: Prefix + id}
	moved := separate || s.cfg.Apps != nil
	switch {
	case req.fields.get("Service-Worker") == "script" && (moved || !seversOpeners(req.fields.get("User-Agent"))):
		return s.answer(c, req, b, evictWorker())
	case rest == "" || rest[0] == '?':
		return s.answer(c, req, b, redirect(http.StatusPermanentRedirect, Prefix+id+"/"+rest))
	case !moved || req.isProbe():
	case !separate && token(req.fields) == "":
		return s.answer(c, req, b, redirect(http.StatusTemporaryRedirect, s.cfg.Apps.URL(id, rest)))
	case separate && (token(req.fields) == "" || req.fields.get("Sec-Fetch-Mode") == "navigate"):
		return s.answer(c, req, b, s.toAppOrigin(req, at, s.credentials(req, id)))
	}
	return s.serveWithSession(c, req, b, at)
}

// serveWithSession responds to a request for an app on the site's host, which gets the site's cookies on any port.
func (s *Server) serveWithSession(c *client, req *request, b body, at location) bool {
	who := s.credentials(req, at.id)
	req.visit = authorization{who, at.id}
	who.Query = at.query(req)
	switch {
	case req.isProbe():
		return s.answer(c, req, b, s.probe(c, req, at, who))
	case who.Session+who.Link != "" && who.Token == "" && req.isForeign():
		return s.answer(c, req, b, foreign(req))
	}
	return s.serveAt(c, req, b, at, who)
}

// location is where a request finds an app.
type location struct {
	id     string // of the container
	rest   string // the target behind prefix
	prefix string // what the browser has before it; empty at an app's own host
	site   string // URL of Kiosc's pages; empty on their own origin
	// handover is nil on the site's host.
	handover *handover
}

// forApp is the target that the app is asked for.
func (at location) forApp(t Target) string {
	if t.KeepPrefix {
		return at.prefix + at.rest
	}
	return at.rest
}

// serveAt lets the app answer.
func (s *Server) serveAt(c *client, req *request, b body, at location, who Credentials) bool {
	if target, barred := barredTarget(at.rest); barred && s.cfg.Bar != nil {
		return s.serveBar(c, req, b, at, target, who)
	}
	req.by = byApp
	target, conn, refusal := s.reach(c, req, at, who, false)
	if refusal != nil {
		s.counts.status(byApp, refusal.status)
		return s.answer(c, req, b, refusal)
	}
	s.counts.streams.Inc()
	defer s.counts.streams.Dec()
	target.Address, target.PageLoad = req.address, who.Token == "" && req.isPageLoad()
	s.accessed(target)
	if target.Failover != nil {
		target.Failover.Stay()
	}
	x := &exchange{
		s:      s,
		c:      c,
		req:    req,
		body:   b,
		target: target,
		rest:   at.forApp(target),
		prefix: at.prefix,
		visit:  authorization{who, at.id},
	}
	x.fetchDest = at.fetchDest(req)
	if target.Cookie != "" && at.handover != nil {
		x.cookie = at.cookie(appCookie, target.Cookie, target.CookieLife)
	}
	x.use(conn)
	defer x.end()
	return x.run()
}

// takePlace takes a place in an app where a refusal says that one is free, and tells whether the visitor has it.
func (s *Server) takePlace(ctx context.Context, refusal error) bool {
	var d *Denial
	if !errors.As(refusal, &d) || d.Take == nil {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, redeemTimeout)
	defer cancel()
	err := d.Take(ctx)
	if err != nil {
		s.log.Debug("reserving a seat in an app failed", "error", err)
	}
	return err == nil
}

// logDetail is a value that does not keep the node's log from collapsing repeated messages; see journal.Detail.
type logDetail string

func (logDetail) LogDetail() {}

// reach authorises, counts the exchange in and connects. Its caller counts it
// out again where there was no refusal. waiting is as in Failure.
func (s *Server) reach(c *client, req *request, at location, who Credentials,
	waiting bool) (Target, *backend, *answer) {
	began := time.Now()
	target, err := s.cfg.Gate.Authorize(c.run.ctx, who, at.id)
	if s.takePlace(c.run.ctx, err) {
		target, err = s.cfg.Gate.Authorize(c.run.ctx, who, at.id)
	}
	if err != nil {
		return target, nil, s.denied(req, at, err)
	}
	req.container, req.timing = target.Container, s.newTiming(req, target, began)
	req.timing.end("authorised")
	if refusal := s.admit(c, req, target, authorization{who, at.id}); refusal != nil {
		return target, nil, refusal
	}
	target.Request = req.id
	conn, err := s.connectAny(c.run.ctx, &target, req.isRepeatable())
	req.timing.end("dialled")
	if err != nil {
		s.loads.leave(target.Instance)
		if !errors.Is(err, ErrRefused) {
			s.log.Warn("app is unreachable", "container", at.id, "node", logDetail(target.Node), "request",
				logDetail(req.id.String()), "error", err)
		}
		s.failed(c, target, authorization{who, at.id}, err, waiting)
		return target, nil, s.unreachable(req, target, http.StatusBadGateway, Failure{kindOf(err), err, waiting})
	}
	return target, conn, nil
}

// answer sends an answer of the proxy's own. A request with a body ends the
// connection, which spares reading an upload that nobody wants.
func (s *Server) answer(c *client, req *request, b body, a *answer) bool {
	a.close = !req.keepAlive() || !b.done() || s.draining.Load()
	if req.minor == 0 && !a.close {
		a.header.Set("Connection", "keep-alive")
	}
	a.header.Set(idField, req.id.String())
	if text := req.timing.text(); text != "" {
		a.header.Set("Server-Timing", text)
	}
	req.status = a.status
	s.speak(a, req)
	if a.write(c, req.method) != nil {
		return false
	}
	if a.close && !b.done() {
		c.linger()
	}
	return !a.close
}
