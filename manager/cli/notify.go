//go:build linux

package cli

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"kiosc/agent"
	"kiosc/manager"
)

const (
	// peerWait bounds how long a start waits for other nodes or Docker, and startWait the whole start. The node then
	// reports that it is ready all the same, so that it neither blocks a boot or an upgrade nor gets killed.
	peerWait  = 20 * time.Second
	startWait = 10 * time.Minute
	// extension is the time that systemd is asked to add to the start timeout, every extendEvery.
	extension   = 90 * time.Second
	extendEvery = 5 * time.Second

	notifySocket = "NOTIFY_SOCKET"
	statusReady  = "Ready"
)

// phase returns a node's status for "systemctl status", and whether the node is waiting for something else than itself.
type phase func() (status string, blocked bool)

// notifier reports a node's progress to systemd; see sd_notify(3).
type notifier struct {
	socket              string
	peerWait, startWait time.Duration
	logger              *slog.Logger
	phase               atomic.Pointer[phase] // nil while the node opens its data
}

// notifySystemd reports until the command is interrupted or stop is called. It does nothing unless the unit has
// Type=notify.
func notifySystemd(cmd *cobra.Command, logger *slog.Logger) (n *notifier, stop func()) {
	n = &notifier{socket: getenv(cmd, notifySocket), peerWait: peerWait, startWait: startWait, logger: logger}
	if n.socket == "" {
		return n, func() {}
	}
	_ = os.Unsetenv(notifySocket) // hooks, restic and the browser must not speak for the service
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.run(ctx, cmd.Context().Done())
	}()
	return n, func() {
		cancel()
		<-done
	}
}

func (n *notifier) follow(p phase) { n.phase.Store(&p) }

// run sends READY=1 once, and keeps the status current afterwards. A node that fails sends no STOPPING=1, because its
// exit code tells systemd more.
func (n *notifier) run(ctx context.Context, stopping <-chan struct{}) {
	tick := time.NewTicker(50 * time.Millisecond)
	defer tick.Stop()
	var sent string
	var ready bool
	var extended time.Time
	began := time.Now()
	unblocked := began
	for {
		status, blocked := "Starting", false
		if p := n.phase.Load(); p != nil {
			status, blocked = (*p)()
		}
		if !blocked {
			unblocked = time.Now()
		}
		if status != sent && n.send("STATUS="+status) {
			sent = status
		}
		switch {
		case ready:
		case status == statusReady || time.Since(unblocked) > n.peerWait || time.Since(began) > n.startWait:
			ready = n.send("READY=1")
			tick.Reset(2 * time.Second)
		case time.Since(extended) > extendEvery:
			n.send(fmt.Sprint("EXTEND_TIMEOUT_USEC=", extension.Microseconds()))
			extended = time.Now()
		}
		select {
		case <-tick.C:
		case <-stopping:
			n.send("STOPPING=1\nSTATUS=")
			return
		case <-ctx.Done():
			return
		}
	}
}

func (n *notifier) send(state string) bool {
	conn, err := net.Dial("unixgram", n.socket)
	if err == nil {
		defer conn.Close()
		_ = conn.SetDeadline(time.Now().Add(extendEvery))
		_, err = conn.Write([]byte(state))
	}
	if err != nil {
		n.logger.Warn("cannot notify systemd", "error", err)
	}
	return err == nil
}

func managerPhase(m *manager.Manager) phase {
	return func() (string, bool) {
		switch leader, state := m.Pending(); {
		case leader:
			return "Waiting for a quorum of managers", true
		case state:
			return "Loading the cluster state", false
		}
		return statusReady, false
	}
}

// agentPhase is always blocked until the agent is ready: it has no long work of its own at the start.
func agentPhase(ctx context.Context, dir string) phase {
	return func() (string, bool) {
		switch unready, err := agent.Health(ctx, dir); {
		case err != nil:
			return "Starting", true
		case unready != "":
			return unready, true
		}
		return statusReady, false
	}
}
