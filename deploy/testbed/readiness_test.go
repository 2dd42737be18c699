package testbed_test

import (
	"net/http"
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

func TestReadiness_WithDocker(t *testing.T) {
	t.Parallel()
	testbed.Image(t, "kiosc-test/bytes:readiness", "kiosc/deploy/testbed/apps/bytesapp")
	for _, mode := range []string{"docker-shared", "host"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			k := testbed.Start(t, "KIOSC_NETWORK_MODE="+mode)
			id := k.Create("App", map[string]any{
				"repository":     "kiosc-test/bytes",
				"tag":            "readiness",
				"container_port": 8081,
				"pull_policy":    "never",
			})
			fails := func(args ...string) string {
				cmd := exec.CommandContext(t.Context(), k.Binary, append(args, "--data-dir", k.Dir)...)
				out, _ := cmd.CombinedOutput()
				require.Equal(t, 1, cmd.ProcessState.ExitCode(), "%s", out)
				return string(out)
			}
			fails("container", "start", id, "--wait=2s")
			var c client.Container
			k.Wait(patience, "the wrong port is named", func() bool {
				k.Get("/containers/api/detail/"+id, &c)
				return c.PortProblem != nil
			})
			require.Contains(t, *c.PortProblem, "it listens on port 8080, not 8081")
			require.Equal(t, []any{"running", "running", false, "pending"},
				[]any{c.State, c.Status, *c.Ready, *c.Outcome})
			require.Contains(t, k.CLI("container", "ls"), "starting (check the port)")

			k.CLI("container", "update", id, "--container-port", "8080", "--wait")
			status, _ := k.Request(http.MethodGet, "/containers/proxy/"+id+"/?n=1", nil)
			require.Equal(t, http.StatusOK, status)

			require.Regexp(t, "the action failed: .*absent",
				fails("container", "update", id, "--tag", "absent", "--wait"))
			require.Contains(t, k.CLI("container", "show", id), "running (deployment failed)")
			// The Go runtime rejects this value before the app can listen.
			require.Contains(t, fails("container", "update", id, "--tag", "readiness", "-e", "GOMEMLIMIT=x", "--wait"),
				"exit code 2")

			k.CLI("container", "update", id, "--replicas", "2", "-e", "GOMEMLIMIT=off", "--wait")
			require.Regexp(t, "The rolling update was stopped.*exit code 2",
				fails("container", "update", id, "-e", "GOMEMLIMIT=x", "--wait"))
		})
	}
}
