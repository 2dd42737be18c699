package gateway

import (
	"context"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/proxy"
)

type failingDialer struct{ err error }

func (d failingDialer) Dial(context.Context, proxy.Target) (net.Conn, error) { return nil, d.err }

func TestHasStopped_NeedsTheHostsAnswer(t *testing.T) {
	for err, want := range map[error]bool{proxy.ErrRefused: true, proxy.ErrUnreachable: false} {
		g := &Gateway{Dialer: failingDialer{err}}
		require.Equal(t, want, g.hasStopped(proxy.Target{}), "%v", err)
	}
}
