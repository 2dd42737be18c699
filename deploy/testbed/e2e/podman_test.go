//go:build e2e

package e2e_test

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// emptyPodman imitates the Docker-compatible service of a Podman without containers.
func emptyPodman(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Api-Version", "1.41")
	switch path.Base(r.URL.Path) {
	case "version":
		fmt.Fprint(w, `{"Components": [{"Name": "Podman Engine"}, {"Name": "Conmon"}]}`)
	case "info":
		fmt.Fprintf(w, `{"ServerVersion": "4.3.1", "SystemTime": %q}`, time.Now().Format(time.RFC3339Nano))
	case "json", "networks":
		fmt.Fprint(w, `[]`)
	case "events":
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	default:
		fmt.Fprint(w, `{}`)
	}
}

func TestPodman_IsShownAsUnsupportedAndUnprotected(t *testing.T) {
	t.Parallel()
	const reason = "Podman is unsupported, and the firewall leaves its networks unprotected; use Docker Engine"
	const warning = "Apps can reach the ports of this host: " + reason + "."
	podman := httptest.NewServer(http.HandlerFunc(emptyPodman))
	t.Cleanup(podman.Close)
	c := &cluster{testbed.StartCluster(t, testbed.Options{
		Managers:  1,
		Agents:    1,
		Shared:    true,
		AgentArgs: []string{"--docker-host", "tcp://" + podman.Listener.Addr().String()},
	}), map[string]string{}}

	c.warned(warning)
	require.Contains(t, c.Agent(1).Output(), reason)
	require.Contains(t, c.CLI("node", "inspect", "d1"), warning)
	require.Contains(t, html.UnescapeString(c.page("/kioscadmin/overview")), warning)
	var node struct {
		Exposed  string
		Warnings []string
	}
	c.Get("/kioscadmin/api/nodes/retrieve/d1", &node)
	require.Equal(t, warning, node.Exposed)
	require.Contains(t, node.Warnings, warning)
}
