package cli_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestNodeRemove_JSON(t *testing.T) {
	f := newFake(t)
	node := host("host-2", 0)
	const remove = "DELETE /kioscadmin/api/nodes/delete/host-2"
	f.answer("GET /kioscadmin/api/nodes/retrieve/host-2", node)
	f.serve(remove, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })

	stdout, _ := f.ok("node", "rm", "host-2", "--json")
	var printed client.NodeStatus
	require.NoError(t, json.Unmarshal([]byte(stdout), &printed))
	require.Equal(t, node, printed)
	require.Contains(t, f.names(), remove)

	stdout, _ = f.ok("node", "rm", "host-2")
	require.Equal(t, "host-2\n", stdout)

	f.serve(remove, refuse(http.StatusConflict, "Containers are running."))
	stdout, _, code := f.run("node", "rm", "host-2", "--json")
	require.Equal(t, 1, code)
	require.Empty(t, stdout, "a node that was not removed is not printed")
}
