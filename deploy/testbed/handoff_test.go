package testbed_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/service/site"
)

// TestAnAgentDiesWhoseSocketsManagersHave: it ends the answers that are under way, which nobody takes for whole, and
// the next agent hands sockets over again. A manager that takes none says why.
func TestAnAgentDiesWhoseSocketsManagersHave(t *testing.T) {
	t.Parallel()
	testbed.Image(t, "kiosc-test/bytes:handover", "kiosc/deploy/testbed/apps/bytesapp")
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 1, Shared: true})
	id := c.Create("Bytes", map[string]any{"repository": "kiosc-test/bytes", "tag": "handover"})
	c.Act("start", id)
	c.WaitState(patience, id, "running")
	path := "/containers/proxy/" + id + "/"
	inspect := func() (node site.NodeStatus) {
		c.Get("/kioscadmin/api/nodes/retrieve/d1", &node)
		return node
	}
	works := func() bool {
		status, _ := c.Request(http.MethodGet, path+"?n=1", nil)
		return status == http.StatusOK && inspect().AppsBy == "sockets"
	}
	c.Wait(patience, "the app answers by a socket", works)

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		fmt.Sprint("http://", c.Manager(1).Addr, path, "?n=", 1<<40), nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "token "+c.Token)
	answer, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer answer.Body.Close()
	_, err = io.CopyN(io.Discard, answer.Body, 1<<20)
	require.NoError(t, err)
	c.Agent(1).Kill()
	_, err = io.Copy(io.Discard, answer.Body)
	require.Error(t, err)

	c.Agent(1).Start()
	c.Wait(patience, "the app answers by another socket", works)
	c.Manager(1).Stop()
	c.Manager(1).StartWith("--handover=false")
	c.Wait(patience, "the manager takes no sockets", func() bool {
		return c.Manager(1).Ready() && len(inspect().Managers) > 0
	})
	require.Equal(t, "tunnel", inspect().AppsBy)
	require.Equal(t, "it is disabled by KIOSC_HANDOVER", inspect().WhyTunnel)
	c.Wait(patience, "the app answers through the tunnel", func() bool {
		status, _ := c.Request(http.MethodGet, path+"?n=1", nil)
		return status == http.StatusOK
	})
}
