package testbed

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"sync"
	"sync/atomic"

	"kiosc/cluster/blob/s3"
)

// S3Gate is a proxy on loopback that holds chosen requests to an S3 server, or rejects uploads.
type S3Gate struct {
	// Env has the settings with which managers use the server through the gate.
	Env []string
	// Config has the same settings for a manager in the test's process.
	Config s3.Config

	rejection atomic.Pointer[string]

	proxy *httputil.ReverseProxy
	mu    sync.Mutex
	holds []*S3Hold
}

// S3Hold delays some requests until it is released. A request whose client disconnects meanwhile is dropped.
type S3Hold struct {
	gate     *S3Gate
	selects  func(*http.Request) bool
	waiting  atomic.Int32
	released chan struct{}
}

// Gate starts a proxy for the server, until the test ends.
func (s *S3) Gate() *S3Gate {
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: s.Config().CAs}, DisableCompression: true}
	g := &S3Gate{proxy: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { // keeps the Host header, which is signed
			r.Out.URL.Scheme, r.Out.URL.Host = "https", s.addr
		},
		Transport:    transport,
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}}
	server := httptest.NewServer(http.HandlerFunc(g.serve))
	s.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		transport.CloseIdleConnections()
	})
	g.Env = []string{
		"AWS_ENDPOINT_URL=" + server.URL,
		"AWS_ACCESS_KEY_ID=" + s.AccessKey,
		"AWS_SECRET_ACCESS_KEY=" + s.SecretKey,
	}
	g.Config = s3.Config{Endpoint: server.URL, AccessKey: s.AccessKey, SecretKey: s.SecretKey}
	return g
}

// RejectUploads answers uploads with status 403 and an S3 error code, until stop is called. The server itself has no
// quotas.
func (g *S3Gate) RejectUploads(code string) (stop func()) {
	g.rejection.Store(&code)
	return func() { g.rejection.Store(nil) }
}

// NewHold prepares a hold of the requests that selects accepts. selects must be safe for concurrent use.
func (g *S3Gate) NewHold(selects func(*http.Request) bool) *S3Hold {
	return &S3Hold{gate: g, selects: selects, released: make(chan struct{})}
}

// Begin starts to delay requests.
func (h *S3Hold) Begin() {
	h.gate.mu.Lock()
	defer h.gate.mu.Unlock()
	h.gate.holds = append(h.gate.holds, h)
}

// Held reports whether a request is waiting now.
func (h *S3Hold) Held() bool { return h.waiting.Load() > 0 }

// Release lets the waiting requests and all later ones pass. It can be called again.
func (h *S3Hold) Release() {
	h.gate.mu.Lock()
	defer h.gate.mu.Unlock()
	if i := slices.Index(h.gate.holds, h); i >= 0 {
		h.gate.holds = slices.Delete(h.gate.holds, i, i+1)
		close(h.released)
	}
}

func (g *S3Gate) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body) // a server notices a disconnect only after it has read the body
	if err != nil {
		return
	}
	if code := g.rejection.Load(); code != nil && (r.Method == http.MethodPut || r.Method == http.MethodPost) {
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", *code)
		return
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	g.mu.Lock()
	holds := slices.Clone(g.holds)
	g.mu.Unlock()
	for _, h := range holds {
		if h.selects(r) {
			h.waiting.Add(1)
			select {
			case <-h.released:
			case <-r.Context().Done():
			}
			h.waiting.Add(-1)
		}
	}
	g.proxy.ServeHTTP(w, r)
}
