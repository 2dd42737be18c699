package client

import (
	"context"
	"time"
)

// NodeStatus is the status of a manager or Docker host. Methods identify a node by name, ID or ID prefix.
type NodeStatus = NodeStatusOf[string]

// NodeStatusOf is NodeStatus with messages of type T.
type NodeStatusOf[T ~string] struct {
	ID          string     `json:"id"`
	Name        string     `json:"name"`
	Role        string     `json:"role"` // manager or agent
	Version     string     `json:"version"`
	Health      string     `json:"health"` // ready, unready or down
	JoinedAt    time.Time  `json:"joined_at"`
	LastContact *time.Time `json:"last_contact"`
	Warnings    []T        `json:"warnings,omitempty"`
	Exposed     string     `json:"exposed,omitempty"` // why apps can reach the host's ports
	DiskFree    uint64     `json:"disk_free_bytes,omitempty"`
	DiskSize    uint64     `json:"disk_size_bytes,omitempty"` // 0 if unknown

	// Managers only.
	Address      string            `json:"address,omitempty"`
	Leader       bool              `json:"leader,omitempty"`
	Voter        bool              `json:"voter,omitempty"`
	Index        uint64            `json:"index,omitempty"`         // last applied Raft entry
	Lag          uint64            `json:"lag,omitempty"`           // entries behind the leader
	FeatureLevel uint16            `json:"feature_level,omitempty"` // highest supported
	Settings     map[string]string `json:"settings,omitempty"`      // site settings that it overrides

	// Docker hosts only.
	Availability  string            `json:"availability,omitempty"` // active or drain
	DrainBy       *time.Time        `json:"drain_by,omitempty"`
	DockerVersion string            `json:"docker_version,omitempty"`
	NetworkMode   string            `json:"network_mode,omitempty"`
	CPUs          int               `json:"cpus,omitempty"`
	MemoryBytes   int64             `json:"memory_bytes,omitempty"`
	Containers    int               `json:"containers"`
	Active        int               `json:"active"` // running or starting
	ReservedCPUs  float64           `json:"reserved_cpus,omitempty"`
	ReservedBytes int64             `json:"reserved_memory_bytes,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	Managers      []string          `json:"managers,omitempty"`      // names of the connected managers
	ImageStep     T                 `json:"image_step,omitempty"`    // progress of a drain that copies images
	ImageWarning  T                 `json:"image_warning,omitempty"` // names an image that the drain could not copy
	// EgressVerified is set if the host is connected and has verified that it enforces egress policies.
	EgressVerified bool `json:"egress_verified,omitempty"`

	// Input of the manager's checks, which report it. WarningTopics is parallel to Warnings.
	WarningTopics []string `json:"-"`
	EgressProblem T        `json:"-"`
	Diagnosed     bool     `json:"-"`

	// Only if a single Docker host is inspected.
	AppsBy    string                 `json:"apps_by,omitempty"` // sockets or tunnel
	WhyTunnel string                 `json:"why_tunnel,omitempty"`
	Placed    []PlacedContainerOf[T] `json:"placed,omitempty"`
	Volumes   []NodeVolume           `json:"volumes,omitempty"`
	Layers    []NodeLayer            `json:"layers,omitempty"`
}

// PlacedContainer is a container on a Docker host.
type PlacedContainer = PlacedContainerOf[string]

// PlacedContainerOf is PlacedContainer with messages of type T.
type PlacedContainerOf[T ~string] struct {
	ID            string  `json:"sodar_uuid"`
	Title         string  `json:"title"`
	Project       string  `json:"project"` // title
	State         T       `json:"state"`
	AppStatus     T       `json:"app_status,omitempty"` // see Readiness
	Owner         string  `json:"owner,omitempty"`      // user name, for a per-user instance
	Starting      bool    `json:"starting,omitempty"`   // running, but its port is still closed
	Active        bool    `json:"active"`               // running or starting; only then reservations count
	ReservedCPUs  float64 `json:"reserved_cpus,omitempty"`
	ReservedBytes int64   `json:"reserved_memory_bytes,omitempty"`
	Note          T       `json:"note,omitempty"` // why it cannot be moved
}

// NodeVolume is a volume on a Docker host.
type NodeVolume struct {
	Name       string   `json:"name"`
	Project    string   `json:"project"`     // title, or the UUID of a deleted project
	Owner      string   `json:"owner"`       // user name, for a personal volume
	Containers []string `json:"containers"`  // titles
	SecondCopy bool     `json:"second_copy"` // the containers use a volume with this name on another host
	Size       *int64   `json:"size"`        // bytes; nil if unknown
	Limit      int64    `json:"limit"`       // bytes; 0 for none
}

// NodeLayer is the writable layer of an instance, with its anonymous volumes.
type NodeLayer struct {
	Instance    string `json:"instance"`
	Container   string `json:"container"` // title
	ContainerID string `json:"container_uuid"`
	Project     string `json:"project"` // title
	Owner       string `json:"owner"`   // user name, for a per-user instance
	Size        int64  `json:"size"`    // bytes
	Limit       int64  `json:"limit"`   // bytes; 0 for none
}

// DrainInput starts a drain.
type DrainInput struct {
	Deadline int64 `json:"deadline"` // seconds for which visitors may stay
}

// LabelInput changes a node's labels.
type LabelInput struct {
	Set    map[string]string `json:"set"`
	Remove []string          `json:"remove,omitempty"`
}

// Node returns a node with its containers and volumes.
func (c *Client) Node(ctx context.Context, node string) (NodeStatus, error) {
	return call[NodeStatus](ctx, c, get("/kioscadmin/api/nodes/retrieve/{node}", node))
}

// RemoveNode removes a node permanently. It requires force if the node has running containers or volumes.
func (c *Client) RemoveNode(ctx context.Context, node string, force bool) error {
	return c.exec(ctx, del("/kioscadmin/api/nodes/delete/{node}", node).param("force", force))
}

// DrainNode starts moving containers off a Docker host.
func (c *Client) DrainNode(ctx context.Context, node string, in DrainInput) (NodeStatus, error) {
	return call[NodeStatus](ctx, c, post("/kioscadmin/api/nodes/drain/{node}", node).json(in))
}

// ActivateNode ends a drain.
func (c *Client) ActivateNode(ctx context.Context, node string) (NodeStatus, error) {
	return call[NodeStatus](ctx, c, post("/kioscadmin/api/nodes/activate/{node}", node))
}

// LabelNode sets and removes labels of a node.
func (c *Client) LabelNode(ctx context.Context, node string, in LabelInput) (NodeStatus, error) {
	return call[NodeStatus](ctx, c, post("/kioscadmin/api/nodes/label/{node}", node).json(in))
}

// PromoteManager makes a manager a voter.
func (c *Client) PromoteManager(ctx context.Context, node string) (NodeStatus, error) {
	return call[NodeStatus](ctx, c, post("/kioscadmin/api/nodes/promote/{node}", node))
}

// DemoteManager makes a manager a non-voter.
func (c *Client) DemoteManager(ctx context.Context, node string) (NodeStatus, error) {
	return call[NodeStatus](ctx, c, post("/kioscadmin/api/nodes/demote/{node}", node))
}
