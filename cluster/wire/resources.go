package wire

import "kiosc/cluster/msg"

// ResourcesHeader opens a stream of kind DockerResources, from any manager, directly or through another one. The agent
// answers with one Resources message. One that doesn't know the kind kills the stream.
type ResourcesHeader struct {
	// Sizes asks for those of volumes, too, which Docker may take long to find out.
	Sizes bool
}

const (
	// MaxResources bounds each list of a Resources message; of more the rest is left out.
	MaxResources = 2000
	// MaxResourceNames bounds the names that one entry of a Resources message has of a kind.
	MaxResourceNames = 5
	// MaxPrune bounds what one Prune names.
	MaxPrune = 200
)

// Resources is what the Docker Engine of a host has, of Kiosc and of others. Its lists are sorted by name.
type Resources struct {
	Error      string // why nothing is known
	Containers []DockerContainer
	Networks   []DockerNetwork
	Images     []DockerImage
	Volumes    []DockerVolume
}

// DockerContainer is a Docker container. Cluster and Container are from Kiosc's labels; empty for what isn't of a
// Kiosc.
type DockerContainer struct {
	DockerID, Name, Image, State string
	Cluster, Container           string
	// Self says that a manager or an agent runs in it.
	Self bool `cbor:",omitempty"`
}

// DockerNetwork is a Docker network with the names of the first Docker containers in it, and how many there are.
type DockerNetwork struct {
	ID, Name, Driver, Subnet, Gateway string
	Containers                        []string
	Used                              int  `cbor:",omitempty"`
	Ours                              bool // of this cluster
}

// DockerImage is an image. Used is how many Docker containers are made of it, UsedBy the names of the first.
type DockerImage struct {
	ID      string
	Tags    []string
	Digests []string `cbor:",omitempty"` // by which it can be named, too
	Size    int64    // bytes, with layers that it shares with other images
	Used    int
	UsedBy  []string `cbor:",omitempty"`
}

// DockerVolume is a volume. Used is how many Docker containers have it, UsedBy the names of the first.
type DockerVolume struct {
	Name, Driver, Mountpoint string
	Used                     int
	UsedBy                   []string `cbor:",omitempty"`
	Ours                     bool     // of this cluster
	// Cluster, Project and Volume are from Kiosc's labels; empty for what isn't of a Kiosc.
	Cluster string `cbor:",omitempty"`
	Project string `cbor:",omitempty"`
	Volume  string `cbor:",omitempty"` // its name in the project
	// Anonymous says that Docker made it for a Docker container, and nobody gave it a name.
	Anonymous bool `cbor:",omitempty"`
	// Size is in bytes; nil where it wasn't asked for, or Docker doesn't tell it in time.
	Size *int64 `cbor:",omitempty"`
}

// PruneHeader opens a stream of kind Prune, from any manager, directly or through another one. One
// Prune follows, and the agent answers with a PruneResult for each entry, the images first, as they go. An agent
// that doesn't know the kind kills the stream.
type PruneHeader struct{}

// PruneRequest asks for images and volumes to be removed that no Docker container uses. It names MaxPrune at
// most.
type PruneRequest struct {
	Images  []PruneImage
	Volumes []string
}

// PruneImage is an image to be removed. One that has other tags than these by now is left.
type PruneImage struct {
	ID   string
	Tags []string
}

// PruneResult says what became of an image or a volume. One that wasn't there any more counts as removed.
type PruneResult struct {
	ID string // of the image, or the volume's name
	// Refused is why it is still there, in a sentence for people; empty where it is removed.
	Refused string
	Gone    bool // before anybody asked
	// RefusedMsg is Refused for translation; see msg.Stored.
	RefusedMsg msg.Text `cbor:",omitempty" json:"-"`
}
