package manager_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/service/site"
)

func TestNodeStatus_ExposedHost(t *testing.T) {
	t.Parallel()
	const reason = "Apps can reach the ports of this host."
	n := bootstrapped(t)
	n.host(&simhost.Host{Name: "d1", Exposed: reason, Ordered: func(*wire.Order) {}})
	n.wait("the host's warning", func(s site.ClusterStatus) bool {
		return slices.ContainsFunc(s.Nodes,
			func(n site.NodeStatus) bool { return slices.Contains(msg.Strings(n.Warnings), reason) })
	})
	var host map[string]any
	require.NoError(t, n.ask("GET /kioscadmin/api/nodes/retrieve/d1", nil, &host))
	require.Equal(t, reason, host["exposed"])
}
