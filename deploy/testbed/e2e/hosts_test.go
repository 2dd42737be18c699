//go:build e2e

package e2e_test

import (
	"fmt"
	"html"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	// silence is how long nothing may be written for a cluster to count as idle. All periodic tasks run within it.
	silence = 8 * time.Second
	// tasksOften has them run so.
	tasksOften  = "KIOSC_TASK_SCHEDULE=check=2s; sync=2s; stop-expired=2s; drop-uploads=2s; orphans=2s"
	metricsPort = "7446"
)

// idle waits until all is as it should be, and then until nothing is written to the Raft log any more.
func (c *cluster) idle() {
	c.Helper()
	c.WaitReady()
	c.settled()
	m := c.Leader()
	index := func() uint64 {
		s, err := m.Status()
		require.NoError(c, err)
		return s.Index
	}
	last, since := index(), time.Now()
	first := last
	c.WaitWhile(settling, func() string {
		if now := index(); now != last {
			last, since = now, time.Now()
		}
		if time.Since(since) >= silence {
			return ""
		}
		return fmt.Sprintf("the Raft log goes on to grow: %d entries", last-first)
	})
	c.Logf("idle after %d entries", last-first)
}

// agentOf is the agent of a Docker host.
func (c *cluster) agentOf(host string) *testbed.Agent {
	var n int
	_, err := fmt.Sscanf(host, "d%d", &n)
	require.NoError(c, err)
	return c.Agent(n)
}

// metrics are those of the leader.
func (c *cluster) metrics() string {
	c.Helper()
	host, _, err := net.SplitHostPort(c.Leader().Addr)
	require.NoError(c, err)
	_, text, err := (&testbed.Client{TB: c.TB, Addr: net.JoinHostPort(host, metricsPort)}).Fetch("/metrics")
	require.NoError(c, err)
	return text
}

// warned waits until an operator reads something about a host, on the page and in a terminal.
func (c *cluster) warned(text string) {
	c.Helper()
	c.Wait(moment, "operators are warned: "+text, func() bool {
		return strings.Contains(c.CLI("cluster", "status"), text)
	})
	require.Contains(c, html.UnescapeString(c.page(nodesPage)), text)
}

// dockerKilled ends the Docker Engine of a host with apps that nobody has visited since the start of its agent.
func dockerKilled(t *testing.T, c *cluster, ids []string) {
	id := ids[1]
	host := c.host(id)
	c.agentOf(host).Restart()
	c.WaitReady()
	c.settled()
	c.Machines.Kill(host, testbed.DockerdOnly)
	c.Wait(moment, "the status names the host", func() bool { return c.Status().Node(host).Health == "no-docker" })
	for _, m := range c.Managers() {
		m.Wait(moment, "what runs is served through "+m.Name, func() bool { return answers(m, id) })
	}
	c.warned("Docker Engine does not respond")
	require.Contains(t, c.metrics(), "\n"+`kiosc_nodes{availability="active",health="no-docker"} 1`)
	require.Contains(t, c.CLI("task", "run", "check"), "no response from Docker on "+host)
	c.Machines.Restart(host)
	c.WaitReady()
}

// hostFull fills the disk of d3: at first so that nobody can see it in time, and then so that all can. Meanwhile
// another host dies.
func hostFull(t *testing.T, c *cluster, _ []string) {
	const full, dies = "d3", "d1"
	var busy []string // so that the third host is the best place for others
	for _, host := range []string{"d1", "d2"} {
		busy = append(busy, c.start("busy "+host, 1,
			map[string]any{"cpu_reservation": 0.1, "constraints": []string{"node.name == " + host}})...)
	}
	dir := c.Machines.DockerDir(full)
	empty := filepath.Join(dir, "empty")
	require.NoError(t, os.Mkdir(empty, 0o700))
	defer os.RemoveAll(empty)
	var err error
	for n := 0; err == nil; n++ { // no more files have room, and much is free
		err = os.WriteFile(filepath.Join(empty, fmt.Sprint(n)), nil, 0o600)
	}
	require.ErrorContains(t, err, "no space left on device")
	moved := c.start("moved", 1, nil)[0]
	require.True(t, c.LogHas(moved, "The Docker host "+full+
		" cannot start the app. Retrying on "))
	require.NotEqual(t, full, c.host(moved))
	require.NoError(t, os.RemoveAll(empty))

	filling := fill(t, dir, 1<<20)
	defer os.Remove(filling)
	c.warned("The disk with Docker's data is nearly full")
	c.discard(moved)
	other := c.start("other", 1, nil)[0]
	require.NotEqual(t, full, c.host(other))
	require.False(t, c.LogHas(other, "cannot start the app"), "it isn't even tried there")
	c.discard(append(busy, other)...)
	require.Contains(t, c.metrics(), `kiosc_node_disk_size_bytes{node="`+full+`"} 4.194304e+08`)
	before := c.on(full)
	c.Machines.Kill(dies, testbed.PowerOff)
	c.agentOf(dies).Kill()
	c.Wait(settling, "the host is down", func() bool { return c.Status().Node(dies).Health == "down" })
	c.settled()
	require.Equal(t, before, c.on(full), "nothing was moved there")
	c.Machines.Restart(dies)
	c.agentOf(dies).Start()
	c.WaitReady()
}

// on counts the containers that a host has.
func (c *cluster) on(host string) (count int) {
	c.Helper()
	for id := range c.wished {
		count += len(c.Containers(id)[host])
	}
	return count
}

// hostCloned has a copy of a host's data directory in use on another machine.
func hostCloned(t *testing.T, c *cluster, ids []string) {
	host := c.host(ids[0])
	before := c.Containers(ids[0])
	clone := c.Clone(c.agentOf(host))
	c.warned("Two agents use this identity: " + host)
	c.Wait(moment, "it says what to do", func() bool {
		return strings.Contains(clone.Output(), "empty it and join again")
	})
	time.Sleep(2 * grace) // the fault itself, for longer than a host may be unseen
	require.Equal(t, "ready", c.Status().Node(host).Health)
	require.Equal(t, before, c.Containers(ids[0]), "nothing was lost or moved")
	c.Wait(moment, "the app answers", func() bool { return answers(c.Manager(1), ids[0]) })
	clone.Stop()
}
