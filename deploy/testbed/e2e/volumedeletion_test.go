//go:build e2e

package e2e_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestVolumeDeletion_IsRetried uses an immutable file, which Docker cannot remove.
func TestVolumeDeletion_IsRetried(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	volumes := func() []string { return k.Docker("volume", "ls", "-q", "--filter", "label=kiosc.project="+k.Project()) }
	id := k.Create("App", map[string]any{"volumes": map[string]string{"data": "/data"}})
	k.CLI("container", "start", id, "--wait")
	file := filepath.Join(k.Docker("volume", "inspect", "-f", "{{.Mountpoint}}", volumes()[0])[0], "notes")
	require.NoError(t, os.WriteFile(file, []byte("draft"), 0o600))
	out, err := exec.Command("chattr", "+i", file).CombinedOutput()
	require.NoError(t, err, "%s", out)
	release := func() error { return exec.Command("chattr", "-i", file).Run() }
	t.Cleanup(func() { _ = release() }) // the file is gone unless the test has failed

	k.CLI("container", "rm", id, "--wait")
	warned := func() bool { return strings.Contains(k.CLI("node", "ls", "--json"), "could not remove: 1.") }
	k.Wait(settling, "the node has a warning", warned)
	require.Contains(t, k.CLI("node", "ls", "--json"), "operation not permitted")
	require.NotContains(t, k.CLI("volume", "ls", "Demo"), "data")

	require.NoError(t, release())
	k.Wait(settling, "the retry removes the volume", func() bool { return len(volumes()) == 0 && !warned() })
	require.NoFileExists(t, file)
}
