package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"

	"kiosc/cluster/wire"
	"kiosc/manager/control/agents"
	"kiosc/manager/node/health"
	"kiosc/manager/web/h2c"
	"kiosc/proxy"
)

// Dialer lets the proxy reach containers through the agents' sessions.
type Dialer struct {
	Hub    *agents.Hub
	Health *health.Health
}

// Dial implements proxy.Dialer.
func (d Dialer) Dial(ctx context.Context, t proxy.Target) (net.Conn, error) {
	conn, err := d.Hub.Dial(ctx, t.Node, wire.ProxyHeader{
		Container:  t.Instance,
		DockerID:   t.DockerID,
		Port:       t.Port,
		TLS:        t.TLS,
		Leaderless: d.Health.Leaderless(),
		Request:    t.Request.String(),
	})
	switch {
	case errors.Is(err, agents.ErrRefused):
		return nil, fmt.Errorf("%w: %w", proxy.ErrRefused, err)
	case err != nil && !agents.IsAnswer(err):
		return nil, fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
	}
	if err == nil && t.H2C {
		return h2c.Over(conn), nil
	}
	return conn, err
}
