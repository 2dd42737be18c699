package client_test

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/api"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

// must fails the test if a call failed: must(c.Projects(ctx))(t).
func must[T any](value T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		require.NoError(t, err)
		return value
	}
}

func connect(t *testing.T, cfg client.Config) *client.Client {
	cfg.OnWarning = func(text string) { t.Errorf("the manager ignores a field of the client: %s", text) }
	c := must(client.New(cfg))(t)
	t.Cleanup(c.Close)
	return c
}

// mock returns a client of a server with one handler.
func mock(t *testing.T, cfg client.Config, handler http.HandlerFunc) *client.Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	cfg.URL = server.URL
	return connect(t, cfg)
}

// newSite serves the real API, services and Raft state. It returns a client for the project's owner or the operator.
func newSite(t *testing.T, operator bool) (*managertest.Site, *client.Client) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	rest := api.New(s.Service, api.Options{Version: "1.2.3", Logger: slog.New(slog.DiscardHandler), Operator: operator})
	app := managertest.NewApp(rest.ErrorHandler(fiber.DefaultErrorHandler))
	rest.Register(app)
	s.Serve(app, rest.Close)
	return s, connect(t, client.Config{URL: s.Addr, Token: s.Token(s.Users["owner"], state.ScopeAll, "")})
}
