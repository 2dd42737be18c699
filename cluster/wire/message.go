package wire

import (
	"time"

	"kiosc/cluster/datamount"
	"kiosc/cluster/msg"
)

// Hello is the first message of an agent on a new session.
type Hello struct {
	// Versions are the protocol versions the agent speaks, best first.
	Versions []uint16
	// Name is what people call the node, the host name by default. At most 64 bytes.
	Name string
	// Build is the agent's kiosc version, for people.
	Build string
	// Engine tells what the Docker Engine is; it is for display and placement only.
	Engine EngineInfo
	// Labels are the operator's key=value pairs for placement constraints.
	Labels map[string]string
	// Process is other for each start of an agent, and so tells two with one certificate apart.
	Process string `cbor:",omitempty"`
	// TakesCAs says that the agent knows the message CAs.
	TakesCAs bool `cbor:",omitempty"`
	// HandsOver says that the agent knows Welcome.Handover.
	HandsOver bool `cbor:",omitempty"`
	// Architecture is as in GOARCH. It is empty for older agents, which cannot build environments.
	Architecture string `cbor:",omitempty"`
}

// EngineInfo describes a Docker Engine.
type EngineInfo struct {
	Version     string
	APIVersion  string
	CPUs        int
	MemoryBytes int64
	// NetworkMode is how containers are reached: "docker-shared" or "host".
	NetworkMode string
	// Exposed says why containers are not kept from the host's ports; empty where they are.
	Exposed string `cbor:",omitempty"`
	// ID is the engine's own.
	ID string `cbor:",omitempty"`
	// ExposedMsg is Exposed for translation; see msg.Stored.
	ExposedMsg msg.Text `cbor:",omitempty" json:"-"`
}

// Welcome answers Hello. From here on both sides speak Version.
type Welcome struct {
	Version   uint16
	ClusterID string
	NodeID    string
	// Managers are all managers of the cluster. The agent keeps a session with each.
	Managers []ManagerAddress
	// Handover is where the manager takes connections to apps as sockets; nil where it takes none.
	Handover *HandoffOffer `cbor:",omitempty"`
}

// ManagerAddress is where a manager's cluster port is reached.
type ManagerAddress struct {
	ID      string
	Address string // host:port
}

// Managers tells an agent on its control stream that the managers have changed.
type Managers struct {
	Managers []ManagerAddress
}

// RenewRequest asks on the control stream for a new certificate for the key that the agent has.
type RenewRequest struct {
	CSR []byte
}

// RenewAnswer gives the certificate in DER, or says why not.
type RenewAnswer struct {
	Refused     string
	Certificate []byte
}

// CAs tells an agent on its control stream which authorities to trust from now on. It answers with Trusting, and sends
// that to all managers that have told it any whenever its own certificate has changed.
type CAs struct {
	// Certificates are in DER. The first one's issues certificates: an agent that has one of another asks for a new
	// one.
	Certificates [][]byte
}

// Trusting is how an agent stands by what CAs has told it.
type Trusting struct {
	// CAs are the SHA-256 of the certificates of the authorities that it trusts. The first has issued its own.
	CAs [][]byte
	// Until is when its own certificate expires.
	Until time.Time
}

// OrdersHeader opens a stream of kind Orders, from the leader, directly or through another manager. An agent that has
// seen a higher term kills the stream; else the stream replaces any other of its kind, and the agent begins with its
// Inventory. On it go Inventory, Report, Progress and LeaseAck from the agent; Order, Remove, Ack, Lease,
// InventoryRequest, Egress and HostAddresses from the leader.
type OrdersHeader struct {
	// Term is the Raft term of the leader. It counts for every message on the stream.
	Term   uint64
	Leader string // node id
}

// InventoryRequest asks for the Inventory once more.
type InventoryRequest struct{}

// Lease lets the agent serve its containers for Duration, counted from when it sent its last LeaseAck or, for the first
// one, its last Inventory: that was before the leader sent this one, whatever the clocks say.
type Lease struct {
	Seq      uint64
	Duration time.Duration
	// Private lists the host's private instances, in the first lease of a stream. It covers Docker containers that an
	// older manager or agent created without Spec.Private.
	Private []string `cbor:",omitempty"`
	// Suspend has the idle time of each instance that the host may suspend.
	Suspend map[string]time.Duration `cbor:",omitempty"`
	// Stopping lists the suspended instances that the leader wants to stop. Except for those in LeaseAck.Resumed, the
	// agent refuses their visitors until a lease omits them.
	Stopping []string `cbor:",omitempty"`
}

// LeaseAck answers a Lease at once. To the leader it is the sign of life of the host.
type LeaseAck struct {
	Seq uint64
	// DockerAway says that the host's Docker Engine doesn't answer at the moment. What runs goes on.
	DockerAway bool
	// Disk is the room for Docker's data.
	Disk DiskSpace `cbor:",omitzero"`
	// OtherDisk is set if Docker's data is in two directories. Disk then has less free space, because older managers
	// read only that.
	OtherDisk DiskSpace `cbor:",omitzero"`
	Memory    Memory    `cbor:",omitzero"`
	// Exposed supersedes EngineInfo.Exposed, which is sent only once per session. It is nil if unknown.
	Exposed *msg.Text `cbor:",omitempty"`
	// Warnings are the host's other current problems, for administrators.
	Warnings []msg.Text `cbor:",omitempty"`
	// WarningTopics is parallel to Warnings.
	WarningTopics []string `cbor:",omitempty"`
	// Time is what the host's clock shows as the agent sends this.
	Time time.Time `cbor:",omitzero"`
	// Egress supersedes Inventory.Egress.
	Egress  *EgressStatus `cbor:",omitempty"`
	Blocked []Blocked     `cbor:",omitempty"`
	// Resumed are those of Lease.Stopping that are no longer suspended.
	Resumed []string `cbor:",omitempty"`
}

// DiskSpace is how much room a disk has, in bytes. The zero value is that of a node that tells of none.
type DiskSpace struct {
	Free, Total uint64
	// Level is how the node judges it: 0 for enough, 1 for too little, 2 for a full disk.
	Level uint8
}

// Refusal ends a session, or the stream on which it comes. Reason is a sentence for the operator of the other side.
type Refusal struct {
	Reason string
	// Final says that asking again gets the same answer.
	Final bool `cbor:",omitempty"`
}

// Inventory lists every Docker container with the cluster's and this node's label. An agent sends it first on each
// Orders stream, after each Remove that it has carried out, when it is asked to, and whenever its subscription to
// Docker's events was interrupted.
type Inventory struct {
	Containers []Observed
	// Away says that Docker doesn't answer: what the host has is not known now.
	Away bool
	// Engine is the id of the Docker Engine that has them.
	Engine string `cbor:",omitempty"`
	// DataSources are what the host's administrators let data mounts give to apps, with all that lies below. An agent
	// that tells of none gets no order with data mounts: it may be one that doesn't know them.
	DataSources []datamount.Source `cbor:",omitempty"`
	// Volumes is nil if the agent is too old to list them, or has no complete list.
	Volumes *VolumeList `cbor:",omitempty"`
	// SupportsEntrypoint is false for older agents, which would ignore Spec.Entrypoint and Spec.Init.
	SupportsEntrypoint bool `cbor:",omitempty"`
	// SupportsPrivate is false for older agents, which ignore Spec.Private and Lease.Private.
	SupportsPrivate bool `cbor:",omitempty"`
	// SupportsTransfers is false for older agents, which run no jobs of package transfer.
	SupportsTransfers bool `cbor:",omitempty"`
	// SupportsBundles is false for older agents, which would start an app without its files.
	SupportsBundles bool `cbor:",omitempty"`
	// Egress is nil for older agents, which close the stream on an Egress or HostAddresses message, and if Away is set.
	// LeaseAck.Egress then shows the support.
	Egress *EgressStatus `cbor:",omitempty"`
	// Addresses are the host's IP addresses that other hosts may reach. A change causes a new inventory.
	Addresses []string `cbor:",omitempty"`
}

// Observed is what the Docker Engine says of one Docker container.
type Observed struct {
	// Container is the Kiosc container's id, from the label.
	Container string
	// Generation is the generation that made this Docker container, from the label.
	Generation uint64
	// Placement is the number of the placement that made it, from the label.
	Placement uint64
	DockerID  string
	ImageID   string
	// State is Docker's own word: created, running, paused, restarting, exited, dead; "" when it is gone.
	State    string
	ExitCode int
	// IP is the address in the project's network; empty when not running or not reachable that way.
	IP string
	// HostPort is the port published on 127.0.0.1 of the Docker host; 0 when none is.
	HostPort  int
	StartedAt time.Time
	// Interrupted says that the process was ended by a restart of Docker or of the host, not by itself.
	Interrupted bool
	// Heartbeat is where the app is asked whether it answers, from the label: port and path, behind HeartbeatTLS where
	// it speaks TLS, and behind HeartbeatOnce; empty for nowhere. Silent says that it doesn't.
	Heartbeat string `cbor:",omitempty"`
	Silent    bool   `cbor:",omitempty"`
	// Port is the app's port, from the label. Closed is set until it has accepted a connection.
	Port   int         `cbor:",omitempty"`
	Closed *ClosedPort `cbor:",omitempty"`
	// Findings are the result of Spec.Check. After a fatal one, Closed stays set.
	Findings []Finding `cbor:",omitempty"`
	// Probe and Check are those of the Spec, from the labels. Only the agent needs them.
	Probe string `cbor:"-"`
	Check Check  `cbor:"-"`
	// Frozen means that a running Docker container is paused for a snapshot or a suspension. Only the agent needs it.
	Frozen    bool        `cbor:"-"`
	Suspended *Suspension `cbor:",omitempty"`
	// OutOfMemory says that the process has ended because of its memory; nil where it hasn't.
	OutOfMemory *OutOfMemory `cbor:",omitempty"`
	// LikelyOutOfMemory is set instead for a SIGKILL that Docker has neither sent nor attributed to memory. It is a
	// separate field, because older managers would present it as certain.
	LikelyOutOfMemory *OutOfMemory `cbor:",omitempty"`
	// ImageDigest is what the image's registry has it by, such as sha256:0123…; empty for one that came from none.
	ImageDigest string `cbor:",omitempty"`
}

// ClosedPort is the result of a failed readiness probe; see state.ClosedPort.
type ClosedPort struct {
	Port      int
	Listening []string `cbor:",omitempty"`
	Overdue   bool     `cbor:",omitempty"`
	Open      bool     `cbor:",omitempty"`
	Status    int      `cbor:",omitempty"`
	Unknown   bool     `cbor:",omitempty"`
}

// OutOfMemory is what is known of a process that the kernel has ended for its memory, in bytes.
type OutOfMemory struct {
	Limit int64  // of the Docker container; 0 for none, where the Docker host itself had no more
	Peak  uint64 // the most that was measured; 0 where nothing was
}

// Usage states the values that are known in a sentence, or is empty.
func (o OutOfMemory) Usage() msg.Text {
	limit, peak := msg.Bytes(o.Limit), msg.Bytes(o.Peak)
	switch {
	case o.Limit > 0 && o.Peak > 0:
		return msg.New("Its limit is %s, and its last measured peak was %s.", limit, peak)
	case o.Limit > 0:
		return msg.New("Its limit is %s.", limit)
	case o.Peak > 0:
		return msg.New("Its last measured peak was %s.", peak)
	}
	return ""
}

// HeartbeatTLS begins an Observed.Heartbeat that is asked by HTTPS, and HeartbeatOnce, before it, one that is asked
// until its first answer.
const (
	HeartbeatTLS  = "https:"
	HeartbeatOnce = "once:"
)

// Order tells an agent what a container should be. Orders are idempotent: the same one may come any number of times.
type Order struct {
	// Term is the Raft term of the leader that sends it. An agent refuses a term below the highest it has seen.
	Term       uint64
	Container  string
	Generation uint64
	// Placement is the number of the decision for this node. An agent refuses a number below the highest it has seen
	// for the container, and removes Docker containers of lower ones.
	Placement uint64
	// Action is start, stop, pause, unpause, restart, delete or move.
	Action string
	Spec   Spec
	// Reported is the Seq of the last report that the cluster has of this generation and placement. An agent that was
	// started anew, and whose clock was ahead before, numbers its reports from there on: lower ones would be passed
	// over.
	Reported uint64 `cbor:",omitempty"`
}

// Report tells the manager how far an order is, or what became of a container without one.
type Report struct {
	// Seq grows with every report of one agent, across its restarts too. The manager answers with Ack once the
	// report is stored; until then the agent sends it again on each new session.
	Seq        uint64
	Container  string
	Generation uint64
	// Done says that the order of this generation has been carried out or has failed for good.
	Done bool
	// State is the container's state from here on: one of Docker's, or pulling, deleting, deleted, failed, initial.
	State    string
	Observed Observed
	Lines    []TaskLine
	// HostFault says that the order has failed for reasons of the host, such as a full disk, and not of the container.
	HostFault bool `cbor:",omitempty"`
	// Kept says that the order has failed, and the container runs as it did before.
	Kept bool `cbor:",omitempty"`
	// Recreated are the volumes that the order expected on the host and had to create; see Volume.Exists.
	Recreated []VolumeRef `cbor:",omitempty"`
	// Missing means that a start waits until these volumes are recovered and its order is repeated; see
	// Volume.Required.
	Missing []VolumeRef `cbor:",omitempty"`
	// FailureMsg is the line with the cause of a failure, for translation; see msg.Stored.
	FailureMsg msg.Text `cbor:",omitempty"`
	// ImageVolumes comes with the last report of a start. Older agents do not send it.
	ImageVolumes *ImageVolumes `cbor:",omitempty"`
	// NeedsImage means that a start waits for Spec.Supply, for the reason in FailureMsg.
	NeedsImage bool `cbor:",omitempty"`
	// NeedsBundles means that a start waits until its bundles are sent again, and the order is repeated.
	NeedsBundles bool `cbor:",omitempty"`
}

// TaskLine is one line for the container's log about what Kiosc or Docker did.
type TaskLine struct {
	Time time.Time
	// Process is task or docker.
	Process string
	// Level is info, warning or error.
	Level string
	Text  string
}

// Ack says that all reports up to and including Seq are stored.
type Ack struct {
	Seq uint64
}

// Progress is the momentary step of a running order, for people who wait. It is neither acknowledged nor stored.
type Progress struct {
	Container  string
	Generation uint64
	// Text is one sentence, such as "Pulling image".
	Text string
	// Percent is 0 to 100, or -1 where it can't be told.
	Percent int
	// TextMsg is Text for translation; see msg.Stored.
	TextMsg msg.Text `cbor:",omitempty" json:"-"`
}

// Remove tells an agent to remove Docker containers that belong to no container of the cluster.
type Remove struct {
	Term      uint64
	DockerIDs []string
}

// LogsHeader opens a stream of kind Logs, from the agent. The manager answers with LogsCursor, then the agent sends
// LogBatch messages, each answered with LogAck. A final Refusal instead says that nobody wants the log any more.
type LogsHeader struct {
	Container string
	DockerID  string
}

// Cursor is a place in a Docker log: for each output stream, the time of the last stored line and how many lines
// with that very time are stored. Docker orders lines by time within one output stream only, hence two places.
type Cursor struct {
	Stdout, Stderr LogPosition
}

// LogPosition is a place in the log of one output stream. The zero value is its beginning.
type LogPosition struct {
	// Time is in nanoseconds since 1970, as Docker stamped it.
	Time  int64
	Count uint32
}

// LogsCursor tells from where the agent shall send.
type LogsCursor struct {
	Cursor Cursor
	// MaxLine is how long a line may be, in bytes; 0 for ShortLine. A longer one comes as several.
	MaxLine int
}

// The longest lines of containers that a manager takes: this one, and one that doesn't say it.
const (
	MaxLine   = 128 << 10
	ShortLine = 16 << 10
)

// LogBatch carries lines that follow From and end at To. A batch whose From isn't the stored cursor is not stored.
type LogBatch struct {
	From, To Cursor
	Lines    []LogLine
	// LeftOut is how many lines were left out, because there were too many at once. One of Lines says so at each place.
	LeftOut uint64
}

// LogLine is one line that a container wrote.
//
// Its names on the wire are one letter long, because they come with each line.
type LogLine struct {
	// Time is in nanoseconds since 1970, as Docker stamped it.
	Time   int64 `cbor:"t"`
	Stderr bool  `cbor:"e,omitempty"`
	// Text is valid UTF-8 without the line end, of at most as many bytes as LogsCursor says.
	Text string `cbor:"x"`
}

// LogAck answers a batch. Stored is false when From didn't match; Cursor is where the store stands now.
type LogAck struct {
	Stored bool
	Cursor Cursor
}

// UsageHeader opens a stream of kind Usage, from the leader, directly or through another manager. The agent sends
// a UsageReport on it at once, and then again each time Every has passed. An agent that doesn't know the kind kills the
// stream.
type UsageHeader struct {
	Every time.Duration
}

// UsageReport is what the running Docker containers of a host have used.
type UsageReport struct {
	Containers []UsageSample
}

// UsageSample is what one Docker container has used since it was started.
//
// Its names on the wire are one letter long, because there are many.
type UsageSample struct {
	Container string `cbor:"c"`
	DockerID  string `cbor:"d"`
	// Age is how long before the message the figure was read.
	Age time.Duration `cbor:"a"`
	// CPU is in nanoseconds of one CPU.
	CPU uint64 `cbor:"u"`
	// Memory is in bytes, at the moment, without what the kernel only keeps because there is room. MemoryLimit is the
	// container's, or else all that the host has.
	Memory      uint64 `cbor:"m"`
	MemoryLimit uint64 `cbor:"l"`
	// Received and Sent are the bytes that went over the container's networks.
	Received uint64 `cbor:"r"`
	Sent     uint64 `cbor:"s"`
	// Idle is for how long no bytes have gone between the app and a visitor; -1 where none ever have, and 0 from an
	// agent that doesn't tell.
	Idle time.Duration `cbor:"i,omitempty"`
}

// ProxyHeader opens a stream of kind Proxy, from the manager. The agent answers with ProxyAnswer; if that has no
// error, every byte after it in both directions is the TCP connection's.
type ProxyHeader struct {
	Container string
	DockerID  string
	Port      int
	// Leaderless says that the manager knows of no leader, and of no other manager that does. A host that waits for a
	// leader to confirm what it has serves such managers' visitors meanwhile.
	Leaderless bool `cbor:",omitempty"`
	// TLS has the agent speak TLS to the app. The bytes of the stream are those within.
	TLS bool `cbor:",omitempty"`
	// Request is the id of the visitor's request, for the agent's log.
	Request string `cbor:",omitempty"`
}

// ProxyAnswer says whether the connection to the container stands.
type ProxyAnswer struct {
	// Error is empty on success, else a sentence for the log.
	Error string
	// Refused says that the container's host answered and nothing listens on the port yet.
	Refused bool
	// Listening is where the app listens instead, such as 127.0.0.1:8080; empty where it doesn't or that isn't known.
	Listening []string `cbor:",omitempty"`
	// ListeningUnknown means that the agent could not determine Listening.
	ListeningUnknown bool `cbor:",omitempty"`
	// TLS says that the agent speaks TLS to the app. One that doesn't know how to leaves it out.
	TLS bool `cbor:",omitempty"`
}

// FileHeader opens a stream of kind File, from the agent, for a small file that one of its containers has asked for.
// The manager answers with FileAnswer, and sends the file's bytes once the agent has sent FileWanted. An agent that has
// them already closes the stream instead. A manager that doesn't know the kind kills the stream.
type FileHeader struct {
	File string
	// Container is who asks. The manager makes sure that it runs on the agent's node and is of the file's project.
	Container string
}

// FileAnswer says what the file is at the moment, or why the container can't have it.
type FileAnswer struct {
	// Error is empty on success, else a sentence for the log.
	Error string
	// Missing says that there is no such file for the container; any other error may pass.
	Missing     bool
	Hash        []byte // SHA-256
	Size        int64  // bytes
	ContentType string
}

// FileWanted asks for the bytes of the file.
type FileWanted struct{}

// JoinRequest is the only message on a join connection. The secret proves that an operator wants this node.
type JoinRequest struct {
	// Versions are the protocol versions that the node speaks, best first.
	Versions []uint16
	Secret   string
	// Role is manager or agent, as in the join token.
	Role string
	// CSR is a PKCS#10 request in DER. Its subject is ignored.
	CSR  []byte
	Name string
	// Address is where a joining manager's cluster port is reached.
	Address string
	// Former is the certificate, perhaps expired, of a node that joins again; the CSR has the same key then.
	Former []byte
	// FeatureLevel is the highest that a joining manager knows, see state.FeatureLevel.
	FeatureLevel uint16 `cbor:",omitempty"`
}

// JoinAnswer gives the certificate, or says why not.
type JoinAnswer struct {
	Refused string
	// Elsewhere says that another manager may let the node in: the reason is this one's, such as a full disk.
	Elsewhere bool `cbor:",omitempty"`
	NodeID    string
	// Certificate is the node's certificate in DER, CA that of the cluster.
	Certificate, CA []byte
	ClusterID       string
	Managers        []ManagerAddress
	// OtherCAs are those that count besides, while the cluster goes from one CA to the next.
	OtherCAs [][]byte `cbor:",omitempty"`
}
