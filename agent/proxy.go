package agent

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/suspend"
	"kiosc/cluster/handoff"
	"kiosc/cluster/journal"
	"kiosc/cluster/netio"
	"kiosc/cluster/wire"
)

const (
	// proxyDialTimeout bounds the connection to a container's port.
	proxyDialTimeout = 10 * time.Second
	// maxProxied bounds the proxied connections of one session; more are refused.
	maxProxied = 16384
)

// unconfirmed is what visitors' managers hear while the host may not serve.
const unconfirmed = "This Docker host lost its connection and is waiting for the leader to confirm its instances."

// reach connects with a container for as long as the host may serve it, which ends ctx. The caller must call cancel.
func (a *Agent) reach(parent context.Context, to wire.ProxyHeader) (ctx context.Context, cancel func(), conn net.Conn,
	answer *wire.ProxyAnswer) {
	serving, ok := a.lease.hold(to.Leaderless)
	ctx, end := context.WithCancel(parent)
	if !ok {
		return ctx, end, nil, &wire.ProxyAnswer{Error: unconfirmed}
	}
	stop := context.AfterFunc(serving, end)
	resuming, resumed := context.WithTimeout(ctx, proxyDialTimeout)
	done, err := a.suspender.Connect(resuming, to.DockerID)
	resumed()
	cancel = sync.OnceFunc(func() {
		stop()
		end()
		done()
	})
	if errors.Is(err, suspend.ErrStopping) {
		return ctx, cancel, nil, &wire.ProxyAnswer{Error: err.Error(), Refused: true}
	}
	if err != nil {
		a.logger.Warn("cannot resume a suspended app", "container", to.Container, "request",
			journal.Detail(to.Request), "error", err)
		return ctx, cancel, nil, &wire.ProxyAnswer{Error: "resuming the suspended app: " + err.Error()}
	}
	if conn, answer = a.dialContainer(ctx, to); conn == nil {
		level := slog.LevelWarn
		if answer.Refused { // as by each app that has just been started
			level = slog.LevelDebug
		}
		a.logger.Log(ctx, level, "cannot connect a user to an app", "container", to.Container, "request",
			journal.Detail(to.Request), "error", journal.Detail(answer.Error))
	}
	return ctx, cancel, conn, answer
}

// serveSocket lets a visitor's manager, which is on this machine, have the connection with a container.
func (a *Agent) serveSocket(ctx context.Context, to wire.ProxyHeader, give handoff.SendFunc) {
	to.TLS = false // that is for who moves the bytes
	ctx, cancel, conn, answer := a.reach(ctx, to)
	defer cancel()
	plain, _ := conn.(*net.TCPConn)
	given := give(plain, answer)
	if given == nil {
		return
	}
	defer given.End()
	closeOnDisconnect(ctx, given, cancel)
	defer a.traffic.watch(to.DockerID, given)()
	<-ctx.Done()
}

// serveProxy connects a visitor with a container.
func (a *Agent) serveProxy(ctx context.Context, stream *wire.Stream, to wire.ProxyHeader) {
	ctx, cancel, conn, answer := a.reach(ctx, to)
	defer cancel()
	stream.SetWriteDeadline(time.Now().Add(writeTimeout))
	if err := wire.Write(stream, answer); err != nil || conn == nil {
		if conn != nil {
			conn.Close()
		}
		stream.Close()
		return
	}
	stream.SetWriteDeadline(time.Time{})
	if at, err := socketOf(conn); err == nil {
		closeOnDisconnect(ctx, at, cancel)
	}
	visitor := a.traffic.visitor(to.DockerID, stream)
	defer visitor.wait(false)
	wire.Splice(ctx, visitor, netio.Of(conn))
}

func (a *Agent) dialContainer(ctx context.Context, to wire.ProxyHeader) (net.Conn, *wire.ProxyAnswer) {
	ctx, cancel := context.WithTimeout(ctx, proxyDialTimeout)
	defer cancel()
	conn, err := a.engine.Dial(ctx, to.DockerID, to.Port)
	if err == nil && to.TLS {
		conn, err = speakTLS(ctx, conn)
	}
	if err == nil {
		return conn, &wire.ProxyAnswer{TLS: to.TLS}
	}
	answer := &wire.ProxyAnswer{Error: err.Error(), Refused: errors.Is(err, engine.ErrRefused)}
	if answer.Refused {
		answer.Listening, answer.ListeningUnknown = a.readiness.listening(ctx, to, firstLookWait)
	}
	return nil, answer
}

// tlsConn is a connection to an app that speaks TLS.
type tlsConn struct{ *tls.Conn }

// Kill ends the connection at once, where Close may wait for the app.
func (c tlsConn) Kill() { c.NetConn().Close() }

// appTLS verifies no certificate: an app has one that its image has made for itself, and between agent and app there is
// only the Docker host's own network.
var appTLS = &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"http/1.1"}}

// speakTLS shakes hands with an app.
func speakTLS(ctx context.Context, conn net.Conn) (net.Conn, error) {
	secure := tls.Client(conn, appTLS)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, fmt.Errorf("TLS handshake with the app: %w", err)
	}
	return tlsConn{secure}, nil
}
