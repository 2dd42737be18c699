//go:build e2e && soak

package e2e_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoak_PublishedVersion_OutlivesItsHost starts v1 on the other kind of engine, which has never had its image.
func TestSoak_PublishedVersion_OutlivesItsHost(t *testing.T) {
	a := startCitedApp(t, testbed.Options{
		Managers:   3,
		Engines:    []testbed.Engine{testbed.Classic, testbed.Containerd},
		Grace:      15 * time.Second,
		ManagerEnv: []string{"KIOSC_STORE=" + t.TempDir()},
	})
	version := a.publishAndChange()

	// Whichever manager leads, the others can publish too.
	for _, m := range a.Others(a.Leader()) {
		status, body, err := m.Try(settling, "POST", "/containers/api/versions/"+a.id,
			map[string]string{"name": m.Name})
		require.NoError(t, err)
		require.Equal(t, 201, status, string(body))
	}

	a.CLI("node", "drain", "d2")
	a.requireFirstBuild(version, "d1")
	require.Equal(t, firstResponse+"+v1", a.ask(version, "+v1"), "the copy is writable")
	a.do("stop", version)
	a.CLI("node", "activate", "d2")

	a.CLI("cluster", "rotate-key", "--overlap", "1s")
	a.Machines.Kill("d1", testbed.KillAll)
	leader := a.Leader()
	leader.Kill()
	a.LeaderOtherThan(leader)
	a.requireFirstBuild(version, "d2")
	require.Equal(t, 2, strings.Count(strings.TrimSpace(a.CLI("container", "history", version))+"\n", "\n"))

	a.CLI("container", "withdraw", version, "--force")
	a.Wait(settling, "the Docker container to be removed", func() bool {
		return a.Machines.Docker("d2", "ps", "--all", "--quiet", "--filter", "label=kiosc.container="+version) == ""
	})
}
