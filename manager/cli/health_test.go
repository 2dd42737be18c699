package cli_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHealth(t *testing.T) {
	f := newFake(t)
	f.answer("GET /healthz", "ok\n")
	f.serve("GET /readyz", func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "This manager's disk is full.", http.StatusServiceUnavailable)
	})
	f.ok("health", "manager")
	_, stderr, code := f.run("health", "manager", "--ready")
	require.Equal(t, 4, code)
	require.Equal(t, "kiosc: This manager's disk is full.\n", stderr)
	f.answer("GET /readyz", "ok\n")
	f.ok("health", "manager", "--ready")

	_, stderr, code = f.run("health", "agent")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "no agent is running in the data directory "+f.dir)
}
