package proxy_test

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

// TestAFreePlaceIsTaken by the first request of a visitor, and not by one who comes too late for it.
func TestAFreePlaceIsTaken(t *testing.T) {
	app := rawApp(t, func(c net.Conn, br *bufio.Reader) {
		_, _ = http.ReadRequest(br)
		_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi")
	})
	for full, status := range map[bool]int{false: http.StatusOK, true: http.StatusServiceUnavailable} {
		var seated atomic.Bool
		addr, _ := start(t, func(who proxy.Credentials) (proxy.Target, error) {
			if seated.Load() {
				return allow(who)
			}
			return proxy.Target{}, &proxy.Denial{Kind: proxy.NotRunning, Take: func(context.Context) error {
				if full {
					return errors.New("taken")
				}
				seated.Store(true)
				return nil
			}}
		}, dialTo(app), nil)
		c := dial(t, addr)
		c.send(get(base + "/"))
		answer, err := http.ReadResponse(c.br, nil)
		require.NoError(t, err)
		require.Equal(t, status, answer.StatusCode)
	}
}
