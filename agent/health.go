package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"
)

// healthSocket is in the data directory, for Health alone.
const healthSocket = "health.sock"

// healthTimeout bounds what the other side of the socket may take.
const healthTimeout = 5 * time.Second

// tellHealth tells who connects to a Unix socket in the data directory whether the agent can do its work, until ctx
// ends. An agent without that socket works as well.
func (a *Agent) tellHealth(ctx context.Context) {
	path := filepath.Join(a.cfg.Dir, healthSocket)
	err := os.Remove(path) // an earlier process may have left it
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	var ln net.Listener
	if err == nil {
		ln, err = net.Listen("unix", path)
	}
	if err != nil {
		a.logger.Warn("cannot open the socket for \"kiosc health agent\"", "error", err)
		return
	}
	defer context.AfterFunc(ctx, func() { ln.Close() })()
	defer ln.Close()
	for {
		conn, err := ln.Accept()
		if err != nil {
			return
		}
		_ = conn.SetDeadline(time.Now().Add(healthTimeout))
		_, _ = io.WriteString(conn, a.unready())
		_ = conn.Close()
	}
}

// unready says in a sentence why the agent can't do its work; empty where it can.
func (a *Agent) unready() string {
	switch {
	case !a.conns.any():
		return "This agent is not connected to any manager."
	case a.watch.isAway():
		return "The Docker Engine does not respond."
	}
	return ""
}

// Health asks the agent with a data directory on this machine why it can't do its work; unready is empty where it can.
// The error says that none runs.
func Health(ctx context.Context, dir string) (unready string, err error) {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", filepath.Join(dir, healthSocket))
	if err != nil {
		return "", fmt.Errorf("no agent is running in the data directory %s: %w", dir, err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(healthTimeout))
	text, err := io.ReadAll(conn)
	if err != nil {
		return "", fmt.Errorf("the agent in the data directory %s does not respond: %w", dir, err)
	}
	return string(text), nil
}
