package client

import (
	"cmp"
	"context"
	"fmt"
	"strings"
)

// DockerHost is the inventory of a Docker Engine.
type DockerHost = DockerHostOf[string]

// DockerHostOf is DockerHost with messages of type T.
type DockerHostOf[T ~string] struct {
	ID         string              `json:"node"`
	Name       string              `json:"name"`
	Error      T                   `json:"error"` // why the inventory is unavailable
	Containers []DockerContainer   `json:"containers"`
	Networks   []DockerNetwork     `json:"networks"`
	Images     []DockerImageOf[T]  `json:"images"`
	Volumes    []DockerVolumeOf[T] `json:"volumes"`
	Layers     []NodeLayer         `json:"layers,omitempty"`
}

// Ownership relates a Docker container to this cluster.
type Ownership string

// The kinds of ownership.
const (
	OwnershipKnown   Ownership = "known"   // belongs to a container
	OwnershipOrphan  Ownership = "orphan"  // belongs to this cluster, and will be removed
	OwnershipSibling Ownership = "sibling" // belongs to another cluster
	OwnershipSelf    Ownership = "self"    // runs a manager or agent
	OwnershipForeign Ownership = "foreign" // unrelated to Kiosc
)

// DockerContainer is a Docker container.
type DockerContainer struct {
	ID        string    `json:"id"`
	Name      string    `json:"name"`
	Image     string    `json:"image"`
	State     string    `json:"state"`
	Ownership Ownership `json:"kinship"`
}

// DockerNetwork is a Docker network.
type DockerNetwork struct {
	ID      string   `json:"id"`
	Name    string   `json:"name"`
	Driver  string   `json:"driver"`
	Subnet  string   `json:"subnet"`
	Gateway string   `json:"gateway"`
	Ours    bool     `json:"kiosc"`
	Used    int      `json:"used"`    // number of Docker containers
	UsedBy  []string `json:"used_by"` // names of the first ones
}

// Removal reports whether an image or volume can be removed.
type Removal = RemovalOf[string]

// RemovalOf is Removal with messages of type T.
type RemovalOf[T ~string] struct {
	Can      bool `json:"removable"`
	Prunable bool `json:"unused"` // included in PruneInput.Unused
	Note     T    `json:"note"`   // a warning, or why it cannot be removed
}

// DockerImage is a Docker image.
type DockerImage = DockerImageOf[string]

// DockerImageOf is DockerImage with messages of type T.
type DockerImageOf[T ~string] struct {
	ID     string   `json:"id"`
	Tags   []string `json:"tags"`
	Size   int64    `json:"size"`    // bytes, including shared layers
	Used   int      `json:"used"`    // number of Docker containers
	UsedBy []string `json:"used_by"` // names of the first ones
	RemovalOf[T]
}

// Title returns the image's tags, or its short ID.
func (i *DockerImageOf[T]) Title() string {
	return cmp.Or(strings.Join(i.Tags, ", "), fmt.Sprintf("%.12s", strings.TrimPrefix(i.ID, "sha256:")))
}

// DockerVolume is a Docker volume.
type DockerVolume = DockerVolumeOf[string]

// DockerVolumeOf is DockerVolume with messages of type T.
type DockerVolumeOf[T ~string] struct {
	Name       string   `json:"name"`
	Driver     string   `json:"driver"`
	Mountpoint string   `json:"mountpoint"`
	Size       *int64   `json:"size"` // bytes; nil if unknown
	Ours       bool     `json:"kiosc"`
	Used       int      `json:"used"`            // number of Docker containers
	UsedBy     []string `json:"used_by"`         // names of the first ones
	Owner      string   `json:"owner,omitempty"` // user name, for a personal volume
	RemovalOf[T]
}

// MaxPrune is the maximum number of images and volumes that one request removes.
const MaxPrune = 200

// PruneInput selects images and volumes to remove.
type PruneInput struct {
	Images  []string `json:"images,omitempty"`  // full IDs
	Volumes []string `json:"volumes,omitempty"` // names
	Unused  bool     `json:"unused"`            // all unused images and anonymous volumes
	DryRun  bool     `json:"dry_run"`
}

// PruneResult is the result of pruning a Docker host.
type PruneResult = PruneResultOf[string]

// PruneResultOf is PruneResult with messages of type T.
type PruneResultOf[T ~string] struct {
	Node    string              `json:"node"`
	Name    string              `json:"name"`
	Results []PruneOutcomeOf[T] `json:"results"`
}

// PruneOutcome is the result for one image or volume.
type PruneOutcome = PruneOutcomeOf[string]

// PruneOutcomeOf is PruneOutcome with messages of type T.
type PruneOutcomeOf[T ~string] struct {
	Kind    string `json:"kind"` // image or volume
	ID      string `json:"id"`
	Name    string `json:"name"`
	Size    *int64 `json:"size"` // bytes; nil if unknown
	Removed bool   `json:"removed"`
	Detail  T      `json:"detail"` // why the removal was rejected
	Note    T      `json:"note"`   // a warning
}

// DockerHosts returns the inventories of all Docker hosts.
func (c *Client) DockerHosts(ctx context.Context) ([]DockerHost, error) {
	return call[[]DockerHost](ctx, c, get("/containers/api/docker"))
}

// DockerHost returns the inventory of a Docker host, identified by name or ID.
func (c *Client) DockerHost(ctx context.Context, node string) (DockerHost, error) {
	return call[DockerHost](ctx, c, get("/containers/api/docker/{node}", node))
}

// Prune removes images and volumes from a Docker host. It succeeds even if some are rejected.
func (c *Client) Prune(ctx context.Context, node string, in PruneInput) (PruneResult, error) {
	return call[PruneResult](ctx, c, post("/containers/api/docker/{node}/remove", node).json(in))
}
