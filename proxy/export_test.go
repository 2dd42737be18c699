package proxy

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strconv"
	"time"
)

// Limit replaces the number of connections.
func (s *Server) Limit(conns int) { s.slots = make(chan struct{}, conns) }

// Socket is the way to a browser over a WebSocket, with what ends it in order.
func Socket(to net.Conn) (way io.Writer, part func()) {
	s := newSocket(&client{Conn: to})
	return s, s.part
}

// Stall replaces how long a client may take nothing.
func (s *Server) Stall(limit time.Duration) { s.stall = limit }

// BodyWait replaces how long App waits for MinBodyProgress bytes of a body.
func (s *Server) BodyWait(limit time.Duration) { s.bodyWait = limit }

// MinBodyProgress is how much of a body must arrive within that time.
const MinBodyProgress = minBodyProgress

// LastCall replaces how long a stop waits for new connections and requests.
func (s *Server) LastCall(limit time.Duration) { s.firstCall, s.lastCall = limit, limit }

// Patience replaces how long a request waits for its turn.
func (s *Server) Patience(limit time.Duration) { s.turns.limit, s.loads.limit = limit, limit }

// WatchAt is Watch with a test's own ticks.
func (c *Certificate) WatchAt(ctx context.Context, ticks <-chan time.Time) { c.watch(ctx, ticks) }

// AtOnce is how many have theirs at a time, for each address.
const AtOnce = atOnce

// ScopeCookie and ScopeURL let fuzz targets reach the rules for responses.
func ScopeCookie(v, prefix string) string {
	return New(Config{SessionCookie: "kiosc_session"}).scopeCookie(v, prefix)
}

func ScopeURL(v, host, prefix string) string {
	return (&exchange{req: &request{host: host}, prefix: prefix}).scopeURL(v)
}

// Overreaching and Identifying list the fields that don't pass, for the test of their documentation.
func Overreaching() []string { return slices.Collect(maps.Keys(overreaching)) }

func Identifying() []string { return identifying }

// ParseHead lets the fuzz target compare the strict check with net/http.
func ParseHead(raw []byte) (method, host string, length int64, err error) {
	r, err := parseHead(string(raw))
	if err != nil {
		return "", "", 0, err
	}
	return r.method, r.host, r.length, nil
}

// PlainReply reads a head without net/http, if it can. The answer has no body then.
func PlainReply(raw []byte) (answer *http.Response, ok bool) {
	r, ok := plainReply(bufio.NewReader(bytes.NewReader(raw)))
	answer = &http.Response{
		StatusCode:    r.status,
		Status:        strconv.Itoa(r.status) + " " + r.reason,
		Header:        http.Header{},
		ContentLength: r.length,
		Close:         r.close,
	}
	for _, f := range r.fields {
		answer.Header.Add(f.name, f.value)
	}
	return answer, ok
}

// Batching turns batching on below a connection from ListenTLS, as HTTP/2 does. pending reports whether a batch is
// unsent, and blocks while a write does.
func Batching(conn net.Conn) (pending func() bool, wait func()) {
	c := conn.(*tls.Conn).NetConn().(*batchConn)
	return func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.batch != nil
	}, c.start()
}
