package cli_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/api"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/web/incoming"
)

// testSite is a Kiosc with its real REST API, at which commands act for a user.
type testSite struct {
	*managertest.Site
	terminal
	addr  string
	hosts *managertest.VolumeHosts
}

// newSite makes one for a test that runs beside others.
func newSite(t *testing.T) *testSite {
	t.Parallel()
	return newSiteAlone(t)
}

// newSiteAlone makes one for a test that changes something of the whole process.
func newSiteAlone(t *testing.T) *testSite {
	s := &testSite{hosts: new(managertest.VolumeHosts)}
	s.Site = managertest.New(t, service.Config{
		Site:      service.Settings{ShareLinks: true},
		Transfers: s.hosts,
		Snapshots: s.hosts,
	})
	s.hosts.Site = s.Site
	s.Fill()
	rest := api.New(s.Service, api.Options{Version: "1.2.3", Logger: slog.New(slog.DiscardHandler)})
	app := managertest.NewApp(rest.ErrorHandler(fiber.DefaultErrorHandler))
	rest.Register(app)
	s.Serve(app, rest.Close)
	// One address for all, as a manager has it.
	door := httptest.NewServer(&httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		to := s.Addr
		if incoming.IsUpload(r.In.URL.Path) {
			to = s.Uploads
		}
		r.SetURL(&url.URL{Scheme: "http", Host: to})
	}, Transport: &http.Transport{DisableKeepAlives: true}})
	t.Cleanup(door.Close)
	s.addr = door.URL
	s.as("owner")
	return s
}

// as has the commands that follow act for a user.
func (s *testSite) as(user string) {
	s.T.Helper()
	s.environment = []string{"KIOSC_ADDR=" + s.addr, "KIOSC_TOKEN=" + s.Token(s.Users[user], state.ScopeAll, "")}
}

// ok runs a command that must succeed, and returns what it prints.
func (s *testSite) ok(args ...string) string {
	s.T.Helper()
	stdout, stderr, code := s.run(args...)
	require.Zero(s.T, code, "%q: %s", args, stderr)
	require.NotContains(s.T, stderr, "Ignored unknown", args)
	return stdout
}

// refused runs a command that must fail with a code, and returns why it has.
func (s *testSite) refused(code int, args ...string) string {
	s.T.Helper()
	_, stderr, got := s.run(args...)
	require.Equal(s.T, code, got, "%q: %s", args, stderr)
	return stderr
}
