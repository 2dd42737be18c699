//go:build e2e && soak

package e2e_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestSoak_SnapshotsOfABusyDatabase(t *testing.T) {
	k := testbed.Start(t)
	for _, journal := range []string{"delete", "wal"} {
		d := startBusyDatabase(k, journal)
		for i := range 25 {
			s := d.snapshot()
			require.True(t, s.Consistent, "%s %d", journal, i)
			require.Equal(t, "ok", d.check(s), "%s %d", journal, i)
		}
		k.CLI("container", "update", d.id, "--ignore-snapshot-defaults")
		corrupt := 0
		for range 4 {
			s := d.snapshot()
			require.False(t, s.Consistent)
			if d.check(s) != "ok" {
				corrupt++
			}
		}
		fmt.Fprintf(t.Output(), "journal mode %s: %d of 4 snapshots without a pause are corrupt\n", journal, corrupt)
		k.CLI("container", "stop", d.id, "--wait")
	}
}

// TestSoakVolumePages_ShowWhatSnapshotsLack has a sudden loss, an incomplete snapshot and damage on one page.
func TestSoakVolumePages_ShowWhatSnapshotsLack(t *testing.T) {
	store := t.TempDir()
	s := snapshotSite{testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2, Grace: 10 * time.Second,
		ManagerEnv: []string{testbed.SingleOrigin, "KIOSC_STORE=" + store, "KIOSC_AUTO_RESTORE=true"}})}
	s.CLI("node", "drain", "d2")
	app := s.startWith("data", map[string]any{})
	s.WaitState(moment, app, "running")
	s.CLI("node", "activate", "d2")
	for _, script := range []string{
		"for i in $(seq 30); do echo $i >file$i; done",
		`rm file*; echo saved >notes; python3 -c 'import os
for _ in range(25): os.mkdir("d" * 200); os.chdir("d" * 200)'`,
		"rm -r ddd*; head -c 2M /dev/urandom >large",
	} {
		s.shell("d1", "data", script)
		s.CLI("volume", "snapshot", "Demo", "data")
	}
	packs, _ := filepath.Glob(store + "/snapshots/*/data/*/data/*/*")
	for _, pack := range packs {
		if info, err := os.Stat(pack); err == nil && info.Size() > 1<<20 {
			require.NoError(t, os.Remove(pack))
		}
	}

	t.Log("nobody has verified the store, so the failover finds the damage")
	s.Machines.Kill("d1", testbed.PowerOff)
	s.Agent(1).Kill()
	s.Wait(settling, "the app runs on the other host", func() bool { return s.runsOnlyOn("d2", app) })
	require.Equal(t, "saved\n", s.shell("d2", "data", "cat notes; test ! -e large"))
	admin := open(t, balance(t, s.Managers()))
	logIn(admin)
	admin.inspect("volume-shortcomings", "/volumes/detail/"+s.Project()+"/data")
	for _, text := range []string{"damaged", "incomplete", "file name too long", "Most files were lost afterwards"} {
		admin.shows(text)
	}
	require.Regexp(t, "Later changes are missing.* The newer snapshot of .* is damaged", fmt.Sprint(s.Log(app)))

	t.Log("the daily verification finds a flipped bit, and the summary follows")
	admin.inspect("overview-recovery", "/kioscadmin/overview")
	admin.shows("There is no current backup.")
	passphrase := filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("words of the operators"), 0o600))
	s.CLI("backup", filepath.Join(t.TempDir(), "site.backup"), "--passphrase-file", passphrase)
	s.shell("d2", "data", "head -c 3M /dev/urandom >large")
	s.CLI("volume", "snapshot", "Demo", "data")
	require.Contains(t, s.CLI("store", "status", "--check"), "1 of 1 volumes")
	s.Agent(2).Kill()
	packs, _ = filepath.Glob(store + "/snapshots/*/data/*/data/*/*")
	for _, pack := range packs {
		if content, err := os.ReadFile(pack); err == nil && len(content) > 1<<20 {
			content[100] ^= 1
			require.NoError(t, os.WriteFile(pack, content, 0o600))
		}
	}
	s.FailingCLI("task", "run", "store-verify")
	require.Regexp(t, `(?s)0 of 1 volumes.*Demo / data: Its snapshots are damaged`, s.CLI("store", "status"))
	require.Contains(t, s.FailingCLI("store", "status", "--check"), "exit status 4")
	admin.inspect("overview-unprotected", "/kioscadmin/overview")
	s.Agent(2).Start()
	s.Wait(settling, "the volume is stored again", func() bool { return !s.volume("data").Unprotected })
	require.Contains(t, s.CLI("store", "status", "--check"), "last verified on")
}
