//go:build e2e && soak

package e2e_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

func TestSoakVolumeFiles_ThroughAFollowerOnS3(t *testing.T) {
	gate := testbed.StartS3(t, "127.0.0.1", "kiosc").Gate()
	s := snapshotSite{testbed.StartCluster(t, testbed.Options{Managers: 3, Agents: 1, Shared: true,
		ManagerEnv: append(gate.Env, "KIOSC_STORE=s3://kiosc/store")})}
	s.WaitState(moment, s.startWith("data", map[string]any{}), "running")
	s.Wait(moment, "snapshots are on", func() bool { return s.volume("data").SnapshotProblem == "" })
	follower := s.Others(s.Leader())[0]
	volume := func(command string, args ...string) string {
		return follower.CLI(append([]string{"volume", command, "Demo", "data"}, args...)...)
	}
	local := filepath.Join(t.TempDir(), "notes")
	require.NoError(t, os.WriteFile(local, []byte("first"), 0o600))
	volume("put", local, "notes")
	var snapshot client.VolumeSnapshot
	require.NoError(t, json.Unmarshal([]byte(volume("snapshot", "--json")), &snapshot))
	require.NoError(t, os.WriteFile(local, []byte("second"), 0o600))
	volume("put", local, "notes", "--force")

	require.Contains(t, volume("files", "--snapshot", snapshot.ID), "notes")
	require.Equal(t, "first", volume("get", "notes", "-", "--snapshot", snapshot.ID))
	require.Equal(t, "second", volume("get", "notes", "-"))
	volume("restore", snapshot.ID, "--path", "notes", "--force")
	require.Equal(t, "first", volume("get", "notes", "-"))
}
