//go:build e2e

package e2e_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestContainerMove_RunsInTheOtherProjectAndKeepsTheVolume(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	app := k.Create("Moved", map[string]any{"volumes": map[string]string{"data": "/data"}})
	inspect := func() []string {
		k.CLI("container", "start", app, "--wait")
		k.Wait(stepTimeout, "there is one Docker container", func() bool { return len(k.Containers(app)) == 1 })
		k.Wait(stepTimeout, "the app responds", func() bool {
			status, _ := k.Request(http.MethodGet, "/containers/proxy/"+app+"/", nil)
			return status == http.StatusOK
		})
		return k.Docker("inspect", "--format", `{{index .Config.Labels "kiosc.project"}} {{.HostConfig.NetworkMode}} `+
			`{{range .Mounts}}{{.Name}}{{end}}`, k.Containers(app)[0])
	}
	before := inspect()
	k.CLI("container", "stop", app, "--wait")
	k.CLI("project", "create", "Other", "--owner", "admin")
	k.CLI("container", "move", app, "Other")
	after := inspect()
	require.Len(t, after, 3)
	for i := range after {
		require.NotEqual(t, before[i], after[i])
	}
	require.Equal(t, before[2:], k.Docker("volume", "inspect", "--format", "{{.Name}}", before[2]))
}
