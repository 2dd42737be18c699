package wire

import (
	"time"

	"kiosc/cluster/msg"
)

// RelayHeader opens a stream of kind Relay between managers: the other manager opens a stream of the kind with the
// header on its session with the node, and from then on every byte goes through.
type RelayHeader struct {
	Node   string
	Kind   Kind
	Header []byte
}

// RelayAnswer is the first message on a relayed stream; without an error, the bytes of the other stream follow.
type RelayAnswer struct {
	Error string
}

// PeerHello is the first message of a manager that dials another one, on a control stream. The answer is a Welcome or a
// Refusal. On the stream go PeerStatus, PeerAgents, Visits and Progress in both directions.
type PeerHello struct {
	Versions []uint16
	Build    string
	// Address is the host:port at which this manager is now. The others may know an older one.
	Address string `cbor:",omitempty"`
}

// PeerStatus is what a manager tells the others of itself, every second.
type PeerStatus struct {
	Term   uint64
	Leader string // node id of the leader it knows; empty for none
	// Applied and Last are the Raft indices up to which its state and its log go.
	Applied, Last uint64
	Build         string
	// FeatureLevel is the highest that the manager knows, see state.FeatureLevel.
	FeatureLevel uint16 `cbor:",omitempty"`
	// Unready says why no requests should be sent to the manager; empty where it can serve.
	Unready string `cbor:",omitempty"`
	// Disk is the room for the manager's data.
	Disk DiskSpace `cbor:",omitzero"`
	// Warnings are sentences for operators about the manager, such as that its disk is full.
	Warnings []string `cbor:",omitempty"`
	// HostWarnings are the leader's about Docker hosts, by node id.
	HostWarnings map[string][]string `cbor:",omitempty"`
	// WarningMsgs and HostWarningMsgs are the warnings for translation; see msg.StoredList.
	WarningMsgs     []msg.Text            `cbor:",omitempty"`
	HostWarningMsgs map[string][]msg.Text `cbor:",omitempty"`
	// WarningTopics and HostWarningTopics are parallel to the warnings.
	WarningTopics     []string            `cbor:",omitempty"`
	HostWarningTopics map[string][]string `cbor:",omitempty"`
	// Settings are short hashes of the settings that must be the same on all managers, by their names.
	Settings map[string]uint32 `cbor:",omitempty"`
	// Fixed are settings that the manager has by a flag or variable of its own, and would have by the state otherwise.
	Fixed map[string]string `cbor:",omitempty"`
	// Hosts are the other managers and, if the sender leads, the Docker hosts, by node ID.
	Hosts map[string]HostStatus `cbor:",omitempty"`
	// TaskRuns are the last runs of the leader's periodic tasks, by name, that ended like the ones which the state has.
	TaskRuns map[string]TaskRun `cbor:",omitempty"`
	// Time is what the manager's clock shows as it sends this.
	Time time.Time `cbor:",omitzero"`
}

// HostStatus is what changes too often, or is known too briefly, to be part of the state.
type HostStatus struct {
	// Unseen is for how long the leader has not heard of the node; in its time, or since the host joined.
	Unseen time.Duration
	// DockerAway is for how long the host's Docker Engine has not answered; 0 where it does.
	DockerAway time.Duration `cbor:",omitempty"`
	// Disk is the room for Docker's data.
	Disk DiskSpace `cbor:",omitzero"`
	// Exposed is the latest LeaseAck.Exposed.
	Exposed *msg.Text `cbor:",omitempty"`
	// Images is nil if a drain could not copy images from the host now.
	Images *DrainImages `cbor:",omitempty"`
	// EgressVerified is set if the host may run projects with a restricted egress policy.
	EgressVerified bool `cbor:",omitempty"`
	// EgressProblem is why it may not, even if no project has such a policy.
	EgressProblem msg.Text `cbor:",omitempty"`
	// Diagnosed is set if the agent reports its clock and the topics of its warnings, which older ones do not.
	Diagnosed bool `cbor:",omitempty"`
}

// TaskRun is when a periodic task ran and how long it took.
type TaskRun struct {
	At       time.Time
	Duration time.Duration
}

// PeerAgents lists the agents that have a session with the sender.
type PeerAgents struct {
	Nodes []string
	// Processes are those of their Hello, in the same order.
	Processes []string `cbor:",omitempty"`
	// Stopping are the nodes whose agents are shutting down, and Silent those that have stopped responding.
	Stopping []string `cbor:",omitempty"`
	Silent   []string `cbor:",omitempty"`
}

// Visits tells how the apps on draining hosts are used through the sender.
type Visits struct {
	// Open has the requests and WebSockets under way, by container.
	Open map[string]int
}

// ForwardRequest asks the leader to put a command into the Raft log. Any number may be under way on one stream of kind
// Forward.
type ForwardRequest struct {
	ID uint64
	// Origin marks the log entry so that the sender recognises it when it applies it.
	Origin  []byte
	Command []byte
}

// ForwardAnswer says that a command was not taken, and is not in the log. That one was is not answered: the log tells.
type ForwardAnswer struct {
	ID      uint64
	Refused string // why
}

// CallRequest is the one message from the opener of a stream of kind Call, between managers.
type CallRequest struct {
	// Method is one of those that the leader serves to other managers.
	Method string
	Body   []byte // JSON
}

// CallAnswer answers a CallRequest.
type CallAnswer struct {
	// Code and Message are those of a fault.Error; empty on success.
	Code, Message string
	Body          []byte // JSON
	// MessageMsg is Message for translation; see msg.Stored.
	MessageMsg msg.Text `cbor:",omitempty" json:"-"`
}
