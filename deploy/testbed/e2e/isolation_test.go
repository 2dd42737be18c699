//go:build e2e

package e2e_test

import (
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestIsolation_PrivateInstancesAcceptOnlyTheAgent sends every kind of probe between the instances of a project, from
// before an upgrade until after a Docker restart. All addresses belong to the testbed, which has no route out.
func TestIsolation_PrivateInstancesAcceptOnlyTheAgent(t *testing.T) {
	t.Parallel()
	testbed.EachEngine(t, func(t *testing.T, engine testbed.Engine) {
		for _, mode := range []string{"docker-shared", "host"} {
			t.Run(mode, func(t *testing.T) {
				t.Parallel()
				n := startNeighborhood(t, engine, mode)
				n.expect("the control before the upgrade", everythingOpen)
				n.upgrade(mode == "host")
				n.restartAgentWithoutLeader()
				n.restartDocker()
				n.reuseAddresses()
				n.removeRules()
				n.expect("the control without rules", everythingOpen)
				n.startUnderFlood()
			})
		}
	})
}

const tooOldToIsolate = "Its agent is too old to isolate per-user and seat instances"

func (n *neighborhood) upgrade(agentFirst bool) {
	before := n.dockerState()
	install := func(node *testbed.Node) {
		node.Stop()
		node.Install("")
		node.Start()
		n.WaitReady()
	}
	if agentFirst {
		install(n.Agent(1).Node)
		n.visit()
		install(n.Manager(1).Node)
	} else {
		install(n.Manager(1).Node)
		n.warned(tooOldToIsolate)
		n.visit()
		install(n.Agent(1).Node)
	}
	n.waitForRules()
	n.expect("after the upgrade", privateClosed)
	n.visit()
	require.Equal(n, before, n.dockerState())
	require.NotContains(n, n.CLI("cluster", "status"), "isolate")
}

// restartAgentWithoutLeader needs the agent to remember the instances that have no label.
func (n *neighborhood) restartAgentWithoutLeader() {
	n.Manager(1).Kill()
	n.Agent(1).Kill()
	n.removeRules()
	n.Agent(1).Start()
	n.waitForRules()
	// Some hosts' sysctl configuration does this, at any time.
	n.shell(dockerHost, "echo 0 | tee /proc/sys/net/bridge/bridge-nf-call-ip*tables")
	n.expect("without a leader", privateClosed)
	n.Manager(1).Start()
	n.WaitReady()
}

func (n *neighborhood) restartDocker() {
	n.Machines.Kill(dockerHost, testbed.DockerdOnly)
	n.expect("while Docker is down", privateClosed)
	n.Machines.Restart(dockerHost)
	n.replaceAll()
	n.expect("after a Docker restart", privateClosed, n.smallFiles()...)
}

// reuseAddresses gives private instances the addresses of other containers while the agent is down.
func (n *neighborhood) reuseAddresses() {
	n.Agent(1).Kill()
	peer := func(from, to *neighbor, open bool) attempt {
		return attempt{from: from, to: to, name: "a response", protocol: "peer", address: to.ipv4(), open: open}
	}
	n.expect("while the agent is down", privateClosed, peer(n.ben, n.replica, true))
	n.check("before the addresses change", peer(n.replica, n.ben, true))
	n.swapAddresses(n.ben, n.seat)
	n.swapAddresses(n.ana, n.shared)
	n.expect("with reused addresses", func(to *neighbor) bool {
		return to == n.replica // a container that the agent has not seen start is closed
	}, peer(n.replica, n.seat, false))
}

func (n *neighborhood) swapAddresses(a, b *neighbor) {
	if a.ip.Less(b.ip) {
		a, b = b, a // Docker assigns the lowest free address
	}
	want := []netip.Addr{b.ip, a.ip}
	n.Machines.Docker(dockerHost, "stop", "-t", "0", a.dockerID, b.dockerID)
	n.Machines.Docker(dockerHost, "start", a.dockerID, b.dockerID)
	n.locate(a, b)
	require.Equal(n, want, []netip.Addr{a.ip, b.ip})
}

// startUnderFlood starts the first private instance of a network without rules, during continuous broadcasts.
func (n *neighborhood) startUnderFlood() {
	n.Machines.Docker(dockerHost, "rm", "-f", n.ana.dockerID, n.ben.dockerID, n.seat.dockerID)
	n.call(n.replica, "flood", []probe{{"peer", broadcast, "flood"}})
	n.Agent(1).Start()
	n.open(n.ana, true)
	n.locate(n.ana)
	n.Wait(moment, "the shared app receives the flood", func() bool {
		return slices.Contains(n.call(n.shared, "received", nil), "flood")
	})
	require.Empty(n, n.call(n.ana, "received", nil))
}

func (n *neighborhood) waitForRules() {
	n.Wait(moment, "the agent has written its rules", func() bool {
		out := n.shell(dockerHost, "ip6tables -w -t mangle -S; ip -d link show type bridge")
		return strings.Contains(out, "-TO2 -j DROP") && strings.Contains(out, "nf_call_ip6tables 1")
	})
}

func (n *neighborhood) removeRules() {
	n.shell(dockerHost, "for c in iptables ip6tables; do $c -w -t mangle -F; $c -w -t mangle -X; done")
}

func (n *neighborhood) dockerState() string {
	args := []string{"inspect", "-f", "{{.Id}} {{.State.Status}} {{.State.StartedAt}}"}
	for _, app := range n.apps {
		args = append(args, app.dockerID)
	}
	return n.Machines.Docker(dockerHost, args...)
}

func (n *neighborhood) smallFiles() (attempts []attempt) {
	url := fmt.Sprintf("http://kiosc-web:8080/containers/file/serve/%s/data.csv", n.file)
	for _, app := range n.apps {
		attempts = append(attempts, attempt{from: app, to: n.host, name: "a small file", protocol: "http", address: url,
			open: true})
	}
	return attempts
}

// requireIsolation checks that a packaged agent has the permissions and files to isolate an instance. The project must
// have a running shared app. run runs a command on the agent's host.
func requireIsolation(c *testbed.Client, run func(args ...string) string) {
	c.Helper()
	id := c.Create("private", map[string]any{"instances": "per user", "min_instances": 1})
	c.Act("start", id)
	c.Wait(moment, "the per-user instance runs", func() bool { return len(instancesOf(c, id)) == 1 })
	require.False(c, c.LogHas(id, "not isolated"))
	for _, command := range []string{"iptables", "ip6tables"} {
		require.Contains(c, run(command, "-w", "5", "-t", "mangle", "-S"), "--physdev-out veth", "the shared app's port")
	}
	status, raw := c.Request(http.MethodDelete, "/containers/api/delete/"+id, nil)
	require.Equal(c, http.StatusNoContent, status, string(raw))
}
