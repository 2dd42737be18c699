package site

import (
	"time"

	"kiosc/cluster/msg"
	"kiosc/manager/client"
)

// ClusterStatus is the cluster as one manager sees it.
type ClusterStatus struct {
	ClusterID string `json:"cluster_id"`
	// Answered is the node id of the manager that gives the answer.
	Answered string `json:"answered_by"`
	// Leader is a node id; empty where none is known.
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
	// Quorum tells whether this manager is in touch with a leader that a majority follows. Without it nothing can be
	// changed.
	Quorum bool `json:"quorum"`
	// Unready says why no requests should be sent to this manager; empty where it can serve.
	Unready string `json:"unready,omitempty"`
	// Stale tells whether what is shown may be out of date.
	Stale bool   `json:"stale"`
	Index uint64 `json:"index"` // last entry of the Raft log that this manager has applied
	// FeatureLevel is the one that all managers know and that is in use.
	FeatureLevel uint16 `json:"feature_level"`
	// Rotation is the last one, which may be under way; null where there was none.
	Rotation *client.RotationStatus `json:"rotation"`
	Nodes    []NodeStatus           `json:"nodes"`
}

// NodeStatus is one node.
type NodeStatus struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	Role     string    `json:"role"` // manager or agent
	Version  string    `json:"version"`
	Health   string    `json:"health"` // ready, down, or unready for a manager to which no requests should be sent
	JoinedAt time.Time `json:"joined_at"`
	// LastContact is when the answering manager, or for agents the leader, last heard of the node; null for never.
	LastContact *time.Time `json:"last_contact"`
	// Warnings are sentences about what an operator should look at.
	Warnings []msg.Text `json:"warnings,omitempty"`
	// Exposed is the reason why apps can reach the ports of a Docker host. Warnings has it, too.
	Exposed string `json:"exposed,omitempty"`
	// DiskFree of DiskSize bytes are free for the node's data; 0 of 0 where that isn't known.
	DiskFree uint64 `json:"disk_free_bytes,omitempty"`
	DiskSize uint64 `json:"disk_size_bytes,omitempty"`

	// Of managers.
	Address string `json:"address,omitempty"`
	Leader  bool   `json:"leader,omitempty"`
	Voter   bool   `json:"voter,omitempty"`
	// Index is how far the manager has applied the Raft log, Lag how many entries that is behind the leader.
	Index uint64 `json:"index,omitempty"`
	Lag   uint64 `json:"lag,omitempty"`
	// FeatureLevel is the highest that the manager knows. What is new waits until all know it.
	FeatureLevel uint16 `json:"feature_level,omitempty"`
	// Settings are those of the site that the manager has by a flag or variable of its own, by their variables.
	Settings map[string]string `json:"settings,omitempty"`

	// Of agents.
	Availability  string            `json:"availability,omitempty"` // active or drain
	DrainBy       *time.Time        `json:"drain_by,omitempty"`
	DockerVersion string            `json:"docker_version,omitempty"`
	NetworkMode   string            `json:"network_mode,omitempty"`
	CPUs          int               `json:"cpus,omitempty"`
	MemoryBytes   int64             `json:"memory_bytes,omitempty"`
	Containers    int               `json:"containers"` // placed here
	Active        int               `json:"active"`     // of those, running or about to
	ReservedCPUs  float64           `json:"reserved_cpus,omitempty"`
	ReservedBytes int64             `json:"reserved_memory_bytes,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"`
	// Managers are the names of the managers that the agent has a session with.
	Managers []string `json:"managers,omitempty"`
	// ImageStep is set while a drain copies the images that exist only on the host. ImageWarning names one that remains.
	ImageStep    msg.Text `json:"image_step,omitempty"`
	ImageWarning msg.Text `json:"image_warning,omitempty"`
	// EgressVerified is set if a connected Docker host has verified that it enforces egress policies.
	EgressVerified bool `json:"egress_verified,omitempty"`
	// AppsBy is how the answering manager reaches apps: by "sockets" that the agent hands over, or by a "tunnel" to the
	// agent, for the reason in WhyTunnel, a clause. Only inspect gives it.
	AppsBy    string `json:"apps_by,omitempty"`
	WhyTunnel string `json:"why_tunnel,omitempty"`
	// Placed lists the containers; only inspect gives it, and the topology.
	Placed []PlacedContainer `json:"placed,omitempty"`
	// Volumes are listed only if a single Docker host is inspected.
	Volumes []client.NodeVolume `json:"volumes,omitempty"`
	Layers  []client.NodeLayer  `json:"layers,omitempty"`
}

// PlacedContainer is a container on a node.
type PlacedContainer struct {
	ID      string   `json:"sodar_uuid"`
	Title   string   `json:"title"`
	Project string   `json:"project"` // title
	State   msg.Text `json:"state"`
	// Owner is the user of a per-user instance. It is only set if a single Docker host is inspected.
	Owner string `json:"owner,omitempty"`
	// Starting means that it runs, but its port accepts no connections yet.
	Starting bool `json:"starting,omitempty"`
	// Active says that it runs, or shall. Only then it takes what it has reserved.
	Active        bool    `json:"active"`
	ReservedCPUs  float64 `json:"reserved_cpus,omitempty"`
	ReservedBytes int64   `json:"reserved_memory_bytes,omitempty"`
	// Note says what keeps the container from being where it should be; empty for nothing.
	Note msg.Text `json:"note,omitempty"`
}
