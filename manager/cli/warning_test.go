package cli_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWarning_FromTheManager(t *testing.T) {
	f := newFake(t)
	f.serve("POST /kioscadmin/api/nodes/drain/host-2", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Warning", `299 kiosc "Ignored unknown or read-only fields: deadline"`)
		w.Write([]byte("{}"))
	})
	_, stderr := f.ok("node", "drain", "host-2", "--detach")
	require.Equal(t, "Warning: Ignored unknown or read-only fields: deadline\n", stderr)
}

func TestWarning_UnknownFieldInAFile(t *testing.T) {
	s := newSite(t)
	s.stdin = `{"title": "App", "repository": "nginx", "tag": "1", "state": "running", "memory_limt": 1}`
	_, stderr, code := s.run("container", "create", "Mice", "--from", "-")
	require.Zero(t, code, stderr)
	require.Equal(t, "Warning: Ignored unknown fields in -: memory_limt\n", stderr)
}
