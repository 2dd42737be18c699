package manager_test

import (
	"slices"
	"sync/atomic"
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

func TestNodeStatus_FollowsWarningsDuringASession(t *testing.T) {
	t.Parallel()
	const reason, other = "iptables is not installed.", "Limits are discarded."
	n := bootstrapped(t)
	var fixed atomic.Bool
	n.host(&simhost.Host{Name: "d1", Exposed: "Outdated.", Ack: func(ack *wire.LeaseAck) {
		if ack.Exposed = new(msg.Text); !fixed.Load() {
			ack.Exposed, ack.Warnings = new(msg.Verbatim(reason)), []msg.Text{other}
		}
	}})
	await := func(exposed string, warnings ...string) {
		n.wait("the host's warnings", func(s site.ClusterStatus) bool {
			return slices.ContainsFunc(s.Nodes, func(n site.NodeStatus) bool {
				return n.Name == "d1" && n.Exposed == exposed && slices.Equal(msg.Strings(n.Warnings), warnings)
			})
		})
	}
	await(reason, reason, other)
	fixed.Store(true)
	await("")
}
