//go:build e2e

package e2e_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

func TestSuspension_ResumesWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{
		Managers: 3,
		Agents:   1,
		Grace:    10 * time.Second,
		Engines:  []testbed.Engine{testbed.Containerd},
	})
	c.CLI("project", "update", c.Project(), "--egress", "none")
	first := c.Create("first", map[string]any{"heartbeat_url": "/"})
	second := c.Create("second", map[string]any{"suspend_after": "10s"})
	c.Act("start", first)
	c.Act("start", second)
	c.WaitState(moment, first, "running")
	process := c.Containers(first)["d1"][0]
	require.Contains(t, c.FailingCLI("container", "update", first, "--suspend-after", "5s"), "at least 10 seconds")
	c.CLI("container", "update", first, "--suspend-after", "10s")
	paused := func() bool {
		return c.Machines.Docker("d1", "inspect", "--format", "{{.State.Paused}}", process) == "true"
	}
	awaitSuspension := func(id string) {
		c.Wait(2*settling, "the app is suspended", func() bool {
			var got client.Container
			c.Get("/containers/api/detail/"+id, &got)
			return got.State == "running" && got.Status == "running (suspended)"
		})
	}
	awaitSuspension(first)
	awaitSuspension(second)
	require.True(t, paused(), "the setting needs no restart")

	lost := c.Others(c.Manager(1))
	for _, m := range lost {
		m.Kill()
	}
	c.Wait(settling, "the quorum is lost", func() bool {
		status, err := c.Manager(1).Status()
		return err == nil && !status.Quorum
	})
	require.True(t, paused())
	code, body := c.Manager(1).Request(http.MethodGet, "/containers/proxy/"+first+"/", nil)
	require.Equal(t, http.StatusOK, code, string(body))
	require.False(t, paused())
	for _, m := range lost {
		m.Start()
	}
	c.WaitReady()
	c.Wait(settling, "the resumption is logged", func() bool { return c.LogHas(first, "The app was resumed.") })
	require.Equal(t, []string{process}, c.Containers(first)["d1"])

	t.Log("a crash of Docker ends the process, and the app starts again")
	interrupted := c.Containers(second)["d1"][0]
	c.Machines.Kill("d1", testbed.DockerdOnly)
	c.Machines.Restart("d1")
	c.Wait(settling, "the app is replaced", func() bool {
		now := c.Containers(second)["d1"]
		return len(now) == 1 && now[0] != interrupted && c.State(second) == "running"
	})
	c.CLI("container", "update", first, "--suspend-after", "0")
	awaitSuspension(second)

	t.Log("a host that needs memory stops only suspended apps")
	c.CLI("settings", "set", "KIOSC_DOCKER_MIN_FREE_MEMORY=100TiB")
	c.WaitState(settling, second, "exited")
	require.True(t, c.LogHas(second, "its Docker host needed the memory"))
	require.Equal(t, "running", c.State(first))
}
