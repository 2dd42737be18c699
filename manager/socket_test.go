package manager_test

import (
	"bufio"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAdminSocket_RejectsLargeRequestsWithAResponse(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	start(t, cfg)
	conn, err := net.Dial("unix", filepath.Join(cfg.DataDir, "admin.sock"))
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.SetDeadline(time.Now().Add(soon)))
	request, err := http.NewRequest("POST", "http://kiosc/project/api/create?a=%F6"+strings.Repeat("a", 30_000),
		strings.NewReader(strings.Repeat("a", 4<<20)))
	require.NoError(t, err)
	require.NoError(t, request.Write(conn))
	response, err := http.ReadResponse(bufio.NewReader(conn), request)
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, http.StatusBadRequest, response.StatusCode)
}
