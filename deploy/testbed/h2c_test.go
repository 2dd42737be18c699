package testbed_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestAnAppThatSpeaksHTTP2Only is reached once its container says so.
func TestAnAppThatSpeaksHTTP2Only(t *testing.T) {
	t.Parallel()
	testbed.Image(t, "kiosc-test/bytes:h2c", "kiosc/deploy/testbed/apps/bytesapp")
	k := testbed.Start(t)
	id := k.Create("gRPC", map[string]any{"repository": "kiosc-test/bytes", "tag": "h2c", "protocol": "h2c",
		"environment": map[string]any{"PROTOCOL": "h2c"}})
	k.Act("start", id)
	k.WaitState(patience, id, "running")
	path := "/containers/proxy/" + id + "/"
	k.Wait(patience, "the app answers", func() bool {
		status, _ := k.Request(http.MethodGet, path+"?n=1", nil)
		return status == http.StatusOK
	})
	for _, query := range []string{"?n=3000000", "?n=3000000&chunked=1"} {
		status, body := k.Request(http.MethodGet, path+query, nil)
		require.Equal(t, http.StatusOK, status)
		require.Len(t, body, 3_000_000)
	}
	status, body := k.Request(http.MethodPost, path, strings.Repeat("x", 2_999_998)) // and quotes
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, string(body), "3000000")

	k.CLI("container", "update", id, "--protocol", "http", "--wait")
	status, body = k.Request(http.MethodGet, path, nil)
	require.Equal(t, http.StatusBadGateway, status)
	require.Contains(t, string(body), "only HTTP/2 as gRPC servers do")
}
