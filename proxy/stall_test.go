package proxy_test

import (
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// TestAClientThatStopsReadingIsEnded has one client that takes nothing of a stream without end, and one that takes a
// little now and then for far longer.
func TestAClientThatStopsReadingIsEnded(t *testing.T) {
	t.Parallel()
	eachVersion(t, testStall)
}

func testStall(t *testing.T, v version) {
	ended := make(chan string, 2)
	app := httpApp(t, func(w http.ResponseWriter, r *http.Request) {
		piece := make([]byte, 256<<10)
		for r.Context().Err() == nil {
			if _, err := w.Write(piece); err != nil {
				break
			}
		}
		ended <- r.URL.Path
	})
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := ln.Addr().String()
	if v.secret != nil {
		ln = proxy.ListenTLS(ln.(*net.TCPListener), v.secret, nil)
	}
	s := proxy.New(proxy.Config{
		Gate:          everyApp{},
		Dialer:        dialTo(app),
		App:           fiberApp(nil).Server(),
		SessionCookie: "kiosc_session",
		Grace:         time.Second,
	})
	s.Limit(256)
	s.Stall(3 * time.Second)
	runServer(t, s, ln)
	ask := func(path string) io.Reader {
		answer, err := v.client.Get(v.scheme + addr + proxy.Prefix + otherID + path)
		require.NoError(t, err)
		t.Cleanup(func() { answer.Body.Close() })
		return answer.Body
	}
	slow := ask("/slow")
	ask("/stalls")
	piece := make([]byte, 1<<20)
	for gone := false; !gone; {
		select {
		case path := <-ended:
			require.Equal(t, "/stalls", path)
			gone = true
		case <-time.After(100 * time.Millisecond):
			_, err := slow.Read(piece)
			require.NoError(t, err)
		}
	}
	for range 20 {
		_, err := slow.Read(piece)
		require.NoError(t, err, "who reads on isn't ended")
	}
}
