package cli_test

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
)

// TestAgent_ThatCantWork_DoesNotJoin has a listener in place of a manager, which nobody may ask.
func TestAgent_ThatCantWork_DoesNotJoin(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	asked := make(chan struct{})
	go func() { // ends with the listener
		if conn, err := l.Accept(); err == nil {
			conn.Close()
			close(asked)
		}
	}()
	defer l.Close()
	ca, err := pki.NewCA("c1", time.Now())
	require.NoError(t, err)
	join := []string{"agent", "--join", l.Addr().String(), "--token",
		pki.NewJoinToken(pki.RoleAgent, ca.Certificate).String()}
	for text, args := range map[string][]string{
		"the Docker Engine does not respond at unix:///nonexistent": {"--docker-host", "unix:///nonexistent",
			"--data-dir", t.TempDir()},
		"creating the directory for the node's certificate": {"--data-dir", "/proc/none"},
	} {
		_, stderr, code := run(append(join, args...)...)
		require.Equal(t, 1, code)
		require.Contains(t, stderr, text)
	}
	select {
	case <-asked:
		t.Fatal("a manager was asked")
	default:
	}
}
