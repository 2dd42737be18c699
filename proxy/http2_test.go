package proxy_test

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// version is how the clients of a test reach the front door.
type version struct {
	scheme string
	client *http.Client
	secret *tls.Config // nil for plain HTTP
}

// eachVersion runs a test with HTTP/1.1 and with HTTP/2.
func eachVersion(t *testing.T, test func(t *testing.T, v version)) {
	t.Run("HTTP/1.1", func(t *testing.T) {
		test(t, version{"http://", &http.Client{Transport: &http.Transport{}}, nil})
	})
	t.Run("HTTP/2", func(t *testing.T) { test(t, overHTTP2(t)) })
}

func overHTTP2(t *testing.T) version {
	return version{"https://", &http.Client{Transport: speaker{&http.Transport{ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableCompression: true}}}, secret(t)}
}

// secret has a server offer HTTP/2.
func secret(t *testing.T) *tls.Config {
	t.Helper()
	s := httptest.NewTLSServer(nil) // for its certificate
	defer s.Close()
	return &tls.Config{Certificates: s.TLS.Certificates, NextProtos: []string{"h2", "http/1.1"}}
}

// speaker sends requests in HTTP/2, and fails where they are answered otherwise.
type speaker struct{ *http.Transport }

func (s speaker) RoundTrip(r *http.Request) (*http.Response, error) {
	answer, err := s.Transport.RoundTrip(r)
	if err == nil && answer.ProtoMajor != 2 {
		answer.Body.Close()
		return nil, errors.New("answered in " + answer.Proto)
	}
	return answer, err
}

// before serves a front door before an app, and returns the URL of its host.
func (v version) before(t *testing.T, app string) string {
	t.Helper()
	return v.scheme + v.start(t, allow, dialTo(app), 256)
}

// start serves a front door and returns its address. The client leaves first, so that nobody waits for it.
func (v version) start(t *testing.T, g gate, d dialer, conns int) (addr string) {
	t.Helper()
	addr, _ = startLimited(t, g, d, nil, v.secret, time.Second, conns)
	t.Cleanup(v.client.CloseIdleConnections)
	return addr
}

// ask sends a request and returns the answer with its body, which has to be whole.
func (v version) ask(t *testing.T, r *http.Request) (*http.Response, string) {
	t.Helper()
	answer, err := v.client.Do(r)
	require.NoError(t, err)
	defer answer.Body.Close()
	body, err := io.ReadAll(answer.Body)
	require.NoError(t, err)
	return answer, string(body)
}

func (v version) get(t *testing.T, url string) (*http.Response, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(within(t), http.MethodGet, url, nil)
	require.NoError(t, err)
	return v.ask(t, r)
}

func TestHTTP2_AppsAndPages(t *testing.T) {
	v := overHTTP2(t)
	url := v.before(t, httpApp(t, func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 1 || r.Host != "kiosc.test" || r.Header.Get("X-Forwarded-Proto") != "https" ||
			r.Header.Get("X-Forwarded-For") != "127.0.0.1" || r.Header.Get("X-Forwarded-User") != "alice" {
			http.Error(w, fmt.Sprint(r), http.StatusTeapot)
			return
		}
		w.Header().Set("X-Cookies", r.Header.Get("Cookie"))
		w.Header().Set("Location", "/next")
		w.WriteHeader(http.StatusFound)
		fmt.Fprint(w, r.RequestURI)
	}))
	v.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	r, err := http.NewRequest(http.MethodGet, url+base+"/a%2Fb//?c=%20", nil)
	require.NoError(t, err)
	r.Host = "kiosc.test"
	r.Header.Set("X-Forwarded-For", "1.2.3.4")
	r.Header.Set("Cookie", "a=1; kiosc_session=mine; b=2") // which goes out in three fields
	answer, body := v.ask(t, r)
	require.Equal(t, "/a%2Fb//?c=%20", body)
	require.Equal(t, http.StatusFound, answer.StatusCode)
	require.Equal(t, base+"/next", answer.Header.Get("Location"))
	require.Equal(t, "a=1; b=2", answer.Header.Get("X-Cookies"))
	require.NotEmpty(t, answer.Header.Get("X-Request-Id"))

	_, body = v.get(t, url+"/page")
	require.Equal(t, "fiber /page", body)
	for _, length := range []int64{100_000, -1} {
		r, err = http.NewRequest(http.MethodPost, url+"/len", io.LimitReader(zeros{}, 100_000))
		require.NoError(t, err)
		r.ContentLength = length
		_, body = v.ask(t, r)
		require.Equal(t, "100000", body)
	}
}

// TestHTTP2_BothWaysAtOnce has each piece of a conversation wait for the one before.
func TestHTTP2_BothWaysAtOnce(t *testing.T) {
	v := overHTTP2(t)
	url := v.before(t, httpApp(t, func(w http.ResponseWriter, r *http.Request) {
		both := http.NewResponseController(w)
		_ = both.EnableFullDuplex()
		piece := make([]byte, 100)
		for {
			n, err := r.Body.Read(piece)
			_, _ = w.Write(piece[:n])
			_ = both.Flush()
			if err != nil {
				return
			}
		}
	}))
	body, words := io.Pipe()
	r, err := http.NewRequestWithContext(within(t), http.MethodPost, url+base+"/", body)
	require.NoError(t, err)
	go io.WriteString(words, "0 ")
	answer, err := v.client.Do(r)
	require.NoError(t, err)
	defer answer.Body.Close()
	heard := bufio.NewReader(answer.Body)
	for i := range 10 {
		word, err := heard.ReadString(' ')
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(i, " "), word)
		_, err = fmt.Fprint(words, i+1, " ")
		require.NoError(t, err)
	}
	require.NoError(t, words.Close())
	rest, err := io.ReadAll(heard)
	require.NoError(t, err)
	require.Equal(t, "10 ", string(rest))
}

func TestHTTP2_OneRequestLeaves(t *testing.T) {
	v := overHTTP2(t)
	entered, left, release := make(chan struct{}, 2), make(chan string, 2), make(chan struct{})
	url := v.before(t, httpApp(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		entered <- struct{}{}
		select {
		case <-r.Context().Done():
			left <- r.URL.Path
		case <-release:
			fmt.Fprint(w, "done")
		}
	}))
	stays := make(chan string, 1)
	go func() {
		answer, err := v.client.Get(url + base + "/stays")
		if err != nil {
			stays <- err.Error()
			return
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		stays <- string(body)
	}()
	<-entered
	for _, method := range []string{http.MethodGet, http.MethodPost} {
		ctx, leave := context.WithCancel(t.Context())
		r, err := http.NewRequestWithContext(ctx, method, url+base+"/leaves", strings.NewReader("body"))
		require.NoError(t, err)
		go func() {
			<-entered
			leave()
		}()
		_, err = v.client.Do(r)
		require.ErrorIs(t, err, context.Canceled)
		require.Equal(t, "/leaves", <-left)
	}
	close(release)
	require.Equal(t, "done", <-stays)
}

// TestHTTP2_IsBounded has one connection ask for more at once than there may be connections.
func TestHTTP2_IsBounded(t *testing.T) {
	v := overHTTP2(t)
	var now, most atomic.Int64
	pair := make(chan struct{})
	app := httpApp(t, func(http.ResponseWriter, *http.Request) {
		n := now.Add(1)
		for before := most.Load(); n > before && !most.CompareAndSwap(before, n); before = most.Load() {
		}
		select { // two are let in at once
		case pair <- struct{}{}:
		case <-pair:
		}
		now.Add(-1)
	})
	// The listener holds one slot for the next connection. Connecting first keeps the client from dialing several.
	addr := v.start(t, allow, dialTo(app), 3)
	v.get(t, v.scheme+addr+"/page")
	v.client.Timeout = time.Minute
	var all sync.WaitGroup
	errs := make(chan error, 40)
	for range cap(errs) {
		all.Go(func() {
			answer, err := v.client.Get(v.scheme + addr + base + "/")
			if err == nil {
				answer.Body.Close()
			}
			errs <- err
		})
	}
	all.Wait()
	close(errs)
	for err := range errs {
		require.NoError(t, err)
	}
	require.EqualValues(t, 2, most.Load())
}

func TestHTTP2_LostAccessEndsItsStreamsAlone(t *testing.T) {
	for name, head := range map[string]string{
		"events":   "Content-Type: text/event-stream\r\n\r\n",
		"download": "Content-Length: 1000000\r\n\r\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := overHTTP2(t)
			ended := make(chan error, 2)
			app := rawApp(t, func(c net.Conn, br *bufio.Reader) {
				_, _ = http.ReadRequest(br)
				_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n"+head+"hi")
				_, err := br.ReadByte()
				ended <- err
			})
			var denied atomic.Bool
			addr := v.start(t, func(who proxy.Credentials) (proxy.Target, error) {
				if who.Token == "kiosc_bob" && denied.Load() {
					return proxy.Target{}, &proxy.Denial{Kind: proxy.NoAccess}
				}
				return allow(who)
			}, dialTo(app), 256)
			open := func(token string) io.ReadCloser {
				r, err := http.NewRequestWithContext(within(t), http.MethodGet, v.scheme+addr+base+"/", nil)
				require.NoError(t, err)
				r.Header.Set("Authorization", "token "+token)
				answer, err := v.client.Do(r)
				require.NoError(t, err)
				_, err = io.ReadFull(answer.Body, make([]byte, 2))
				require.NoError(t, err)
				return answer.Body
			}
			alice, bob := open("kiosc_alice"), open("kiosc_bob")
			denied.Store(true)
			_, err := io.ReadAll(bob)
			require.ErrorContains(t, err, "stream error")
			require.Error(t, <-ended)
			require.Empty(t, ended, "the other visitor goes on, over the same connection")
			require.NoError(t, alice.Close())
			require.Error(t, <-ended)
		})
	}
}

func TestHTTP2_Drain(t *testing.T) {
	v := overHTTP2(t)
	s := newStopping(t, time.Minute, v.secret)
	conns := map[string]bool{}
	ask := func() {
		ctx := httptrace.WithClientTrace(within(t), &httptrace.ClientTrace{GotConn: func(on httptrace.GotConnInfo) {
			conns[on.Conn.LocalAddr().String()] = true
		}})
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, v.scheme+s.addr+base+"/none", nil)
		require.NoError(t, err)
		v.ask(t, r)
	}
	ask()
	ask()
	require.Len(t, conns, 1)
	s.Drain()
	require.Eventually(t, func() bool {
		ask()
		return len(conns) > 2
	}, 10*time.Second, time.Millisecond)
}

func TestHTTP2_Stop(t *testing.T) {
	v := overHTTP2(t)
	s := newStopping(t, time.Minute, v.secret)
	url := v.scheme + s.addr
	var events []io.Reader
	for _, path := range []string{base + "/events", "/sse"} {
		answer, err := v.client.Get(url + path)
		require.NoError(t, err)
		defer answer.Body.Close()
		events = append(events, answer.Body)
	}
	active := make(chan string, 1)
	go func() {
		answer, err := v.client.Get(url + base + "/wait")
		if err != nil {
			active <- err.Error()
			return
		}
		defer answer.Body.Close()
		body, _ := io.ReadAll(answer.Body)
		active <- string(body)
	}()
	<-s.entered
	s.stop()
	require.Eventually(t, func() bool { // nothing more comes over the connection, and there is no other
		answer, err := v.client.Get(url + "/page")
		if err == nil {
			answer.Body.Close()
		}
		return err != nil
	}, 10*time.Second, time.Millisecond)
	require.False(t, s.ended())
	s.release <- struct{}{}
	require.Equal(t, "done", <-active)
	for _, body := range events {
		all, err := io.ReadAll(body)
		require.NoError(t, err, "streams end in order")
		require.Contains(t, string(all), "data: ")
	}
	s.waitEnded()
}
