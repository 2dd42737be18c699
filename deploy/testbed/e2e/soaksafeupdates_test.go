//go:build e2e && soak

package e2e_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestSoak_SafeUpdates sends 100 requests per second through three managers while the app is deployed again.
func TestSoak_SafeUpdates(t *testing.T) {
	c := testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 2, ManagerArgs: []string{"--store", t.TempDir()}})
	const image, interval = "kiosc-safe-updates", 10 * time.Millisecond
	c.Machines.Image(image+":1", deployedProgram)
	password := addVisitor(c.CLI)
	var managers []string
	for _, m := range c.Managers() {
		managers = append(managers, m.Addr)
	}
	for name, replicas := range map[string]int{"single": 0, "one replica": 1, "three replicas": 3} {
		t.Run(name, func(t *testing.T) {
			fields := map[string]any{"repository": image}
			if replicas > 0 {
				fields["replicas"] = replicas
			}
			a := newDeployedApp(t, &c.Client, managers, password, fields)
			a.deploy("v1")
			ask, closeSocket := a.openSocket()
			a.underLoad(interval, func() {
				a.deploy("v2")
				a.deployBroken("crash", "exit code 1", "syntax error", "v2")
				a.deployBroken("error", "HTTP status 500", "undefined variable", "v2")
				a.deployBroken("error", "HTTP status 500", "undefined variable", "v2")
				a.deployBroken("once", "exit code 1", "lost the database", "v2")
				require.Equal(t, "v1", ask())
				a.deploy("v3")
				a.rollBack("v2")
				require.NoError(t, closeSocket())
				c.Wait(3*time.Minute, "the replaced instances are gone", func() bool {
					return len(instancesOf(&c.Client, a.id)) == replicas
				})
				a.requireServes("v2")
			})
		})
	}
	t.Run("leader change", func(t *testing.T) {
		old := c.Leader()
		others := slices.DeleteFunc(slices.Clone(managers), func(addr string) bool { return addr == old.Addr })
		a := newDeployedApp(t, &c.Client, others, password, map[string]any{"repository": image, "replicas": 1})
		a.deploy("v1")
		a.underLoad(interval, func() {
			a.submit("error")
			old.Kill()
			require.Equal(t, client.OutcomeFailed, a.outcome().Outcome)
			a.requireServes("v1")
			a.deploy("v2")
		})
		old.Start()
		c.WaitReady()
		c.RequireSameState()
	})
}
