package agent

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const notIsolated = "Per-user and seat instances are not isolated from other instances: "

// startGuarded starts an agent with a firewall.
func startGuarded(t *testing.T) (o *stream, node string) {
	w := newWorld(t)
	m := w.newFakeManager("m")
	cfg := w.config("", m.addr)
	node = cfg.Credentials.Identity().NodeID
	cfg.Firewall = firewall.New(node)
	a := New(cfg)
	a.firewall.every = 500 * time.Millisecond
	w.run(a)
	o = m.session().lead(1)
	o.inventory()
	o.lease(1, time.Hour)
	return o, node
}

// startPrivate returns the last report and the log of a start.
func (o *stream) startPrivate(private bool) (*wire.Report, []string) {
	id := randomHex(6)
	o.send(&wire.Order{Term: o.term, Container: id, Generation: 1, Placement: 1, Action: "start", Spec: wire.Spec{
		Project: "p-" + id,
		Image:   appImage,
		Command: []string{"fetch", "8080"},
		Private: private,
	}})
	return o.told(id, 1)
}

func (o *stream) isolationWarning() string {
	for _, warning := range msg.Strings(o.lease(2, time.Hour).Warnings) {
		if strings.HasPrefix(warning, notIsolated) {
			return warning
		}
	}
	return ""
}

// breakCommand replaces a command with one that fails, until the returned function is called.
func breakCommand(t *testing.T, name, message string) (repair func()) {
	file := filepath.Join(t.TempDir(), name)
	require.NoError(t, os.WriteFile(file, []byte("#!/bin/sh\necho '"+message+"' >&2\nexit 4\n"), 0o755))
	t.Setenv("PATH", filepath.Dir(file)+":"+os.Getenv("PATH"))
	return func() { require.NoError(t, os.Remove(file)) }
}

// TestIsolation_Failures shares one testbed host, whose mounts and rules its cases change in turn.
func TestIsolation_Failures(t *testing.T) {
	if os.Getenv(ownHostMarker) == "" {
		t.Parallel() // the child sets variables, which parallel tests may not
	}
	if !onOwnHost(t) {
		return
	}
	for name, c := range map[string]struct {
		spoil         func(*testing.T) (repair func())
		reason, state string
	}{
		"without permission": {
			spoil:  func(t *testing.T) func() { return breakCommand(t, "iptables", "Permission denied") },
			reason: "the agent has no permission to change firewall rules; run it as root or with CAP_NET_ADMIN",
			state:  "running",
		},
		"without bridge netfilter": {
			spoil: func(t *testing.T) func() {
				const dir = "/proc/sys/net/bridge"
				require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, ""))
				return func() { require.NoError(t, syscall.Unmount(dir, 0)) }
			},
			reason: "the kernel does not filter bridged traffic; load the module br_netfilter",
			state:  "running",
		},
		"a temporary failure": {
			spoil:  func(t *testing.T) func() { return breakCommand(t, "ip6tables-restore", "lock is held") },
			reason: "ip6tables-restore failed: exit status 4 (lock is held)",
			state:  "failed",
		},
	} {
		t.Run(name, func(t *testing.T) {
			repair := c.spoil(t)
			o, node := startGuarded(t)
			shared, _ := o.startPrivate(false)
			require.Equal(t, "running", shared.State)
			require.Empty(t, o.isolationWarning(), "there is nothing to isolate")

			private, log := o.startPrivate(true)
			require.Equal(t, c.state, private.State)
			if c.state == "failed" {
				require.Equal(t, "created", private.Observed.State, "the process has never run")
				require.Contains(t, log,
					"error the instance was not started because the firewall could not isolate it: "+c.reason)
			} else {
				require.Contains(t, log, "warning "+notIsolated+c.reason+".")
			}
			require.Equal(t, notIsolated+c.reason+".", o.isolationWarning())

			repair()
			eventually(t, "the warning to clear", func() bool { return o.isolationWarning() == "" })
			isolated := func() bool { return strings.Contains(strings.Join(rules(t, node), "\n"), "-TO") }
			require.True(t, isolated())
			o.send(&wire.Remove{Term: o.term, DockerIDs: []string{private.Observed.DockerID}})
			eventually(t, "the rules to go with the last private instance", func() bool { return !isolated() })
		})
	}
}
