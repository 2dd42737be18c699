//go:build e2e

package e2e_test

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestUpgrade_OneByOneUnderLoad brings three managers and two agents of the latest release to this one, as
// docs/upgrading.md says, while people work with them. deploy/testbed/routes tests every write route this way.
func TestUpgrade_OneByOneUnderLoad(t *testing.T) {
	t.Parallel()
	upgradeUnderLoad(t, testbed.Earlier(t, testbed.LatestRelease), 6)
}

func upgradeUnderLoad(t *testing.T, earlier string, level int) {
	o, hasStore := testbed.Options{Managers: 3, Agents: 2, Shared: true, Program: earlier}, level >= 6
	if hasStore {
		o.ManagerEnv = []string{"KIOSC_STORE=" + t.TempDir(), "KIOSC_IMAGE_ARCHIVE=false",
			"KIOSC_SCHEDULED_SNAPSHOTS=false"}
	}
	c := &cluster{testbed.StartCluster(t, o), map[string]string{}}
	ids, unharmed := c.occupy(2)
	var work *mixedWork
	if hasStore {
		work = &mixedWork{Cluster: c.Cluster, app: startAppWithVolume(c.Cluster, mixedVolume)}
	}
	written, uploaded := c.writers(100*time.Millisecond), c.uploaders(200*time.Millisecond)

	leader := c.Leader()
	order := append(c.Others(leader), leader)
	install := func(m *testbed.Manager, program string) {
		through := order[0]
		if m == through {
			through = order[1]
		}
		visitor := dial(t, through, ids[0])
		m.Stop()
		m.Install(program)
		m.Start()
		m.WaitReady()
		c.WaitReady()
		echo(t, visitor, "through a manager that has gone on")
		visitor.CloseNow()
	}
	unseat := func(m *testbed.Manager, program string) {
		c.Wait(settling, m.Name+" does not lead", func() bool {
			if c.Leader() == m {
				install(m, program)
			}
			return c.Leader() != m
		})
	}
	install(order[0], "")
	install(order[0], earlier) // back again, which is possible until all know what is new
	for i, m := range order {
		if hasStore && i == 1 {
			unseat(order[0], "") // an old manager leads
			work.requestThrough(order[0], order[1])
		} else if hasStore && i == 2 {
			unseat(m, earlier) // a new manager leads
			work.requestThrough(order...)
		}
		status, err := m.Status()
		require.NoError(t, err)
		require.Equal(t, level, status.FeatureLevel, "nothing new is in use while an earlier version is there")
		install(m, "")
	}
	c.Wait(moment, "what is new is in use", func() bool { return c.Status().FeatureLevel > level })
	if hasStore {
		work.requestThrough(order[0]) // as recorded operations, with old agents
	}
	for i := 1; i <= 2; i++ {
		a := c.Agent(i)
		a.Stop()
		a.Install("")
		a.Start()
		c.WaitReady()
	}
	c.kept(written(), 3)
	c.filesKept(uploaded())
	unharmed()
	for _, m := range order {
		require.NotContains(t, m.Output(), "panic:")
	}
	c.Agent(1).Stop() // their log lines would keep changing the state
	c.Agent(2).Stop()
	c.RequireSameState()
	tooOld(t, c, earlier)
}

// tooOld has a manager of the earlier version ask to join.
func tooOld(t *testing.T, c *cluster, earlier string) {
	ctx, cancel := context.WithTimeout(t.Context(), moment)
	defer cancel()
	token := strings.TrimSpace(c.CLI("join-token", "manager"))
	out, err := exec.CommandContext(ctx, earlier, "manager", "--name", "late", "--listen", "127.0.0.1:0",
		"--cluster-listen", "127.0.0.1:0",
		"--data-dir", filepath.Join(t.TempDir(), "late"), "--join", c.Manager(1).ClusterAddr(), "--token",
		token).CombinedOutput()
	require.Error(t, err)
	require.Contains(t, string(out), "older version of Kiosc than the cluster")
	require.NotContains(t, string(out), "panic:")
}
