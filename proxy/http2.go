package proxy

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"sync"
)

// http2 is what client and server call HTTP/2 when they agree on it.
const http2 = "h2"

const (
	// maxStreams is how many requests a connection with HTTP/2 may have under way: enough for many windows with events.
	maxStreams = 100
	// maxFields is how large the fields of a head may be with HTTP/2, in bytes and 32 for each. Beyond maxHead they are
	// refused, but are read so that withoutCookies can help. A client gets the manager to hold five times maxStreams of
	// them at most.
	maxFields = 256 << 10
)

// shared is a connection with HTTP/2. The protocol is net/http's. Each request goes on as one in HTTP/1.1 that has a
// connection of its own, a stream, so that all rules hold for it.
type shared struct {
	s    *Server
	c    *client
	slot chan struct{} // the connection's own, for one request

	mu       sync.Mutex
	ended    bool
	requests sync.WaitGroup
}

// serveHTTP2 answers requests until the connection ends.
func (s *Server) serveHTTP2(c *client) {
	h := &shared{s: s, c: c, slot: make(chan struct{}, 1)}
	if below, ok := c.transport().(*batchConn); ok {
		defer below.start()()
	}
	ended := make(chan struct{})
	server := &http.Server{
		Handler:        h,
		MaxHeaderBytes: maxFields,
		IdleTimeout:    idleTimeout,
		HTTP2:          &http.HTTP2Config{MaxConcurrentStreams: maxStreams},
		ConnState: func(_ net.Conn, state http.ConnState) {
			if state == http.StateClosed {
				close(ended)
			}
		},
		ErrorLog: slog.NewLogLogger(s.log.Handler(), slog.LevelDebug), // of what clients do wrong
	}
	_ = server.Serve(&single{conn: c.Conn}) // returns at once, as there is no other connection
	c.run.enter(c, doing{goAway: func() { _ = server.Shutdown(c.run.ctx) }})
	<-ended
	h.mu.Lock()
	h.ended = true
	h.mu.Unlock()
	h.requests.Wait()
}

// single is a listener that has one connection to give.
type single struct{ conn net.Conn }

func (l *single) Accept() (net.Conn, error) {
	conn := l.conn
	if conn == nil {
		return nil, net.ErrClosed
	}
	l.conn = nil
	return conn, nil
}

func (l *single) Close() error   { return nil }
func (l *single) Addr() net.Addr { return nil }

// enter counts a request in, unless the connection has ended before it began.
func (h *shared) enter() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !h.ended {
		h.requests.Add(1)
	}
	return !h.ended
}

// takeSlot waits until there may be another request, and returns from where its slot was taken; nil if the client
// leaves before. All but one of a connection take the place of another connection.
func (h *shared) takeSlot(ctx context.Context) chan struct{} {
	select {
	case h.slot <- struct{}{}:
		return h.slot
	default:
	}
	select {
	case h.slot <- struct{}{}:
		return h.slot
	case h.s.slots <- struct{}{}:
		return h.s.slots
	case <-ctx.Done():
		return nil
	}
}

func (h *shared) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	deepen()
	if !h.enter() {
		return
	}
	defer h.requests.Done()
	slot := h.takeSlot(r.Context())
	if slot == nil {
		return
	}
	defer func() { <-slot }()
	if !h.serve(newStream(h, w, r)) {
		panic(http.ErrAbortHandler) // so that nobody takes the answer for a whole one
	}
}

// serve answers a request; it reports whether the answer is whole.
func (h *shared) serve(st *stream) (whole bool) {
	c := &client{Conn: st, run: h.c.run, tls: h.c.tls, address: h.c.address, trusted: h.c.trusted,
		appPort: h.c.appPort}
	c.br = bufio.NewReaderSize(st, st.readSize())
	defer func() {
		whole = st.end()
		c.run.leave(c)
		h.s.notePanic(recover())
	}()
	c.run.enter(c, doing{phase: busy})
	req, err := fromHTTP2(st.request)
	var bad *badRequest
	if errors.As(err, &bad) {
		h.s.refuse(c, bad)
		return
	}
	h.s.serve(c, req)
	return
}

// fromHTTP2 reads a request as if it had come in HTTP/1.1, so that the same check decides about it.
func fromHTTP2(r *http.Request) (*request, error) {
	head := appendHeadOf(make([]byte, 0, 4<<10), r) // on the stack
	if len(head) > maxHead {
		return nil, tooLarge(bytes.Clone(head[:maxHead]))
	}
	req, err := parseHead(string(head))
	if err == nil && req.length != r.ContentLength {
		err = malformed("the Content-Length does not match the body")
	}
	return req, err
}

// appendHeadOf appends the head of a request in HTTP/1.1. Cookies come last, so that a truncated head still identifies
// its sender.
func appendHeadOf(b []byte, r *http.Request) []byte {
	b = append(append(append(append(b, r.Method...), ' '), r.RequestURI...), " HTTP/1.1\r\n"...)
	if hosts := r.Header["Host"]; len(hosts) != 1 || hosts[0] != r.Host { // else it is among the fields
		b = appendField(b, "Host", r.Host)
	}
	for name, values := range r.Header {
		for _, v := range values {
			if name != "Cookie" {
				b = appendField(b, name, v)
			}
		}
	}
	for name := range r.Trailer {
		b = appendField(b, "Trailer", name)
	}
	if r.ContentLength == chunked {
		b = appendField(b, "Transfer-Encoding", "chunked")
	}
	for _, v := range r.Header["Cookie"] {
		b = appendField(b, "Cookie", v)
	}
	return append(b, "\r\n"...)
}
