package installproxy_test

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/installproxy"
	"kiosc/cluster/egress"
)

const login = "Basic YW5hOnBAc3M=" // ana:p@ss

// site has a mock of the site's proxy, which connects nowhere, and a mock resolver. The soak tests use a real proxy.
type site struct {
	*testing.T
	proxy   *installproxy.Proxy
	address string

	mu                 sync.Mutex
	forwarded, lookups []string
}

func newSite(t *testing.T, change func(*installproxy.Config)) *site {
	s := &site{T: t}
	upstream := httptest.NewServer(s)
	t.Cleanup(upstream.Close)
	cfg := installproxy.Config{
		Upstream: strings.Replace(upstream.URL, "://", "://ana:p%40ss@", 1),
		Clients:  netip.MustParsePrefix("127.0.0.0/8"),
		Mirrors:  []string{"Mirror.test:8081"},
		Protects: func(addr netip.Addr) bool { return addr.String() == "192.0.2.1" },
		Lookup:   s.lookup,
	}
	change(&cfg)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	s.address = listener.Addr().String()
	s.proxy, err = installproxy.Start(t.Context(), listener, cfg)
	require.NoError(t, err)
	t.Cleanup(func() { s.proxy.Close() })
	return s
}

func (s *site) lookup(_ context.Context, name string) ([]netip.Addr, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lookups = append(s.lookups, name)
	known := map[string]string{"repo.test": "192.0.2.7", "manager.test": "::ffff:192.0.2.1", "link.test": "169.254.0.9"}
	addr, err := netip.ParseAddr(known[name])
	if err != nil {
		return nil, err
	}
	return []netip.Addr{addr}, nil
}

func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.forwarded = append(s.forwarded, r.Method+" "+r.RequestURI)
	s.mu.Unlock()
	switch sent := r.Header.Get("Proxy-Authorization"); {
	case sent != login:
		http.Error(w, sent, http.StatusProxyAuthRequired)
	case strings.Contains(r.RequestURI, "broken"):
		w.Header().Set("X-Request", sent)
		http.Error(w, sent, http.StatusServiceUnavailable)
	case r.Method == http.MethodConnect:
		conn, _, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		fmt.Fprint(conn, "HTTP/1.1 200 OK\r\n\r\n")
		_, _ = io.Copy(conn, conn)
	default:
		fmt.Fprint(w, "content")
	}
}

// send returns the status. A successful CONNECT stays open.
func (s *site) send(request string) int {
	s.Helper()
	conn, err := net.Dial("tcp", s.address)
	require.NoError(s, err)
	s.Cleanup(func() { conn.Close() })
	require.NoError(s, conn.SetDeadline(time.Now().Add(time.Minute)))
	fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: other.test\r\nProxy-Authorization: Basic b3du\r\n\r\n", request)
	var received strings.Builder
	method, _, _ := strings.Cut(request, " ")
	response, err := http.ReadResponse(bufio.NewReader(io.TeeReader(conn, &received)), &http.Request{Method: method})
	require.NoError(s, err, request)
	if method == http.MethodConnect && response.StatusCode == http.StatusOK {
		fmt.Fprint(conn, "echo\n")
		line, err := bufio.NewReader(conn).ReadString('\n')
		require.NoError(s, err)
		require.Equal(s, "echo\n", line)
	} else {
		_, err = io.Copy(io.Discard, response.Body)
		require.NoError(s, err)
	}
	require.NotContains(s, received.String(), login)
	return response.StatusCode
}

func (s *site) expect(status int, requests ...string) {
	s.Helper()
	for _, request := range requests {
		require.Equal(s, status, s.send(request), request)
	}
}

func (s *site) log() (text string) {
	for _, line := range s.proxy.Close() {
		text += line.String() + "\n"
	}
	return text
}

func TestProxy_RestrictedPolicy(t *testing.T) {
	s := newSite(t, func(c *installproxy.Config) {
		c.Policy = egress.Policy{Restricted: true, Allow: []string{"repo.test:80", "*.outside.test:443", "manager.test"}}
	})
	allowed := []string{"GET http://repo.test/a?b", "CONNECT a.outside.test:443", "CONNECT mirror.test:8081"}
	s.expect(http.StatusOK, allowed...)
	s.expect(http.StatusForbidden, "CONNECT repo.test:443", "GET http://unlisted.test/", "CONNECT outside.test:443",
		"CONNECT mirror.test:443", "CONNECT 192.0.2.7:80", "CONNECT manager.test:443")
	log := s.log()
	require.Contains(t, log, "The egress policy blocked a connection to unlisted.test:80 (tcp).")
	require.Contains(t, log, "Blocked access to manager.test:443, because it is a Docker host, a manager")
	require.Equal(t, allowed, s.forwarded)
	require.Equal(t, []string{"repo.test", "a.outside.test", "manager.test"}, s.lookups)
}

func TestProxy_OpenPolicy(t *testing.T) {
	s := newSite(t, func(*installproxy.Config) {})
	s.expect(http.StatusOK, "CONNECT Unknown.test.:443", "CONNECT repo.test:8443", "HEAD http://192.0.2.7:81/")
	s.expect(http.StatusForbidden, "CONNECT 192.0.2.1:443", "CONNECT MANAGER.test.:443", "GET http://link.test/",
		"GET http://169.254.0.9/", "CONNECT 127.0.0.2:443", "CONNECT 0.0.0.0:443", "CONNECT a.localhost:443",
		"GET http://unknown.test/", "CONNECT unknown.test:7443")
	s.expect(http.StatusBadRequest, "CONNECT 3221225985:443", "CONNECT 0xc0.0.2.1:443", "CONNECT [::ffff:c000:201]:443",
		"CONNECT repo.test:0", "TRACE http://repo.test/", "GET ftp://repo.test/", "GET /")
	require.Contains(t, s.log(), "unknown.test:80, because the Docker host cannot resolve that name")
	require.Equal(t, []string{"CONNECT unknown.test:443", "CONNECT repo.test:8443", "HEAD http://192.0.2.7:81/"},
		s.forwarded)
}

func TestProxy_ExplainsFailuresWithoutTheLogin(t *testing.T) {
	s := newSite(t, func(*installproxy.Config) {})
	s.expect(http.StatusServiceUnavailable, "GET http://repo.test/broken")
	s.expect(http.StatusBadGateway, "CONNECT broken.test:443")
	require.Contains(t, s.log(), "did not connect to broken.test:443: HTTP 503 Service Unavailable")

	s = newSite(t, func(c *installproxy.Config) { c.Upstream = strings.Replace(c.Upstream, "ana", "bob", 1) })
	s.expect(http.StatusBadGateway, "GET http://repo.test/", "CONNECT repo.test:443")
	require.Equal(t, "The site's proxy requires another login. Ask an administrator to check KIOSC_INSTALL_PROXY.\n",
		s.log())
}

func TestProxy_ServesOnlyItsNetwork(t *testing.T) {
	s := newSite(t, func(c *installproxy.Config) { c.Clients = netip.MustParsePrefix("192.0.2.0/24") })
	s.expect(http.StatusForbidden, "CONNECT mirror.test:8081")
	require.Empty(t, s.forwarded)
}

func TestDirect_ListsReachableMirrors(t *testing.T) {
	up, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer up.Close()
	down, err := net.Listen("tcp", "127.0.0.2:0")
	require.NoError(t, err)
	down.Close()
	mirrors := []string{up.Addr().String(), down.Addr().String(), up.Addr().String()}
	require.Equal(t, []string{"127.0.0.1"}, installproxy.Direct(t.Context(), mirrors))
}
