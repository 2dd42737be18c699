//go:build e2e && soak

package e2e_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestSoakConflicts_NewerEvidenceWins restores a backup from before a failover twice: with the current store, and
// with a copy of the store from the same time.
func TestSoakConflicts_NewerEvidenceWins(t *testing.T) {
	s := snapshotSite{testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2, Grace: 10 * time.Second,
		ManagerEnv: []string{testbed.SingleOrigin}})} // the load balancer has one port
	manager, dir := s.Manager(1), t.TempDir()
	backup, passphrase := filepath.Join(dir, "backup"), filepath.Join(dir, "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("a long passphrase of the test"), 0o600))
	store, earlierStore := filepath.Join(manager.Dir, "store"), filepath.Join(dir, "earlier")
	run := func(name string, args ...string) {
		out, err := exec.Command(name, args...).CombinedOutput()
		require.NoError(t, err, string(out))
	}
	// restore replaces the manager's data with the backup and a copy of the store.
	restore := func(from string) {
		program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", manager.PID()))
		require.NoError(t, err)
		manager.Stop()
		kept := filepath.Join(t.TempDir(), "store")
		run("cp", "-a", from, kept)
		require.NoError(t, os.RemoveAll(manager.Dir))
		run(program, "restore", backup, "--passphrase-file", passphrase, "--data-dir", manager.Dir, "--name",
			manager.Name, "--advertise", manager.ClusterAddr())
		run("cp", "-a", kept, store)
		manager.Start()
		manager.WaitReady()
	}
	recoveryPoint := func() string {
		archive := filepath.Join(t.TempDir(), "point.tar")
		s.CLI("volume", "export", "Demo", "data", archive, "--snapshot", s.volume("data").RecoveryPoint.ID)
		content, err := os.ReadFile(archive)
		require.NoError(t, err)
		return string(content)
	}

	s.CLI("node", "drain", "d2")
	app := s.startWith("data", map[string]any{"auto_restore": true})
	runsOn := func(host string) {
		t.Helper()
		s.Wait(settling, "the app runs on "+host, func() bool {
			return s.volume("data").Host == host && s.runsOnlyOn(host, app)
		})
	}
	s.WaitState(moment, app, "running")
	s.CLI("node", "activate", "d2")
	s.shell("d1", "data", "echo saved >notes; sync")
	s.CLI("volume", "snapshot", "Demo", "data")
	s.CLI("backup", backup, "--passphrase-file", passphrase)
	run("cp", "-a", store, earlierStore)

	t.Log("the volume fails over after the backup, and its former host returns")
	s.Machines.Kill("d1", testbed.PowerOff)
	s.Agent(1).Kill()
	s.Wait(settling, "the volume is restored", func() bool { return s.volume("data").Host == "d2" })
	s.Machines.Restart("d1")
	s.Agent(1).Start()
	runsOn("d2")
	s.shell("d2", "data", "echo newer work >>notes")
	s.CLI("volume", "snapshot", "Demo", "data")

	t.Log("the store shows that the copy on d2 is newer")
	restore(store)
	runsOn("d2")
	require.Equal(t, "d1", s.volume("data").Conflicts[0].Host)
	require.Contains(t, recoveryPoint(), "newer work")

	t.Log("a store that is as old as the backup shows nothing, so the owner decides")
	restore(earlierStore)
	s.Wait(settling, "Kiosc waits for a decision", func() bool {
		return s.volume("data").AwaitsDecision && len(s.Containers(app)) == 0
	})
	require.Contains(t, s.CLI("volume", "show", "Demo", "data"), "cannot tell which copy")
	b := open(t, balance(t, s.Managers()))
	logIn(b)
	b.inspect("volume-undecided", "/volumes/detail/"+s.Project()+"/data")
	s.CLI("volume", "use", "Demo", "data", "d2", "--force")
	runsOn("d2")
	s.Wait(settling, "the chosen files have a snapshot", func() bool { return s.volume("data").RecoveryPoint != nil })
	require.Contains(t, recoveryPoint(), "newer work")

	t.Log("the choice can be undone")
	b.inspect("volume-conflict", "/volumes/detail/"+s.Project()+"/data")
	b.confirm(`[formaction*="/use/"]`)
	runsOn("d1")
	s.Wait(settling, "the chosen files have a snapshot", func() bool { return s.volume("data").RecoveryPoint != nil })
	require.NotContains(t, recoveryPoint(), "newer work")
	require.Equal(t, "saved\nnewer work\n", s.shell("d2", "data", "cat notes"))
}
