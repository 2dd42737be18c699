//go:build e2e

package e2e_test

import (
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// snapshotSite is a cluster whose tests work on the files of the demo project's volumes.
type snapshotSite struct{ *testbed.Cluster }

func (s snapshotSite) volume(name string) (v client.Volume) {
	s.Helper()
	s.Get("/volumes/api/detail/"+s.Project()+"/"+name, &v)
	return v
}

// dockerVolume returns Docker's name of a volume, or "" if the host has none.
func (s snapshotSite) dockerVolume(host, name string) string {
	return s.Machines.Docker(host, "volume", "ls", "-q", "--filter", "label=kiosc.volume="+name)
}

// shell runs a script in a host's copy of a volume.
func (s snapshotSite) shell(host, name, script string) string {
	s.Helper()
	dir := s.Machines.Docker(host, "volume", "inspect", "--format", "{{.Mountpoint}}", s.dockerVolume(host, name))
	out, err := s.Machines.Enter(host, "sh", "-ec", `cd "$0"; `+script, dir).CombinedOutput()
	require.NoError(s, err, string(out))
	return string(out)
}

// startWith starts an app with a volume of the same name.
func (s snapshotSite) startWith(name string, fields map[string]any) string {
	fields["volumes"] = map[string]string{name: "/data"}
	id := s.Create(name, fields)
	s.Act("start", id)
	return id
}

func (s snapshotSite) runsOnlyOn(host, id string) bool {
	on := s.Containers(id)
	return len(on) == 1 && len(on[host]) == 1 && s.State(id) == "running"
}

const (
	fillVolume = `mkdir -p sub/empty; echo one >sub/file; ln sub/file hard; ln -s /etc/passwd soft; mkfifo fifo
		truncate -s 4M sparse; chown -hR 1234:4321 .; chmod 4750 sub/file; chmod 2710 .; chmod 0 sparse
		python3 -c 'import os; os.setxattr("hard", "user.note", b"kept")'; touch -hd 2020-02-02 sub/* soft
		mknod null c 1 3`
	listVolume = `find . ! -name null -printf '%p %y %m %U:%G %l\n' | sort
		find . -type f -printf '%p %n %s %T@\n' | sort
		cat hard; python3 -c 'import os; print(os.getxattr("sub/file", "user.note"))'`
)

// TestSnapshots_FailoverWithData loses a host with the classic image store, and continues on one with containerd's.
func TestSnapshots_FailoverWithData(t *testing.T) {
	t.Parallel()
	s := snapshotSite{testbed.StartCluster(t, testbed.Options{
		Managers: 1,
		Agents:   2,
		Grace:    10 * time.Second,
		Engines:  []testbed.Engine{testbed.Classic, testbed.Containerd},
	})}
	s.CLI("node", "drain", "d2")
	manual := s.startWith("manual", map[string]any{"ignore_snapshot_defaults": true})
	auto := s.startWith("auto", map[string]any{"auto_restore": true, "snapshot_pause": true})
	s.WaitState(moment, manual, "running")
	s.WaitState(moment, auto, "running")
	s.CLI("node", "activate", "d2")
	s.shell("d1", "manual", fillVolume)
	s.shell("d1", "auto", "echo saved >notes")
	files := s.shell("d1", "manual", listVolume)

	t.Log("only the app that asks for it is paused, and it counts as running meanwhile")
	began := time.Now().Format(time.RFC3339Nano)
	var taking sync.WaitGroup
	for _, name := range []string{"manual", "auto"} {
		path := "/volumes/api/snapshot/" + s.Project() + "/" + name
		taking.Go(func() {
			_, _, _ = s.Try(settling, http.MethodPost, path, client.SnapshotInput{})
		})
	}
	s.Wait(settling, "both volumes have a snapshot", func() bool {
		require.Equal(t, "running", s.State(auto))
		a, m := s.volume("auto"), s.volume("manual")
		require.Empty(t, a.SnapshotProblem+m.SnapshotProblem)
		return a.LatestSnapshot != nil && m.LatestSnapshot != nil
	})
	taking.Wait()
	require.True(t, s.volume("auto").LatestSnapshot.Consistent)
	require.Equal(t, "pause "+auto+"\nunpause "+auto, s.Machines.Docker("d1", "events", "--since", began,
		"--until", time.Now().Format(time.RFC3339Nano),
		"--filter", "event=pause", "--filter", "event=unpause", "--format",
		`{{.Action}} {{index .Actor.Attributes "kiosc.container"}}`))

	t.Log("the files that a restore has just discarded must not return with the failover")
	s.shell("d1", "auto", "echo ransomed >notes")
	s.CLI("volume", "restore", "Demo", "auto", "--force")
	s.WaitState(moment, auto, "running")
	s.shell("d1", "auto", "echo unsaved >>notes; sync")

	t.Log("the host fails: one app restores itself, and the other waits for its owner")
	s.Machines.Kill("d1", testbed.PowerOff)
	s.Agent(1).Kill()
	s.Wait(settling, "the app runs on the other host", func() bool {
		return s.volume("auto").Host == "d2" && s.runsOnlyOn("d2", auto)
	})
	require.Equal(t, "saved\n", s.shell("d2", "auto", "cat notes"))
	waiting := s.volume("manual")
	require.Equal(t, client.VolumeHostDown, waiting.Status)
	require.NotNil(t, waiting.LatestSnapshot)
	require.Empty(t, s.dockerVolume("d2", "manual"))
	s.CLI("volume", "restore", "Demo", "manual", "--force")
	s.Wait(settling, "the restored app runs", func() bool { return s.runsOnlyOn("d2", manual) })
	require.Equal(t, files, s.shell("d2", "manual", listVolume))

	t.Log("the host returns, and its copies are conflicts that nothing mounts")
	s.Machines.Restart("d1")
	s.Agent(1).Start()
	s.Wait(settling, "the host has only the conflicts", func() bool {
		conflicts := slices.Concat(s.volume("auto").Conflicts, s.volume("manual").Conflicts)
		return len(conflicts) == 2 && conflicts[0].Reachable && s.runsOnlyOn("d2", auto) && s.runsOnlyOn("d2", manual)
	})
	s.CLI("container", "restart", auto, "--wait")
	require.True(t, s.runsOnlyOn("d2", auto))
	require.Empty(t, s.Machines.Docker("d1", "ps", "-aq", "--filter", "volume="+s.dockerVolume("d1", "auto")))
	archive := filepath.Join(t.TempDir(), "conflict.tar")
	s.CLI("volume", "export", "Demo", "auto", archive, "--conflict", "d1")
	content, err := os.ReadFile(archive)
	require.NoError(t, err)
	require.True(t, strings.Contains(string(content), "saved\nunsaved\n"))
	s.CLI("volume", "rm", "Demo", "auto", "--conflict", "d1", "--force")
	s.Wait(moment, "the conflict is discarded", func() bool { return s.dockerVolume("d1", "auto") == "" })

	t.Log("a volume that is deleted with its running app is recovered with its last changes")
	s.shell("d2", "auto", "echo last >>notes")
	s.CLI("container", "rm", auto, "--wait")
	s.Wait(settling, "the volume is deleted", func() bool { return s.dockerVolume("d2", "auto") == "" })
	s.CLI("volume", "restore", "Demo", "auto", "--host", "d2")
	require.Equal(t, "saved\nlast\n", s.shell("d2", "auto", "cat notes"))
}
