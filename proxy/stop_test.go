package proxy_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// stopping is a server before apps that a test controls, and what stops it.
type stopping struct {
	*proxy.Server
	t       *testing.T
	addr    string
	stop    context.CancelFunc
	stopped chan error
	// An app at /wait enters and is released by a test.
	entered, release chan struct{}
	// told is how an app's WebSocket has ended.
	told chan error
}

func newStopping(t *testing.T, grace time.Duration, secret *tls.Config) *stopping {
	s := &stopping{
		t:       t,
		stopped: make(chan error, 1),
		entered: make(chan struct{}),
		release: make(chan struct{}),
		told:    make(chan error, 1),
	}
	backend := httptest.NewServer(s)
	t.Cleanup(backend.Close)
	events := make(chan struct{})
	app := fiberApp(events)
	app.Handler()
	s.Server = proxy.New(proxy.Config{
		Gate:       gate(allow),
		Dialer:     dialTo(backend.Listener.Addr().String()),
		App:        app.Server(),
		Grace:      grace,
		EndStreams: func() { close(events) },
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.addr = ln.Addr().String()
	if secret != nil {
		ln = proxy.ListenTLS(ln.(*net.TCPListener), secret, nil)
	}
	ctx, cancel := context.WithCancel(t.Context())
	s.stop = cancel
	go func() { s.stopped <- s.Serve(ctx, ln) }()
	t.Cleanup(func() {
		cancel()
		require.NoError(t, <-s.stopped)
		s.stopped <- nil
	})
	return s
}

func (s *stopping) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/wait":
		_, _ = io.Copy(io.Discard, r.Body) // or a lost connection wouldn't be noticed
		s.entered <- struct{}{}
		select {
		case <-s.release:
			fmt.Fprint(w, "done")
		case <-r.Context().Done():
		}
	case "/ws":
		c, err := websocket.Accept(w, r, nil)
		if err != nil {
			return
		}
		defer c.CloseNow()
		for err == nil {
			var kind websocket.MessageType
			var message []byte
			if kind, message, err = c.Read(r.Context()); err == nil {
				err = c.Write(r.Context(), kind, message)
			}
		}
		s.told <- err
	case "/events":
		w.Header().Set("Content-Type", "text/event-stream; charset=utf-8")
		fmt.Fprint(w, "data: 1\n\n")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	}
}

func (s *stopping) ended() bool {
	select {
	case err := <-s.stopped:
		s.stopped <- err
		return true
	default:
		return false
	}
}

// waitEnded waits for the end of Serve, which takes less than its limits.
func (s *stopping) waitEnded() {
	s.t.Helper()
	select {
	case err := <-s.stopped:
		s.stopped <- err
		require.NoError(s.t, err)
	case <-time.After(20 * time.Second):
		require.FailNow(s.t, "the server goes on")
	}
}

// refused waits until nobody can connect any more.
func (s *stopping) refused() {
	s.t.Helper()
	require.Eventually(s.t, func() bool {
		c, err := net.Dial("tcp", s.addr)
		if err == nil {
			c.Close()
		}
		return err != nil
	}, 10*time.Second, 10*time.Millisecond)
}

func TestDrain_EndsConnectionsWithTheirAnswers(t *testing.T) {
	s := newStopping(t, time.Minute, nil)
	paths := map[string]string{"an app": base + "/none", "Kiosc": "/page", "the proxy itself": base}
	open := map[string]*conn{}
	for name, path := range paths {
		open[name] = dial(t, s.addr)
		open[name].send(get(path))
		got, _ := open[name].response("GET")
		require.False(t, got.Close, name)
	}
	s.Drain()
	for name, path := range paths {
		for _, c := range []*conn{open[name], dial(t, s.addr)} {
			c.send(get(path))
			got, _ := c.response("GET")
			require.True(t, got.Close, name)
			c.closed()
		}
	}
}

func TestStop_AnswersWhatIsUnderWay(t *testing.T) {
	s := newStopping(t, time.Minute, nil)
	idle, again, fresh, active := dial(t, s.addr), dial(t, s.addr), dial(t, s.addr), dial(t, s.addr)
	for _, c := range []*conn{idle, again} {
		c.send(get("/"))
		c.response("GET")
	}
	active.send(get(base + "/wait"))
	<-s.entered
	closes := func(c *conn, path string) bool {
		t.Helper()
		c.send(get(path))
		got, body := c.response("GET")
		require.Equal(t, "fiber "+path, body)
		return got.Close
	}
	s.stop()
	for ctx := within(t); !closes(again, "/last"); { // the server notices the stop asynchronously
		require.NoError(t, ctx.Err(), "the server keeps connections open")
	}
	idle.closed()
	require.True(t, closes(fresh, "/first")) // as from afar, or from a busy machine
	s.refused()
	require.False(t, s.ended())
	s.release <- struct{}{}
	_, body := active.response("GET")
	require.Equal(t, "done", body)
	active.closed()
	s.waitEnded()
}

// lateListener returns connections whose goroutines stall at first, as on a busy machine.
type lateListener struct {
	net.Listener
	accepted, resume chan struct{}
}

func (l *lateListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	close(l.accepted)
	return &lateConn{c, l.resume}, nil
}

type lateConn struct {
	net.Conn
	resume chan struct{}
}

func (c *lateConn) RemoteAddr() net.Addr {
	select {
	case <-c.resume:
	case <-time.After(200 * time.Millisecond):
	}
	return c.Conn.RemoteAddr()
}

func TestStop_AnswersTheLastAcceptedConnection(t *testing.T) {
	app := httpApp(t, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "done") })
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	ln := &lateListener{tcp, make(chan struct{}), make(chan struct{})}
	stop := runServer(t, proxy.New(proxy.Config{
		Gate: gate(allow),
		Dialer: dialer(func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", app)
		}),
		Grace:      time.Minute,
		EndStreams: func() { close(ln.resume) },
	}), ln)
	c := dial(t, tcp.Addr().String())
	c.send(get(base + "/"))
	<-ln.accepted
	stop()
	response, body := c.response("GET")
	require.Equal(t, http.StatusOK, response.StatusCode)
	require.Equal(t, "done", body)
}

func TestStop_EndsStreamsInOrderAfterTheLastRequest(t *testing.T) {
	s := newStopping(t, time.Minute, nil)
	ctx := within(t)
	ws, _, err := websocket.Dial(ctx, "ws://"+s.addr+base+"/ws", nil)
	require.NoError(t, err)
	defer ws.CloseNow()
	var events []*conn
	for _, path := range []string{base + "/events", "/sse"} {
		c := dial(t, s.addr)
		require.NoError(t, c.SetDeadline(time.Now().Add(30*time.Second)))
		c.send(get(path))
		events = append(events, c)
	}
	active := dial(t, s.addr)
	active.send(get(base + "/wait"))
	<-s.entered
	s.stop()
	s.refused()

	// They go on while a request is under way.
	require.NoError(t, ws.Write(ctx, websocket.MessageText, []byte("still here")))
	_, message, err := ws.Read(ctx)
	require.NoError(t, err)
	require.Equal(t, "still here", string(message))
	s.release <- struct{}{}
	_, body := active.response("GET")
	require.Equal(t, "done", body)

	_, _, err = ws.Read(ctx)
	require.Equal(t, websocket.StatusGoingAway, websocket.CloseStatus(err), err)
	require.Equal(t, websocket.StatusGoingAway, websocket.CloseStatus(<-s.told), "the app hears of it from the browser")
	for _, c := range events {
		_, body := c.response("GET") // which fails where the last chunk is missing
		require.True(t, strings.HasPrefix(body, "data: "), body)
		c.closed()
	}
	s.waitEnded()
}

// TestStop_EndsAWebSocketBetweenFrames begins the end after each byte that an app sends.
func TestStop_EndsAWebSocketBetweenFrames(t *testing.T) {
	const end = "\x88\x02\x03\xe9"
	frames := []string{"\x81\x04hell", "\x82\x7e\x00\x80" + strings.Repeat("\x88", 128), "\x89\x00", "\x81\x00",
		"\x88\x02\x03\xe8"}
	all := strings.Join(frames, "")
	for cut := range len(all) + 1 {
		ours, theirs := net.Pipe()
		got := make(chan string, 1)
		go func() {
			passed, _ := io.ReadAll(theirs)
			got <- string(passed)
		}()
		to, part := proxy.Socket(ours)
		for _, b := range []byte(all[:cut]) {
			_, err := to.Write([]byte{b})
			require.NoError(t, err)
		}
		part()
		_, err := io.WriteString(to, all[cut:])
		require.NoError(t, err)
		require.NoError(t, ours.Close())
		want, whole := "", 0
		for _, f := range frames {
			if whole < cut {
				want += f
			}
			whole += len(f)
		}
		if len(want) < len(all) {
			want += end
		}
		require.Equal(t, want, <-got, cut)
	}
}

func TestStop_CutsOffWhatTakesTooLong(t *testing.T) {
	t.Parallel()
	s := newStopping(t, 300*time.Millisecond, nil)
	reading, writing := dial(t, s.addr), dial(t, s.addr)
	reading.send(get(base + "/wait"))
	<-s.entered
	writing.send("POST " + base + "/wait HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx")
	<-s.entered
	silent, _, err := websocket.Dial(within(t), "ws://"+s.addr+base+"/ws", nil) // reads nothing, so it answers nothing
	require.NoError(t, err)
	defer silent.CloseNow()
	s.stop()
	got, body := reading.response("GET")
	require.Equal(t, http.StatusServiceUnavailable, got.StatusCode)
	require.Contains(t, body, "Try again")
	require.NotEmpty(t, got.Header.Get("Retry-After"))
	got, body = writing.response("POST")
	require.Equal(t, http.StatusServiceUnavailable, got.StatusCode)
	require.Contains(t, body, "before you try again")
	s.waitEnded()
}

func TestStop_WithoutAnyGrace(t *testing.T) {
	s := newStopping(t, 0, nil)
	dial(t, s.addr) // a browser's spare one, which is not waited for
	idle, active := dial(t, s.addr), dial(t, s.addr)
	idle.send(get("/"))
	idle.response("GET")
	active.send(get(base + "/wait"))
	<-s.entered
	began := time.Now()
	s.stop()
	idle.closed()
	s.waitEnded()
	require.Less(t, time.Since(began), 1500*time.Millisecond)
}
