//go:build e2e && soak

package e2e_test

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestSoak_SnapshotFaults interrupts snapshots of a paused app, and fills the store.
func TestSoak_SnapshotFaults(t *testing.T) {
	disk := filepath.Join(t.TempDir(), "store")
	testbed.MountDisk(t, disk, "200m")
	s := snapshotSite{testbed.StartCluster(t, testbed.Options{
		Managers:   3,
		Agents:     1,
		ManagerEnv: []string{"KIOSC_STORE=" + disk},
	})}
	app := s.startWith("data", map[string]any{"heartbeat_url": "/"})
	s.WaitState(moment, app, "running")
	s.Wait(moment, "snapshots are on", func() bool { return s.volume("data").SnapshotProblem == "" })
	s.shell("d1", "data", "echo one >notes")
	docker, path := s.Containers(app)["d1"][0], "/volumes/api/snapshot/"+s.Project()+"/data"
	paused := func() bool { return s.Machines.Docker("d1", "inspect", "-f", "{{.State.Paused}}", docker) == "true" }
	// interrupted requests a snapshot from a follower, and calls fault as soon as the app is paused.
	interrupted := func(fault func(leader *testbed.Manager)) (status int, body []byte) {
		leader := s.Leader()
		events := exec.CommandContext(t.Context(), "docker", "-H", "unix://"+s.Machines.Socket("d1"), "events",
			"--filter", "event=pause", "--since", time.Now().Format(time.RFC3339Nano),
			"--until", time.Now().Add(settling).Format(time.RFC3339))
		out, err := events.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, events.Start())
		defer events.Wait()
		defer events.Process.Kill()
		follower, responded := s.Others(leader)[0], make(chan struct{})
		go func() {
			defer close(responded)
			status, body, _ = follower.Try(settling, http.MethodPost, path, client.SnapshotInput{Pause: true})
		}()
		require.True(t, bufio.NewScanner(out).Scan(), "the app is paused")
		fault(leader)
		<-responded
		s.Wait(moment, "the pause has ended", func() bool { return !paused() })
		return status, body
	}

	t.Log("the next leader repeats a snapshot")
	var killed *testbed.Manager
	status, body := interrupted(func(leader *testbed.Manager) { killed = leader; leader.Kill() })
	require.Less(t, status, http.StatusMultipleChoices, string(body))
	var first client.VolumeSnapshot
	require.NoError(t, json.Unmarshal(body, &first))
	require.True(t, first.Consistent)
	killed.Start()
	s.WaitReady()

	t.Log("a follower restores the snapshot for an export")
	status, body, err := s.Others(s.Leader())[0].Try(settling, http.MethodPost,
		"/volumes/api/export/"+s.Project()+"/data", client.ExportVolumeInput{Snapshot: first.ID})
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, string(body), "one\n")
	s.Wait(moment, "the staging volume is removed", func() bool {
		return s.Machines.Docker("d1", "volume", "ls", "-q", "--filter", "label=kiosc.staging") == ""
	})

	t.Log("a restarted agent ends its pause")
	status, body = interrupted(func(*testbed.Manager) {
		s.Agent(1).Kill()
		require.True(t, paused())
		s.Agent(1).Start()
	})
	require.GreaterOrEqual(t, status, http.StatusBadRequest, string(body))
	s.WaitReady()
	require.Equal(t, []string{docker}, s.Containers(app)["d1"], "the app was not restarted")
	require.Equal(t, "running", s.State(app))

	t.Log("a snapshot that does not fit leaves nothing behind")
	s.shell("d1", "data", "head -c 250M /dev/urandom >large")
	require.Contains(t, s.FailingCLI("volume", "snapshot", "Demo", "data"), "is full")
	packs, err := filepath.Glob(disk + "/snapshots/*/*/*/data/*/*")
	require.NoError(t, err)
	require.NotEmpty(t, packs)
	for _, pack := range packs {
		info, err := os.Stat(pack)
		require.NoError(t, err)
		require.Less(t, info.Size(), int64(1<<20))
	}
	require.Contains(t, s.volume("data").SnapshotProblem, "is full")

	t.Log("a stop takes a snapshot, and an earlier one is restored after garbage collection")
	s.shell("d1", "data", "rm large; echo two >notes")
	s.CLI("volume", "snapshot", "Demo", "data")
	s.CLI("container", "stop", app, "--wait")
	s.Wait(settling, "the stop has its snapshot", func() bool {
		return s.volume("data").LatestSnapshot.Reason == "stopped"
	})
	s.CLI("task", "run", "store-gc")
	s.CLI("store", "verify", "--full")
	s.CLI("volume", "restore", "Demo", "data", first.ID, "--force")
	require.Equal(t, "one\n", s.shell("d1", "data", "cat notes"))
}

// TestSoak_SnapshotsDuringAnUpgrade requests snapshots and exports from a follower of another release than the leader.
func TestSoak_SnapshotsDuringAnUpgrade(t *testing.T) {
	s := snapshotSite{testbed.StartCluster(t, testbed.Options{
		Managers:   3,
		Agents:     1,
		ManagerEnv: []string{"KIOSC_STORE=" + t.TempDir()},
		Program:    testbed.Earlier(t, testbed.LatestRelease),
	})}
	s.WaitState(moment, s.startWith("data", map[string]any{}), "running")
	s.shell("d1", "data", "echo 'the notes' >notes")
	path := "/" + s.Project() + "/data"
	check := func(follower *testbed.Manager) {
		require.NotEqual(t, follower, s.Leader())
		s.Wait(moment, "snapshots are on", func() bool { return s.volume("data").SnapshotProblem == "" })
		status, body, err := follower.Try(settling, http.MethodPost, "/volumes/api/snapshot"+path, nil)
		require.NoError(t, err)
		require.Equal(t, http.StatusCreated, status, string(body))
		var taken client.VolumeSnapshot
		require.NoError(t, json.Unmarshal(body, &taken))
		s.Wait(moment, "the timeline has the snapshot once", func() bool {
			return strings.Count(s.CLI("audit", "export"), "take the snapshot "+taken.ID[:8]) == 1
		})
		status, body, err = follower.Try(settling, http.MethodPost, "/volumes/api/export"+path,
			client.ExportVolumeInput{Snapshot: taken.ID})
		require.NoError(t, err)
		require.Equal(t, http.StatusOK, status)
		require.Contains(t, string(body), "the notes")
	}
	upgrade := func(m *testbed.Manager) {
		m.Install("")
		m.Restart()
		s.WaitReady()
	}

	t.Log("the leader is of the earlier release")
	leader := s.Leader()
	upgraded, earlier := s.Others(leader)[0], s.Others(leader)[1]
	upgrade(upgraded)
	check(upgraded)

	t.Log("the follower is of the earlier release")
	upgrade(leader)
	for s.Leader() == earlier {
		earlier.Restart()
		s.WaitReady()
	}
	check(earlier)
	if leader == s.Leader() {
		leader = upgraded
	}
	check(leader) // both are upgraded, but the cluster is not
}
