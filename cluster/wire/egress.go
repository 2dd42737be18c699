package wire

import (
	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

const (
	// MaxBlocked limits LeaseAck.Blocked.
	MaxBlocked = 256
	// MaxAddresses limits Inventory.Addresses.
	MaxAddresses = 32
)

// Egress sets a project's policy on a Docker host. The leader sends it on the order stream, only to agents that report
// an EgressStatus: before each order that may start a container, after the first inventory for each project with
// instances on the host, and after a change. The agent retains a policy for as long as the project has a network.
type Egress struct {
	Project string
	Policy  egress.Policy
}

// EgressStatus reports whether a Docker host enforces egress policies.
type EgressStatus struct {
	// Verified is set if the agent has tested its rules in the kernel.
	Verified bool `cbor:",omitempty"`
	// Problem is a sentence that explains why the host cannot enforce policies. If it is empty and Verified is false,
	// the agent has not checked yet.
	Problem msg.Text `cbor:",omitempty"`
}

// Blocked counts an instance's blocked attempts to reach a destination, since the last LeaseAck. It undercounts floods.
type Blocked struct {
	Instance    string
	Destination egress.Destination
	Count       uint32
}

// HostAddresses replaces the IP addresses of other Docker hosts, which apps must not reach. The leader sends it like
// Egress, after the first inventory and after a change. It is empty if the site does not protect them.
type HostAddresses struct {
	Addresses []string `cbor:",omitempty"`
}

// egressStatus leaves invalid destinations and addresses to the leader, which ignores them.
func (c *checker) egressStatus(status *EgressStatus) {
	if status != nil {
		c.warning(status.Problem)
	}
}
