package mirror

import (
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// Server is a mirror for one test. Its repositories other than conda-forge start empty.
type Server struct {
	*httptest.Server
	t   testing.TB
	dir string

	mu       sync.Mutex
	requests []string
}

// Start serves plain HTTP to the containers of the local Docker Engine, until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	s := New(t, Listen(t))
	s.Start()
	return s
}

// Listen opens a port at the gateway of Docker's default network, which only this machine and its containers reach.
func Listen(t testing.TB) net.Listener {
	t.Helper()
	out, err := exec.Command("ip", "-4", "-brief", "address", "show", "docker0").CombinedOutput()
	words := strings.Fields(string(out))
	require.True(t, err == nil && len(words) > 2, "the address of docker0: %v: %s", err, out)
	gateway, _, _ := strings.Cut(words[2], "/")
	listener, err := net.Listen("tcp", gateway+":0")
	require.NoError(t, err)
	return listener
}

// New returns a Server that needs a call of Start or StartTLS.
func New(t testing.TB, listener net.Listener) *Server {
	t.Helper()
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	s := &Server{t: t, dir: t.TempDir()}
	files := Handler(s.dir, filepath.Join(cache, "kiosc-testbed", "conda-forge"))
	record := func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		s.requests = append(s.requests, r.URL.Path)
		s.mu.Unlock()
		files.ServeHTTP(w, r)
	}
	s.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: http.HandlerFunc(record)}}
	t.Cleanup(func() {
		s.CloseClientConnections()
		s.Close()
	})
	s.AddFile(CRAN+contrib+"PACKAGES", nil)
	s.changeIndex("bioconda", func(map[string]any) {})
	return s
}

// Settings point all four mirrors of a site at the server, as in testbed.Start(t, server.Settings()...).
func (s *Server) Settings() []string {
	return []string{
		"KIOSC_CONDA_URL=" + s.URL + Conda,
		"KIOSC_PYTHON_INDEX_URL=" + s.URL + PythonIndex,
		"KIOSC_CRAN_URL=" + s.URL + CRAN,
		"KIOSC_BIOCONDUCTOR_URL=" + s.URL + Bioconductor,
	}
}

// Requests returns the paths that were requested so far.
func (s *Server) Requests() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

// AddFile serves content at a path.
func (s *Server) AddFile(path string, content []byte) {
	s.t.Helper()
	file := filepath.Join(s.dir, path)
	require.NoError(s.t, os.MkdirAll(filepath.Dir(file), 0o755))
	require.NoError(s.t, os.WriteFile(file, content, 0o644))
}

// read returns nil for a missing file.
func (s *Server) read(path string) []byte {
	content, _ := os.ReadFile(filepath.Join(s.dir, path))
	return content
}
