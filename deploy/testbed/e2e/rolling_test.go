//go:build e2e

package e2e_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"mime/multipart"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	// The load on each reverse proxy: short requests a second, uploads a second (one at a time), and how many requests
	// that take a second are always under way.
	shortEach, uploadsEach, slowAtOnce = 180, 4, 3
	// shortAtOnce bounds the short ones. A busy machine would take ever longer for ever more.
	shortAtOnce = 20
	// leastRequests have to be answered in all.
	leastRequests = 10_000
)

// load is what people do behind one reverse proxy, until it is ended.
type load struct {
	program, base, app, project, token string
	client, one                        *http.Client // speak HTTP/2 and HTTP/1.1

	running sync.WaitGroup
	sent    atomic.Int64
	ended   atomic.Int64 // WebSockets that the server has ended in order

	mu     sync.Mutex
	failed []string
}

func newLoad(c *testbed.Cluster, front *testbed.Front, app string) *load {
	_, port, err := net.SplitHostPort(front.Addr)
	require.NoError(c, err)
	client := func(http2 bool) *http.Client {
		return &http.Client{Transport: front.Transport(new(net.Dialer), http2), Timeout: time.Minute}
	}
	return &load{
		program: front.Program,
		base:    "https://" + net.JoinHostPort(testbed.SiteName, port),
		app:     "/containers/proxy/" + app + "/",
		project: c.Project(),
		token:   c.Token,
		client:  client(true),
		one:     client(false),
	}
}

// run begins all of the load.
func (l *load) run(ctx context.Context) {
	each := func(times int, f func(n int)) {
		l.running.Go(func() {
			tick := time.NewTicker(time.Second / time.Duration(times))
			defer tick.Stop()
			for n := 0; ctx.Err() == nil; n++ {
				<-tick.C
				f(n)
			}
		})
	}
	busy := make(chan struct{}, shortAtOnce)
	each(shortEach, func(n int) {
		path := l.app + "request"
		if n%2 == 0 {
			path = "/project/api/list"
		}
		busy <- struct{}{}
		l.running.Go(func() {
			l.send("GET", path, "", nil)
			<-busy
		})
	})
	each(uploadsEach, l.upload)
	again := func(times int, f func()) {
		for range times {
			l.running.Go(func() {
				for ctx.Err() == nil {
					f()
				}
			})
		}
	}
	again(slowAtOnce, func() { l.send("POST", l.app+"request?wait=1s", "text/plain", []byte("hello")) })
	again(1, func() { l.socket(ctx) })
}

// send makes a request that has to succeed.
func (l *load) send(method, path, kind string, body []byte) {
	err := l.try(method, path, kind, body)
	l.sent.Add(1)
	if err != nil {
		l.fail("%s %s: %v", method, path, err)
	}
}

func (l *load) try(method, path, kind string, body []byte) error {
	request, err := http.NewRequest(method, l.base+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "token "+l.token)
	request.Header.Set("Content-Type", kind)
	answer, err := l.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err == nil && answer.StatusCode >= 300 {
		err = fmt.Errorf("%d: %.200s", answer.StatusCode, text)
	}
	return err
}

func (l *load) fail(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failed = append(l.failed, time.Now().Format("15:04:05.000 ")+l.program+": "+fmt.Sprintf(format, args...))
}

// upload sends a small file of 256 KiB.
func (l *load) upload(n int) {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	_ = form.WriteField("name", fmt.Sprintf("%s-%d.csv", l.program, n))
	part, _ := form.CreateFormFile("file", "table.csv")
	_, _ = part.Write(bytes.Repeat([]byte{'a' + byte(n%26)}, 256<<10))
	_ = form.Close()
	l.send("POST", "/files/api/file/list-create/"+l.project, form.FormDataContentType(), body.Bytes())
}

// socket has a WebSocket open until its manager ends it.
func (l *load) socket(ctx context.Context) {
	socket, _, err := websocket.Dial(ctx, l.base+l.app+"ws",
		&websocket.DialOptions{HTTPClient: l.one, HTTPHeader: http.Header{"Authorization": {"token " + l.token}}})
	if err != nil {
		if ctx.Err() == nil {
			l.fail("opening a WebSocket: %v", err)
		}
		return
	}
	defer socket.CloseNow()
	_, _, err = socket.Read(ctx)
	switch {
	case websocket.CloseStatus(err) == websocket.StatusGoingAway:
		l.ended.Add(1)
	case ctx.Err() == nil:
		l.fail("a WebSocket ended without a word: %v", err)
	}
}

// TestClusterBehindReverseProxies has the documented configurations in front of three managers, which come and go.
func TestClusterBehindReverseProxies(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{
		Managers:    3,
		Agents:      1,
		Shared:      true,
		Certificate: testbed.NewCertificate(t),
		ManagerEnv:  []string{"KIOSC_TRUSTED_PROXIES=127.0.0.1", "KIOSC_SHUTDOWN_DELAY="},
	})
	id := c.List()[0].UUID
	c.Act("start", id)
	c.WaitState(moment, id, "running")
	var loads []*load
	for _, program := range testbed.Fronts() {
		l := newLoad(c, testbed.StartClusterFront(c, program), id)
		c.Wait(moment, program+" reaches the app", func() bool { return l.try("GET", l.app+"request", "", nil) == nil })
		loads = append(loads, l)
	}
	step(t, "managers restart one by one", func(t *testing.T) { managersRestart(t, c, loads, id) })
	step(t, "managers are gone, alone or stuck", func(t *testing.T) { managersFail(t, c, loads) })
}

// managersRestart restarts the managers one after the other, as an upgrade does. Nobody may notice.
func managersRestart(t *testing.T, c *testbed.Cluster, loads []*load, id string) {
	ctx, end := context.WithCancel(context.Background())
	defer end()
	for _, l := range loads {
		l.run(ctx)
	}
	began := time.Now()
	for i := range 3 {
		m := c.Manager(i + 1)
		slow := slowly(m, id, "7s") // longer than the manager is still served
		m.Stop()
		require.NoError(t, <-slow, "through %s", m.Name)
		m.Start()
		m.WaitReady()
	}
	took := time.Since(began)
	sent := func() (sum int64) {
		for _, l := range loads {
			sum += l.sent.Load()
		}
		return sum
	}
	c.WaitForCount(moment, "requests are answered", leastRequests, sent)
	end()
	for _, l := range loads {
		l.running.Wait()
		t.Logf("%s: %d requests, %d WebSockets ended, %d failures", l.program, l.sent.Load(), l.ended.Load(),
			len(l.failed))
		for _, f := range l.failed[:min(len(l.failed), 20)] {
			t.Error(f)
		}
		require.Positive(t, l.ended.Load(), "WebSockets through "+l.program)
	}
	t.Logf("three restarts in %s, %d requests", took.Round(time.Second), sent())
}

// slowly sends an app a request whose answer takes a while.
func slowly(m *testbed.Manager, id, wait string) <-chan error {
	done := make(chan error, 1)
	go func() {
		status, body, err := m.Try(moment, "POST", "/containers/proxy/"+id+"/request?wait="+wait, "x")
		if err == nil && status != http.StatusOK {
			err = fmt.Errorf("%d: %s", status, body)
		}
		done <- err
	}()
	return done
}
