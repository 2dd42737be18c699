//go:build e2e

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// withoutVolumeReports is the last release whose agents do not report their volumes.
const withoutVolumeReports = "71249c1"

// notebooks is a cluster with a per-user app that has a personal volume at /work.
type notebooks struct {
	*cluster
	app string
}

func (n *notebooks) user(name string) *guest {
	password := strings.TrimSpace(n.CLI("user", "add", name))
	n.CLI("member", "add", "Demo", name, "guest")
	return &guest{c: n.cluster, app: n.app, name: name, password: password}
}

// session opens the app as a user, calls work with the host and the Docker container, and deletes the instance.
func (n *notebooks) session(user *guest, work func(host, docker string)) {
	n.Helper()
	n.WaitWhile(settling, func() string {
		user.manager = 0
		if _, err := user.ask(); err != nil {
			return fmt.Sprintf("%s cannot open the app: %v\n%s", user.name, err, strings.Join(n.Log(n.app), "\n"))
		}
		return ""
	})
	own := instancesOf(&n.Client, n.app)[0]
	work(own.Node, own.Docker)
	n.CLI("container", "rm", own.UUID, "--wait")
}

// write stores a file in the user's volume and returns the volume's host.
func (n *notebooks) write(user *guest) (on string) {
	file := filepath.Join(n.TempDir(), "results")
	require.NoError(n, os.WriteFile(file, []byte("results of "+user.name), 0o600))
	n.session(user, func(host, docker string) {
		on = host
		n.Machines.Docker(host, "cp", file, docker+":/work/")
	})
	return on
}

func (n *notebooks) hasFile(user *guest) (has bool) {
	n.session(user, func(host, docker string) {
		has = strings.Contains(n.Machines.Docker(host, "cp", docker+":/work", "-"), "results of "+user.name)
	})
	return has
}

func (n *notebooks) notifications(user *guest) string {
	client := testbed.Client{TB: n.TB, Addr: n.Manager(1).Addr,
		Token: strings.TrimSpace(n.CLI("token", "create", "--user", user.name))}
	status, body := client.Request(http.MethodGet, "/notices/api/list", nil)
	require.Equal(n, http.StatusOK, status)
	return string(body)
}

// TestVolumes_SurviveMaintenance follows personal volumes of an earlier release on two real Docker Engines.
func TestVolumes_SurviveMaintenance(t *testing.T) {
	t.Parallel()
	earlier := testbed.Earlier(t, withoutVolumeReports)
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2, Program: earlier})
	manager, d1, d2 := c.Manager(1), c.Agent(1), c.Agent(2)
	n := &notebooks{&cluster{Cluster: c}, c.Create("Notebook", map[string]any{
		"instances": "per user",
		"volumes":   map[string]string{"w-{user}": "/work"},
	})}
	ana, bob := n.user("ana"), n.user("bob")
	dir := t.TempDir()
	backup, passphrase := filepath.Join(dir, "backup"), filepath.Join(dir, "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("a long passphrase of the test"), 0o600))
	c.CLI("backup", backup, "--passphrase-file", passphrase)
	c.CLI("node", "drain", "d2")
	require.Equal(t, "d1", n.write(ana))
	personal := c.Machines.Docker("d1", "volume", "ls", "--format", `{{.Label "kiosc.volume"}}`)
	require.Equal(t, "d1", n.write(bob))
	shared := c.Create("Shared", map[string]any{"volumes": map[string]string{personal: "/work"}})
	c.Act("start", shared)
	c.WaitState(moment, shared, "running")

	t.Log("after the upgrade, a shared container neither mounts nor deletes a personal volume")
	manager.Install("")
	manager.Restart()
	c.WaitState(moment, shared, "exited")
	c.CLI("container", "rm", shared, "--wait")
	require.True(t, n.hasFile(ana))

	t.Log("after a restore, a user waits for the host with the volume, whose agent is still old")
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", manager.PID()))
	require.NoError(t, err)
	d1.Stop()
	d2.Stop()
	manager.Stop()
	require.NoError(t, os.RemoveAll(manager.Dir))
	out, err := exec.Command(program, "restore", backup, "--passphrase-file", passphrase, "--data-dir", manager.Dir,
		"--name", manager.Name, "--advertise", manager.ClusterAddr()).CombinedOutput()
	require.NoError(t, err, string(out))
	manager.Start()
	manager.WaitReady()
	d2.Install("")
	d2.Start()
	ana.session, bob.session = nil, nil
	c.Wait(moment, "d2 has reported", func() bool {
		return !strings.Contains(c.CLI("node", "inspect", "d2"), "not reported its volumes")
	})
	require.Contains(t, c.CLI("node", "inspect", "d1"), "not reported its volumes")
	_, err = ana.ask()
	require.ErrorContains(t, err, "not open yet")
	require.Contains(t, c.CLI("container", "instances", n.app), "ana")
	d1.Start()
	require.True(t, n.hasFile(ana))
	require.Empty(t, c.Machines.Docker("d2", "volume", "ls", "-q"))

	t.Log("volumes work after a restart of the host, and of Docker") // inspecting them first would hide a failure
	d1.Install("")
	c.Machines.Kill("d1", testbed.PowerOff)
	d1.Kill()
	c.Machines.Restart("d1")
	d1.Start()
	require.True(t, n.hasFile(ana))
	c.Machines.Kill("d1", testbed.DockerdOnly)
	c.Machines.Restart("d1")
	require.True(t, n.hasFile(bob))
	require.NotContains(t, n.notifications(ana)+n.notifications(bob), "volume_")

	t.Log("removing the host needs force, and the empty replacement is announced")
	require.Regexp(t, personal+` +Demo +ana +Notebook`, c.CLI("node", "inspect", "d1"))
	status, body := c.Request(http.MethodDelete, "/kioscadmin/api/nodes/delete/d1", nil)
	require.Equal(t, http.StatusConflict, status)
	require.Contains(t, string(body), "Demo / "+personal+" (ana)")
	d1.Stop()
	c.CLI("node", "rm", "d1", "--force")
	require.False(t, n.hasFile(ana))
	require.Contains(t, n.notifications(ana), "volume_replaced")

	t.Log("when the host joins again, one volume is adopted and the other is a conflict")
	require.NoError(t, os.RemoveAll(d1.Dir))
	d1.StartWith("--token", strings.TrimSpace(c.CLI("join-token", "agent")))
	c.Wait(moment, "the conflict is announced", func() bool { return c.LogHas(n.app, "has a conflict") })
	require.Contains(t, n.notifications(ana), "volume_copy")
	require.True(t, n.hasFile(bob))
	require.Contains(t, c.CLI("docker", "ls", "d1"), "This is a conflict")

	t.Log("a volume that is removed with Docker's own command is not replaced silently")
	c.Machines.Docker("d2", "volume", "rm", c.Machines.Docker("d2", "volume", "ls", "-q"))
	if n.hasFile(ana) { // an inventory came first, and the copy has taken over
		require.Contains(t, n.notifications(ana), "volume_found")
	} else {
		require.Equal(t, 2, strings.Count(n.notifications(ana), "volume_replaced"))
	}

	t.Log("deleting a per-user app deletes its common volume and keeps the personal ones")
	status, body = c.Request(http.MethodPatch, "/containers/api/update/"+n.app,
		map[string]any{"volumes": map[string]string{"w-{user}": "/work", "course": "/course"}})
	require.Equal(t, http.StatusOK, status, string(body))
	require.True(t, n.hasFile(bob))
	volumes := func() string { return c.Machines.Docker("d1", "volume", "ls", "-q") }
	require.Contains(t, volumes(), "-course")
	c.CLI("container", "stop", n.app, "--wait")
	require.Contains(t, c.CLI("container", "remove-stopped"),
		"deletes volumes: course; keeps volumes: w-{user}; takes final snapshots of: course")
	c.CLI("container", "remove-stopped", "--remove")
	c.Wait(moment, "the common volume is deleted", func() bool { return !strings.Contains(volumes(), "-course") })
	require.Len(t, strings.Fields(volumes()), 2)
}
