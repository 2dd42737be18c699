package proxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"kiosc/manager/web/h2c"
	"kiosc/proxy"
)

// replica is an app instance that fails over to next.
type replica struct {
	dial             dialer
	next             *replica
	unreachable      atomic.Bool
	checks, requests atomic.Int32
}

func (r *replica) target() proxy.Target {
	return proxy.Target{Container: id, Instance: fmt.Sprintf("%p", r), Failover: r}
}

func (r *replica) Next() (proxy.Target, bool) { return r.next.target(), r.next != nil }
func (r *replica) Stay()                      {}

func (r *replica) Unreachable() bool {
	r.checks.Add(1)
	return r.unreachable.Load()
}

type replicaDialer struct{}

func (replicaDialer) Dial(ctx context.Context, t proxy.Target) (net.Conn, error) {
	return t.Failover.(*replica).dial(ctx)
}

// newReplica responds with its name and the request body, after calling before.
func newReplica(t *testing.T, name string, before func(*http.Request)) *replica {
	r := &replica{}
	r.dial = dialTo(httpApp(t, func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		r.requests.Add(1)
		if before != nil {
			before(req)
		}
		fmt.Fprint(w, name, string(body))
	}))
	return r
}

// viaReplicas connects to a proxy that tries the replicas in order, and allows one request at a time on each.
func viaReplicas(t *testing.T, all ...*replica) *conn {
	for i, r := range all[1:] {
		all[i].next = r
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	run(t, proxy.Config{
		Gate:      gate(func(proxy.Credentials) (proxy.Target, error) { return all[0].target(), nil }),
		Dialer:    replicaDialer{},
		GoingAway: func(proxy.Target) bool { return true },
		App:       &fasthttp.Server{},
		Limits:    func() proxy.Limits { return proxy.Limits{Streams: 1} },
	}, ln)
	return dial(t, ln.Addr().String())
}

func withBody(method, body string) string {
	return method + strings.TrimPrefix(get(base+"/", fmt.Sprint("Content-Length: ", len(body))), "GET") + body
}

func dropRequest(*http.Request) { panic(http.ErrAbortHandler) }

func TestFailover_DialFails(t *testing.T) {
	t.Parallel()
	refusing := &replica{dial: func(context.Context) (net.Conn, error) { return nil, proxy.ErrRefused }}
	dead := &replica{dial: func(ctx context.Context) (net.Conn, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	}}
	dead.unreachable.Store(true)
	c := viaReplicas(t, refusing, dead, newReplica(t, "third", nil))
	for method, sent := range map[string]string{"GET": "", "POST": " data", "DELETE": ""} {
		c.send(withBody(method, sent))
		_, body := c.response(method)
		require.Equal(t, "third"+sent, body, method)
	}
}

func TestFailover_RepeatsOnlySafeRequests(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		method, body    string
		status, repeats int
	}{
		{"GET", "", 200, 1},
		{"HEAD", "", 200, 1},
		{"GET", "data", 502, 0},
		{"POST", "", 502, 0},
		{"POST", "data", 502, 0},
		{"PATCH", "data", 502, 0},
		{"DELETE", "", 502, 0},
	} {
		second := newReplica(t, "second", nil)
		c := viaReplicas(t, newReplica(t, "first", dropRequest), second)
		c.send(withBody(test.method, test.body))
		response, _ := c.response(test.method)
		require.Equal(t, test.status, response.StatusCode, test)
		require.EqualValues(t, test.repeats, second.requests.Load(), test)
	}
}

func TestFailover_RequestThatCrashesTheApp(t *testing.T) {
	t.Parallel()
	third := newReplica(t, "third", dropRequest)
	c := viaReplicas(t, newReplica(t, "first", dropRequest), newReplica(t, "second", dropRequest), third)
	c.send(get(base + "/"))
	response, _ := c.response("GET")
	require.Equal(t, http.StatusBadGateway, response.StatusCode)
	require.Zero(t, third.requests.Load())
}

func TestFailover_H2CConnectionBreaks(t *testing.T) {
	t.Parallel()
	broken := &replica{dial: func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		return h2c.Over(near), far.Close()
	}}
	c := viaReplicas(t, broken, newReplica(t, "second", nil))
	c.send(get(base + "/"))
	_, body := c.response("GET")
	require.Equal(t, "second", body)
}

func TestFailover_HostDiesDuringARequest(t *testing.T) {
	t.Parallel()
	first := newReplica(t, "first", func(r *http.Request) { <-r.Context().Done() })
	c := viaReplicas(t, first, newReplica(t, "second", nil))
	c.send(get(base + "/"))
	require.Eventually(t, func() bool { return first.requests.Load() == 1 }, 10*time.Second, time.Millisecond)
	first.unreachable.Store(true)
	_, body := c.response("GET")
	require.Equal(t, "second", body)
}

func TestFailover_KeepsWaiting(t *testing.T) {
	t.Parallel()
	for name, unreachable := range map[string]bool{"slow app": false, "no reachable alternative": true} {
		released, release := context.WithCancel(t.Context())
		defer release()
		first, second := newReplica(t, "first", func(*http.Request) { <-released.Done() }), newReplica(t, "second", nil)
		first.unreachable.Store(unreachable)
		second.unreachable.Store(unreachable)
		c := viaReplicas(t, first, second)
		c.send(get(base + "/"))
		require.Eventually(t, func() bool { return first.checks.Load() > 2 }, 10*time.Second, time.Millisecond)
		release()
		_, body := c.response("GET")
		require.Equal(t, "first", body, name)
	}
}

func TestWebSocket_InstanceGoesAway(t *testing.T) {
	t.Parallel()
	const message, normalClosure, goingAway = "\x81\x02hi", "\x88\x02\x03\xe8", "\x88\x02\x03\xe9"
	for sent, want := range map[string]string{
		message:                 message + goingAway,
		message + normalClosure: message + normalClosure,
		message[:3]:             message[:3], // a close frame would become part of the message
	} {
		app := rawApp(t, func(c net.Conn, br *bufio.Reader) {
			_, _ = http.ReadRequest(br)
			fmt.Fprint(c, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n", sent)
		})
		c := viaReplicas(t, &replica{dial: dialTo(app)})
		c.send(get(base+"/", "Connection: Upgrade", "Upgrade: websocket"))
		c.response("GET")
		got, err := io.ReadAll(c.br)
		require.NoError(t, err)
		require.Equal(t, want, string(got))
	}
}
