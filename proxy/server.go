// Package proxy is the front door of a manager: it serves the web ports
// and decides, request by request, whether an app in a container or Kiosc's
// own web application answers.
//
// It owns the client connections, their timeouts, the HTTP/1 framing on both
// sides and the rewriting of headers between browser and app. HTTP/2 is
// net/http's; each of its requests goes on to the app as one of HTTP/1.1. The
// package never decides who may see an app (Gate does), never knows how a
// container is reached (Dialer does), and keeps no state between requests.
//
// Invariants: a request whose framing could be read in two ways is answered
// with 400 and its connection closed; no app ever sees a credential of Kiosc
// or an identity header it did not get from the proxy; a response that broke
// off is never made to look complete; memory per exchange does not grow with
// the size of what passes through.
package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/valyala/fasthttp"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/netio"
)

// Prefix is the path under which every app is reached, followed by the
// container's id.
const Prefix = "/containers/proxy/"

const (
	// idleTimeout is how long a connection may wait for a request: longer
	// than browsers and proxies before Kiosc keep theirs (60 s and more).
	idleTimeout = 2 * time.Minute
	// headTimeout is how long a head may take from its first byte, and a TLS
	// handshake; a client that trickles more slowly than this is an attack.
	headTimeout = 10 * time.Second
	// bodyTimeout is how long App waits for the next minBodyProgress bytes of a
	// body, or for its end. A trickling client would otherwise hold memory or an
	// upload slot indefinitely.
	bodyTimeout     = 2 * time.Minute
	minBodyProgress = 256 << 10
	// dialTimeout covers the way over the tunnel and a busy container host.
	dialTimeout = 10 * time.Second
	// answerTimeout is Limits.Answer where that is not set. Some analyses
	// compute for minutes; longer than this few people wait at a page.
	answerTimeout = 10 * time.Minute
	// lingerTimeout is how long an upload is still taken after its answer.
	lingerTimeout = 2 * time.Second

	// maxConns bounds the client connections. An idle one costs about 20 KiB
	// and a proxied one 100 KiB. More than this wait in the listener's backlog.
	maxConns = 8192
	// maxHead is the size of a request head and of trailers, in bytes. Apps
	// set many cookies, and this is more than browsers send.
	maxHead = 64 << 10
	// maxAnswerHead is the size of an app's head with all interim ones before
	// it, in bytes.
	maxAnswerHead = 256 << 10
	// readSize is the read buffer of a client connection. It also bounds one
	// line between chunks.
	readSize = 16 << 10
	// bufferSize is what one direction of an exchange holds at a time. With
	// less, the calls cost more than the bytes.
	bufferSize = 64 << 10
)

// Config holds what a Server works with; Gate, Dialer and App are required.
type Config struct {
	Gate   Gate
	Dialer Dialer
	// App answers everything that is not an app's. Fiber builds its routes
	// only when its method Handler is called, which must have happened. App
	// bounds its request bodies itself and cannot hijack connections; its
	// time limits have no effect.
	App *fasthttp.Server
	// Uploads replaces App for the request targets that IsUpload accepts. It has the same handlers, which read the body
	// themselves. It is optional.
	Uploads  *fasthttp.Server
	IsUpload func(target string) bool
	// SessionCookie is the name of Kiosc's session cookie. Apps see neither it
	// nor any cookie whose name begins with kiosc_.
	SessionCookie string
	// LinkCookie begins the names of the cookies of those who have opened a
	// link to an app, before the container's id; empty for none. It must begin
	// with kiosc_, behind __Host- or not.
	LinkCookie string
	// MovedToken tells whether a text is an API token of Kiosc's without its prefix. It opens no app, and no app gets
	// to see it. nil where there are none.
	MovedToken func(text string) bool
	// TrustedProxies are where proxies in front of Kiosc connect from. They
	// alone are believed who their clients are: by X-Forwarded-For, -Proto and
	// -Host, which they must set themselves.
	TrustedProxies []netip.Prefix
	// Site is the address of Kiosc's own pages; nil where nobody has said.
	Site *url.URL
	// Apps gives each app a host of its own; nil for none. Redeemer is needed
	// with it.
	Apps     *AppHosts
	Redeemer Redeemer
	// Origin serves all apps from one other origin; nil for none, and with Apps. If it has its own host name, it needs
	// Redeemer.
	Origin *AppOrigin
	// IsSitePath reports whether a path may be one of App's, so that Origin redirects browsers there. It is optional.
	IsSitePath func(path string) bool
	// Misrouted is called if an app's page on Origin requests a path outside the app. It must not wait, and is optional.
	Misrouted func(container, user, request string)
	// Limits are those of now, which hold for each app by itself. nil sets none.
	Limits func() Limits
	// Grace is how long requests under way may go on when Serve stops; with 0 they are cut off at once.
	Grace time.Duration
	// EndStreams has App end its event streams, which it is to do within a second. It is called once, when Serve stops.
	// nil for an App without any.
	EndStreams func()
	// Explain says in sentences on the page that a visitor gets instead of an app's answer why there is none, or what
	// to do; empty for nothing. nil where nobody does.
	Explain func(Target, Failure) msg.Text
	// Remedy returns a link that replaces "Retry" on that page, or an empty URL. It is optional.
	Remedy func(Target) (link string, label msg.Text)
	// Identify describes the user who gets a page of the proxy instead of a container's app. It is optional.
	Identify func(who Credentials, container string) Sender
	// Language selects a language from the user's setting, which may be empty, and Accept-Language; nil for English.
	Language func(setting, accept string) Language
	// Bar makes the page that has an app below a bar. nil where apps have none.
	Bar Bar
	// Accessed is told of each request that is let to an app, and of what
	// browsers send over an upgraded connection, but not of pings. It must not
	// wait. nil where nobody asks.
	Accessed func(Target)
	// GoingAway reports whether an instance is being stopped or has lost its host. Its WebSockets then end with a
	// close frame; otherwise they end as the app ends them. It is optional.
	GoingAway func(Target) bool
	// Failed is told of each request of somebody who may open the app, and who
	// got no answer of it. It must not wait. nil where nobody asks.
	Failed func(Target, Failure)
	// Traced is told of each request that has ended. It must not wait. nil where nobody asks.
	Traced func(Trace)
	Logger *slog.Logger // nil discards
}

// Server is the front door; use New. Its methods may be called by many
// goroutines at once.
type Server struct {
	cfg                 Config
	log                 *slog.Logger
	stall, bodyWait     time.Duration
	firstCall, lastCall time.Duration
	slots               chan struct{} // one taken for each connection
	asking              atomic.Int64  // requests whose answers have not begun
	crowd               int64         // more of these keep all processors busy
	draining            atomic.Bool
	pool                pool
	pipes               pipes
	loads               loads
	turns               turns
	// counts are for operators.
	counts *counts
}

// New returns a Server for the given parts.
func New(cfg Config) *Server {
	log := cfg.Logger
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	if cfg.Limits == nil {
		cfg.Limits = func() Limits { return Limits{} }
	}
	if cfg.EndStreams == nil {
		cfg.EndStreams = func() {}
	}
	return &Server{
		cfg:       cfg,
		log:       log,
		stall:     stallTimeout,
		bodyWait:  bodyTimeout,
		lastCall:  lastCall,
		firstCall: firstCall,
		slots:     make(chan struct{}, maxConns),
		crowd:     int64(runtime.GOMAXPROCS(0)),
		loads:     loads{limit: maxTurn},
		turns:     turns{limit: maxTurn, of: map[string]*queue{}},
		counts:    newCounts(),
	}
}

func (s *Server) accessed(t Target) {
	if s.cfg.Accessed != nil {
		s.cfg.Accessed(t)
	}
}

// client is one connection from a browser, or one request of a connection with
// HTTP/2.
type client struct {
	net.Conn
	br  *bufio.Reader
	run *run
	tls *tls.Conn // nil for plain HTTP

	address string // of the other end, without its port
	trusted bool   // the other end is a proxy that is believed
	appPort bool   // the connection came to the listener of Config.Origin

	ready   time.Time   // when it could bring its first request
	asked   atomic.Bool // it has brought one
	waits   atomic.Bool // for a request
	streams bool        // without an end, see doing
	watcher *time.Timer // has watched watch; nil before the first exchange
	watched *exchange

	mu    sync.Mutex
	app   *backend      // nil while it is none of its own
	visit authorization // to app
}

// Drain says that clients should go elsewhere: each answer from now on ends its connection. Call it some time before
// Serve is stopped, so that no request comes on a connection that is just being closed.
func (s *Server) Drain() { s.draining.Store(true) }

// Serve accepts connections from ln, plain or of crypto/tls, until ctx ends, which is no error. Then it closes ln, lets
// requests under way end for as long as Config.Grace, and ends what has no end of its own, WebSockets and event
// streams, after the last of them. It returns when every goroutine that it started has ended. Call it once.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	base, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	r := newRun(base, min(s.lastCall, s.cfg.Grace), min(s.firstCall, s.cfg.Grace), &s.draining)
	stop := context.AfterFunc(ctx, func() {
		s.Drain()
		r.endAccepting(ln)
	})
	defer stop()
	var rechecks sync.WaitGroup
	rechecks.Go(func() { s.recheck(base, r) })
	appsCtx, stopApps := context.WithCancel(ctx)
	var apps sync.WaitGroup
	apps.Go(func() { s.acceptApps(appsCtx, r) })
	err := s.accept(ctx, ln, r, false)
	_ = ln.Close()
	stopApps()
	apps.Wait()
	r.finish(s.cfg.Grace, cancel, s.cfg.EndStreams)
	rechecks.Wait()
	s.pool.clear()
	s.pipes.clear()
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// takeSlot waits until there may be another connection; it answers false where ctx ends before.
func (s *Server) takeSlot(ctx context.Context) bool {
	select {
	case s.slots <- struct{}{}:
		return true
	default:
	}
	select {
	case s.slots <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// acceptApps accepts connections on the listener of Config.Origin, once that has one, until ctx ends.
func (s *Server) acceptApps(ctx context.Context, r *run) {
	if s.cfg.Origin == nil {
		return
	}
	select {
	case <-ctx.Done():
	case ln := <-s.cfg.Origin.listener:
		defer ln.Close()
		defer context.AfterFunc(ctx, func() { r.endAccepting(ln) })()
		if err := s.accept(ctx, ln, r, true); ctx.Err() == nil {
			s.log.Error("the port for apps has closed", "error", err)
		}
	}
}

func (s *Server) accept(ctx context.Context, ln net.Listener, r *run, appPort bool) error {
	retries, failures := backoff.Policy{First: 5 * time.Millisecond, Max: time.Second}, 0
	for {
		if !s.takeSlot(ctx) {
			return ctx.Err()
		}
		conn, err := ln.Accept()
		if err == nil {
			failures = 0
			// A stop must wait for this connection even if its goroutine has not started yet.
			c := &client{Conn: netio.Of(conn), run: r, appPort: appPort}
			r.enter(c, doing{phase: busy})
			r.wg.Go(func() {
				defer func() { <-s.slots }()
				s.serveConn(c)
			})
			continue
		}
		<-s.slots
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) { // after the last call, its deadline
			return err
		}
		failures++
		delay := retries.Delay(failures)
		// Running out of descriptors passes; giving up would not bring them back.
		s.log.Warn("accepting a connection failed", "error", err, "retry", delay)
		if backoff.Sleep(ctx, delay) != nil {
			return err
		}
	}
}

// attach says to which app the connection speaks and for whom, so that the end
// of the grace period and of the access end that as well.
func (c *client) attach(app *backend, v authorization) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.app, c.visit = app, v
	if app != nil && c.run.ctx.Err() != nil {
		app.kill()
	}
}

func (c *client) killApp() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.app != nil {
		c.app.kill()
	}
}

// abort closes the connection below TLS, whose own Close may wait for a peer.
func (c *client) abort() { _ = c.transport().Close() }

func (c *client) transport() net.Conn {
	if t, ok := c.Conn.(*tls.Conn); ok {
		return t.NetConn()
	}
	return c.Conn
}

// reset ends the connection in a way that cannot be taken for the orderly end
// of a body which lasts until the connection closes.
func (c *client) reset() {
	if t, ok := c.transport().(interface{ SetLinger(seconds int) error }); ok {
		_ = t.SetLinger(0)
	}
	c.abort()
}

func (s *Server) serveConn(c *client) {
	r, conn := c.run, c.Conn
	deepen()
	c.address, c.trusted = peer(conn, s.cfg.TrustedProxies)
	c.endStalls(s.stall)
	defer func() {
		_ = conn.Close()
		r.leave(c)
		s.notePanic(recover())
	}()
	if t, ok := conn.(*tls.Conn); ok {
		c.tls = t
		_ = conn.SetDeadline(time.Now().Add(headTimeout))
		if err := t.HandshakeContext(r.ctx); err != nil {
			explainTLS(err)
			return
		}
		if t.ConnectionState().NegotiatedProtocol == ChallengeProtocol {
			return
		}
		_ = conn.SetDeadline(time.Time{})
		if t.ConnectionState().NegotiatedProtocol == http2 {
			s.serveHTTP2(c)
			return
		}
	}
	c.br = readers.Get().(*bufio.Reader)
	c.br.Reset(conn)
	c.ready = time.Now()
	for s.serveOne(c) {
	}
	c.br.Reset(nil) // not where a panic has left others behind who read
	readers.Put(c.br)
}

// readers are those of client connections, for the next one.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, readSize) }}

// deepen gives a goroutine at once the stack that an exchange needs. Else it would double and be copied four times
// while a fresh connection waits.
//
//go:noinline
func deepen() {
	var room [14 << 10]byte
	runtime.KeepAlive(&room)
}

// letOthers lets others go first who are ready, while there is a crowd. What is waited for has often come until then,
// which spares a try to read it, and being woken.
func (s *Server) letOthers() {
	if s.asking.Load() > s.crowd {
		runtime.Gosched()
	}
}

// notePanic logs what recover has returned.
func (s *Server) notePanic(p any) {
	if p != nil {
		s.log.Error("serving a connection panicked", "panic", p, "stack", string(debug.Stack()))
	}
}

// explainTLS answers a client that speaks plain HTTP where TLS is spoken.
func explainTLS(err error) {
	var plain tls.RecordHeaderError
	if !errors.As(err, &plain) || plain.Conn == nil {
		return
	}
	switch method := string(plain.RecordHeader[:]); {
	case strings.HasPrefix(method, "GET "), strings.HasPrefix(method, "HEAD "), strings.HasPrefix(method, "POST "),
		method == "OPTIO":
		_, _ = io.WriteString(plain.Conn, "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain\r\n\r\nThis port "+
			"requires TLS. Use https:// in the URL.\n")
	}
}

// serveOne waits for a request and answers it; it reports whether the
// connection can carry another one.
func (s *Server) serveOne(c *client) bool {
	c.run.await(c)
	s.letOthers()
	if _, err := c.br.Peek(1); err != nil {
		return false
	}
	c.waits.Store(false)
	c.asked.Store(true)
	var err error
	text := headAhead(c.br)
	if text == "" {
		_ = c.SetReadDeadline(time.Now().Add(headTimeout))
		text, err = readHead(c.br)
	}
	var req *request
	if err == nil {
		req, err = parseHead(text)
	}
	var bad *badRequest
	if errors.As(err, &bad) {
		s.refuse(c, bad)
		return false
	}
	if err != nil {
		return false
	}
	return s.serve(c, req)
}

// serve answers a request; it reports whether the connection can carry another
// one.
func (s *Server) serve(c *client, req *request) bool {
	separate := s.cfg.Origin.Enabled()
	forApps := c.appPort || separate && s.cfg.Origin.claims(c, req)
	s.locate(c, req)
	if !forApps {
		s.believePage(req)
	}
	defer s.logged(req)()
	defer s.traced(c, req)()
	body := req.body(c.br)
	if !body.done() {
		_ = c.SetReadDeadline(time.Time{})
	}
	if separate {
		if refusal := s.withoutShadows(req); refusal != nil {
			return s.answer(c, req, body, refusal)
		}
	}
	if forApps {
		return s.serveAppOrigin(c, req, body, separate)
	}
	if id, ours := s.cfg.Apps.lookUp(req.host); ours {
		return s.serveAppHost(c, req, body, id)
	}
	if id, rest, ok := split(req.target); ok {
		return s.serveContainer(c, req, body, id, rest, separate)
	}
	if separate && s.isChangeByApp(req) {
		return s.answer(c, req, body, foreign(req))
	}
	return s.serveApp(c, req, body)
}

// refuse answers a request that was not understood.
func (s *Server) refuse(c *client, bad *badRequest) {
	s.log.Debug("request rejected", "reason", bad.reason, "remote", c.RemoteAddr().String())
	a := s.withoutCookies(c, bad.head)
	if a == nil {
		a = newAnswer(bad.status)
		a.json(msg.New("%s: %s", http.StatusText(bad.status), bad.reason))
	}
	a.close = true
	if a.write(c, http.MethodGet) == nil {
		c.linger()
	}
}

// linger ends the connection so that an answer sent before all of the request
// was read arrives: closing with unread bytes would reset the connection, and
// the client could lose what it was just sent.
func (c *client) linger() {
	if _, ends := c.Conn.(*stream); ends {
		return // by itself, with its answer
	}
	c.closeWrite()
	_ = c.SetReadDeadline(time.Now().Add(lingerTimeout))
	_, _ = io.Copy(io.Discard, c.br)
	_ = c.Close()
}
