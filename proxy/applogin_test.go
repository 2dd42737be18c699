package proxy_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"kiosc/cluster/handoff"
	"kiosc/cluster/wire"
)

// ways are those by which managers reach apps.
var ways = map[string]func(t *testing.T, app string) dialer{
	"tunnel":  tunnel,
	"sockets": func(_ *testing.T, app string) dialer { return kept(dialTo(app)) },
}

// onThisMachine is what a manager has of an agent on its own machine, for all tests of the package. The agent dials
// whatever address it is asked for.
var onThisMachine = sync.OnceValues(func() (*handoff.Invitation, error) {
	dir, err := os.MkdirTemp("", "kiosc")
	if err != nil {
		return nil, err
	}
	l, err := handoff.Listen(filepath.Join(dir, "apps.sock"))
	if err != nil {
		return nil, err
	}
	go l.Serve(context.Background())
	i := l.Invite()
	agent, err := handoff.Connect(context.Background(), i.Offer)
	if err != nil {
		return nil, err
	}
	go agent.Serve(context.Background(), 10_000, func(ctx context.Context, to wire.ProxyHeader, give handoff.SendFunc) {
		conn, err := net.Dial("tcp", to.Container)
		if err != nil {
			give(nil, &wire.ProxyAnswer{Error: err.Error()})
			return
		}
		if s := give(conn.(*net.TCPConn), &wire.ProxyAnswer{}); s != nil {
			<-ctx.Done()
			s.End()
		}
	})
	for i.Receiver() == nil {
		time.Sleep(time.Millisecond)
	}
	return i, os.RemoveAll(dir) // whoever is connected needs no path
})

// dialTo reaches an app by a socket that an agent hands over.
func dialTo(addr string) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		i, err := onThisMachine()
		if err != nil {
			return nil, err
		}
		conn, answer, err := i.Receiver().Dial(ctx, wire.ProxyHeader{Container: addr})
		if err != nil {
			return nil, err
		}
		if conn == nil {
			return nil, errors.New(answer.Error)
		}
		return conn, nil
	}
}

// kept has connections kept for later requests.
func kept(d dialer) dialer {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := d(ctx)
		if err != nil {
			return nil, err
		}
		return keptConn{conn.(*handoff.Conn)}, nil
	}
}

type keptConn struct{ *handoff.Conn }

func (keptConn) Rest()          {}
func (c keptConn) Resume() bool { return staysQuiet(c.Quiet) }

// staysQuiet gives an end, or bytes, that are on their way a moment to come.
func staysQuiet(quiet func() bool) bool {
	for end := time.Now().Add(20 * time.Millisecond); time.Now().Before(end); time.Sleep(time.Millisecond) {
		if !quiet() {
			return false
		}
	}
	return true
}
