package proxy_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

func TestProxyMetrics_CountOnlyApps(t *testing.T) {
	for name, way := range ways {
		t.Run(name, func(t *testing.T) {
			app := rawApp(t, func(c net.Conn, br *bufio.Reader) {
				if _, err := http.ReadRequest(br); err == nil {
					io.WriteString(c, "HTTP/1.1 201 Created\r\nContent-Length: 0\r\n\r\n")
				}
			})
			ln, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			web := fiberApp(nil)
			web.Handler()
			s := proxy.New(proxy.Config{Gate: gate(allow), Dialer: way(t, app), App: web.Server()})
			registry := prometheus.NewRegistry()
			registry.MustRegister(s.Collectors()...)
			runServer(t, s, ln)
			c := dial(t, ln.Addr().String())
			for _, path := range []string{"/no-such-page", base + "/"} {
				c.send("GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n")
				c.response("GET")
			}

			page := httptest.NewRecorder()
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequest("GET", "/", nil))
			for _, line := range []string{
				`kiosc_proxy_requests_total{class="2xx"} 1`,
				`kiosc_proxy_requests_total{class="4xx"} 0`,
				`kiosc_proxy_answer_seconds_count 1`,
				`kiosc_http_requests_total{code="201",kind="app"} 1`,
				`kiosc_http_answer_seconds_count{kind="app"} 1`,
			} {
				require.Contains(t, page.Body.String(), "\n"+line+"\n")
			}
		})
	}
}
