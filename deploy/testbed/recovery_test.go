package testbed_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestVolume_OnlyCopyIsNeverDiscarded uses the real binary, Docker and restic.
func TestVolume_OnlyCopyIsNeverDiscarded(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	volumes := func() []string { return k.Docker("volume", "ls", "-q", "--filter", "label=kiosc.project="+k.Project()) }
	show := func() (v client.Volume) {
		require.NoError(t, json.Unmarshal([]byte(k.CLI("volume", "show", "Demo", "data", "--json")), &v))
		return v
	}
	id := k.Create("App", map[string]any{"volumes": map[string]string{"data": "/data"}})
	write := func(text string) {
		file := filepath.Join(t.TempDir(), "notes")
		require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		k.Docker("cp", file, k.Containers(id)[0]+":/data/notes")
	}
	k.CLI("container", "start", id, "--wait")
	write("first draft")
	k.CLI("volume", "snapshot", "Demo", "data")

	t.Log("a start restores a volume that was removed on the host")
	k.CLI("container", "stop", id, "--wait")
	k.Docker("rm", k.Containers(id)[0])
	k.Docker("volume", "rm", volumes()[0])
	k.CLI("container", "start", id, "--wait")
	require.Contains(t, k.CLI("volume", "export", "Demo", "data", "-"), "first draft")

	t.Log("a deletion keeps the files while the store cannot take their snapshot")
	write("final thesis")
	configs, err := filepath.Glob(filepath.Join(k.Dir, "store", "snapshots", "*", "data", "*", "config"))
	require.NoError(t, err)
	require.Len(t, configs, 1)
	require.NoError(t, os.Rename(configs[0], configs[0]+".away"))
	k.CLI("container", "rm", id, "--wait")
	k.Wait(patience, "the final snapshot to fail", func() bool { return show().KeptProblem != "" })
	require.Nil(t, show().RecoverableUntil)
	require.Contains(t, k.CLI("volume", "export", "Demo", "data", "-"), "final thesis")

	require.NoError(t, os.Rename(configs[0]+".away", configs[0]))
	k.Wait(patience, "the retry to release the volume", func() bool { return len(volumes()) == 0 })
	require.NotNil(t, show().RecoverableUntil)
	require.Contains(t, k.CLI("volume", "export", "Demo", "data", "-", "--snapshot", show().RecoveryPoint.ID),
		"final thesis")
}
