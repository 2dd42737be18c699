package proxy_test

import (
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"kiosc/proxy"
)

// paced is a body that yields a piece at each tick.
type paced struct {
	tick                <-chan time.Time
	pieces, size, ready int
}

func (b *paced) Read(p []byte) (int, error) {
	if b.ready == 0 {
		if b.pieces == 0 {
			return 0, io.EOF
		}
		<-b.tick
		b.pieces, b.ready = b.pieces-1, b.size
	}
	n := min(len(p), b.ready)
	b.ready -= n
	return n, nil
}

// Neither upload pauses for as long as the limit, and both would take longer than it.
func TestSlowUploads(t *testing.T) {
	t.Parallel()
	eachVersion(t, func(t *testing.T, v version) {
		results := map[string]chan error{"/trickle": make(chan error, 1), "/steady": make(chan error, 1)}
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		url := v.scheme + ln.Addr().String()
		if v.secret != nil {
			ln = proxy.ListenTLS(ln.(*net.TCPListener), v.secret, nil)
		}
		s := proxy.New(proxy.Config{
			Gate:     gate(allow),
			App:      &fasthttp.Server{},
			IsUpload: func(string) bool { return true },
			Uploads: &fasthttp.Server{StreamRequestBody: true, Handler: func(c *fasthttp.RequestCtx) {
				_, err := io.Copy(io.Discard, c.RequestBodyStream())
				results[string(c.Path())] <- err
			}},
			Grace: time.Second,
		})
		s.BodyWait(2 * time.Second)
		runServer(t, s, ln)
		var uploads sync.WaitGroup
		for path, size := range map[string]int{"/trickle": 100, "/steady": proxy.MinBodyProgress} {
			uploads.Go(func() {
				body := &paced{tick: time.Tick(100 * time.Millisecond), pieces: 40, size: size}
				if response, err := v.client.Post(url+path, "application/octet-stream", body); err == nil {
					response.Body.Close()
				}
			})
		}
		uploads.Wait()
		require.Len(t, results["/steady"], 1)
		require.NoError(t, <-results["/steady"])
		require.Len(t, results["/trickle"], 1)
		require.ErrorIs(t, <-results["/trickle"], os.ErrDeadlineExceeded)
	})
}
