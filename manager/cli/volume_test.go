package cli_test

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/client"
	"kiosc/manager/managertest"
)

func TestVolume_ListsSnapshotsAndRemoves(t *testing.T) {
	s := newSite(t)
	s.hosts.Put(managertest.Host, s.Volume("data"), make([]byte, 2048))
	s.Volume("work-" + s.Users["guest"])
	require.Regexp(t, `Mice +work-\{user\} +guest +- +- +docker-1 +none +available`, s.ok("volume", "ls", "Mice"))
	require.Contains(t, s.ok("volume", "show", "Mice", "work-{user}", "--user", "guest"), s.Users["guest"])
	require.Contains(t, s.refused(1, "volume", "rm", "Mice", "data"), "would take a final snapshot")
	s.Do(&state.FinalSnapshotsSet{Off: true})
	require.Contains(t, s.refused(1, "volume", "rm", "Mice", "data"), "no snapshot to recover it from")
	s.Do(&state.FinalSnapshotsSet{})

	var taken client.VolumeSnapshot
	require.NoError(t, json.Unmarshal([]byte(s.ok("volume", "snapshot", "Mice", "data", "--pause", "--json")), &taken))
	require.True(t, taken.Consistent)
	require.Contains(t, s.ok("volume", "show", "Mice", "data"), taken.ID[:8])
	require.Contains(t, s.refused(1, "volume", "restore", "Mice", "data", taken.ID[:8]), "add --force")
	require.Contains(t, s.ok("volume", "rm", "Mice", "data", "--force"), "can recover it")
	require.NotContains(t, s.ok("volume", "ls"), "data")
	require.Contains(t, s.ok("volume", "ls", "--deleted"), "deleted, recoverable until")
	require.Contains(t, s.ok("volume", "restore", "Mice", "data", "--detach"), "waiting to start")
	s.ok("volume", "cancel", "Mice", "data")

	s.Do(&state.RoleRemoved{Project: s.Project, User: s.Users["guest"]})
	s.as("guest")
	require.Contains(t, s.ok("volume", "show", "Mice", "work-{user}"), "docker-1")
	s.as("root")
	s.Do(&state.UserChanged{ID: s.Users["guest"], Active: new(false)})
	require.Contains(t, s.refused(1, "volume", "erase", "guest"), "nothing was erased")
	require.Contains(t, s.ok("volume", "erase", "guest", "--force"), "work-{user}")
	require.Equal(t, "[]\n", s.ok("volume", "ls", "--json"))
}

func TestVolumeList_NamesADeletedProject(t *testing.T) {
	s := newSite(t)
	s.hosts.Put(managertest.Host, s.Volume("data"), make([]byte, 2048))
	s.ok("volume", "rm", "Mice", "data", "--force")
	s.ok("project", "rm", "Mice", "--force")
	s.as("root")
	require.Regexp(t, s.Project[:8]+` \(was Mice\) +data`, s.ok("volume", "ls", "Mice", "--deleted"))
}

func TestRemove_ReportsWhatHappensToEachVolume(t *testing.T) {
	for _, args := range [][]string{{"container", "rm", "Mice/A", "Mice/B"}, {"project", "rm", "Mice", "--force"}} {
		for off, want := range map[bool]string{
			false: "The volume data is deleted once it has a final snapshot",
			true: "Warning: the volume data is deleted without a final snapshot. Files that are in no snapshot are " +
				"deleted permanently.",
		} {
			t.Run(args[0], func(t *testing.T) {
				s := newSite(t)
				s.Do(&state.FinalSnapshotsSet{Off: off})
				for _, title := range []string{"A", "B"} {
					mounts := []spec.VolumeMount{{Name: "data", Path: "/data"}}
					s.Edit(s.Container(title), func(c *spec.Spec) { c.Volumes = mounts })
				}
				s.Volume("data")
				stdout, stderr, code := s.run(args...)
				require.Zero(t, code, stderr)
				require.Empty(t, stdout)
				require.Contains(t, stderr, want)
				require.NotContains(t, stderr, "is kept")
			})
		}
	}
}

func TestVolumeRemove_DiscardsKeptFilesOnlyOnRequest(t *testing.T) {
	s := newSite(t)
	s.hosts.Put(managertest.Host, s.Volume("data"), make([]byte, 2048))
	s.hosts.StallDeletions()
	require.Contains(t, s.refused(1, "volume", "rm", "Mice", "data", "--kept", "--force"), "no files")
	require.Contains(t, s.ok("volume", "rm", "Mice", "data", "--force"), "its files are kept")
	list := s.ok("volume", "ls", "--deleted")
	require.Contains(t, list, "deleted, files kept on docker-1, final snapshot pending")
	require.NotContains(t, list, "recoverable")
	require.Len(t, s.ok("volume", "export", "Mice", "data", "-"), 2048)
	require.Contains(t, s.refused(1, "volume", "rm", "Mice", "data", "--kept"), "add --force")
	s.ok("volume", "rm", "Mice", "data", "--kept", "--force")
	require.Equal(t, "[]\n", s.ok("volume", "ls", "--deleted", "--json"))
}

func TestVolumeExport_LeavesNoFileAfterAFailure(t *testing.T) {
	s := newSite(t)
	content := bytes.Repeat([]byte("\x00\x1b\xff"), 3<<20)
	s.hosts.Put(managertest.Host, s.Volume("data"), content)
	dir := t.TempDir()
	file := filepath.Join(dir, "data.tar")
	s.ok("volume", "export", "Mice", "data", file)
	require.True(t, string(content) == s.ok("volume", "export", "Mice", "data", "-"))

	s.hosts.BreakExports()
	require.Contains(t, s.refused(1, "volume", "export", "Mice", "data", file), "incomplete")
	s.refused(1, "volume", "export", "Mice", "data", "-")
	kept, err := os.ReadFile(file)
	require.NoError(t, err)
	require.True(t, bytes.Equal(content, kept))
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
}

// follow runs a command, calls lead once its transfer exists, and returns the command's result.
func (s *testSite) follow(v state.VolumeRef, lead func(id string), args ...string) (stdout, stderr string, code int) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		stdout, stderr, code = s.run(args...)
	}()
	deadline := time.After(managertest.Patience)
	for t := s.TransferOf(v); !t.Active(); t = s.TransferOf(v) {
		select {
		case <-done:
			s.T.Fatalf("%v exited with %d before its transfer began: %s", args, code, stderr)
		case <-deadline:
			s.T.Fatalf("%v began no transfer", args)
		case <-time.After(10 * time.Millisecond):
		}
	}
	lead(s.TransferOf(v).ID)
	<-done
	return stdout, stderr, code
}

func TestVolumeTransfers_ExitWithTheirOutcome(t *testing.T) {
	s := newSite(t)
	s.as("root")
	v, other := s.Volume("data"), s.AddHost("docker-2")
	stdout, stderr, code := s.follow(v, func(string) { s.CompleteTransfer(v, other) }, "volume", "move", "Mice", "data")
	require.Zero(t, code, stderr)
	require.Equal(t, "The volume was moved to docker-2.\n", stdout)

	s.stdin = string(make([]byte, managertest.MaxBody+1024))
	require.Contains(t, s.refused(1, "volume", "import", "Mice", "data", "-"), "--force")
	_, stderr, code = s.follow(v, func(id string) {
		require.Len(t, s.hosts.Staged()[id], len(s.stdin))
		s.Do(&state.VolumeTransferFailed{ID: id, Reason: "The disk is full.", At: time.Now().UTC()})
	}, "volume", "import", "Mice", "data", "-", "--force")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "The disk is full.")
}

func TestNodeDrain_WaitsForIdleVolumes(t *testing.T) {
	f := newFake(t)
	node := host("host-2", 0)
	node.Volumes = []client.NodeVolume{{Name: "data"}}
	f.answer("POST /kioscadmin/api/nodes/drain/host-2", node)
	f.answer("GET /kioscadmin/api/nodes/retrieve/"+node.ID, node)
	idle := client.Volume{Name: "data", ProjectTitle: "Mice"}
	blocked, copying, staying := idle, idle, idle
	blocked.CannotMove = "host-3 has only 1 MiB of free disk space."
	copying.Transfer = &client.VolumeTransfer{Outcome: client.OutcomePending, Step: "Copying.", To: "host-3", Done: 1,
		Total: 4}
	conflict := client.Volume{Name: "old", ProjectTitle: "Mice", Conflicts: []client.VolumeConflict{{HostID: node.ID}}}
	f.answer("GET /volumes/api/list", []client.Volume{idle}, []client.Volume{blocked}, []client.Volume{copying},
		[]client.Volume{conflict})
	_, stderr := f.ok("node", "drain", "host-2")
	require.Contains(t, stderr, "Mice / data: cannot move: host-3 has only 1 MiB of free disk space.")
	require.Contains(t, stderr, "Mice / data: to host-3: Copying. 1 B of 4 B (25%)")
	require.Contains(t, stderr, "Mice / old: a conflicting copy")

	staying.CannotMove, staying.Stays = "There is no other Docker host.", true
	f.answer("GET /volumes/api/list", []client.Volume{staying})
	_, stderr = f.ok("node", "drain", "host-2")
	require.Contains(t, stderr, "Warning: these volumes stay on host-2:\n  Mice / data: cannot move: There is no other")
}
