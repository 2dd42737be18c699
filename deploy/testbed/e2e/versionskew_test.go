//go:build e2e

package e2e_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// TestVersionSkew_FirstRelease crosses this version with the first release, whose commands use another API.
func TestVersionSkew_FirstRelease(t *testing.T) {
	t.Parallel()
	first := testbed.Earlier(t, "5321871")
	k := testbed.StartManager(t)
	current := k.Binary
	failure := func(binary string, environment ...string) string {
		cmd := exec.CommandContext(t.Context(), binary, "user", "ls", "--data-dir", k.Dir)
		cmd.Env = environment
		out, err := cmd.CombinedOutput()
		require.EqualError(t, err, "exit status 1", "%s", out)
		return string(out)
	}
	const fromOld = `This CLI is older than version 0\.9\.0, and the manager is version \w+`
	require.Regexp(t, fromOld, failure(first))
	require.Regexp(t, fromOld, failure(first, "KIOSC_ADDR="+k.Addr, "KIOSC_TOKEN="+k.Token))
	require.NotContains(t, failure(first, "KIOSC_ADDR="+k.Addr), "version", "only users may learn the version")

	k.Stop()
	k.Binary, k.Dir = first, t.TempDir()
	k.Run()
	token := strings.TrimSpace(k.CLI("token", "create", "--user", "admin"))
	const fromNew = `This command is version \w+.* and the manager is version dev \(older than 0\.9\.0\)`
	require.Regexp(t, fromNew, failure(current))
	require.Regexp(t, fromNew, failure(current, "KIOSC_ADDR="+k.Addr, "KIOSC_TOKEN="+token))
}
