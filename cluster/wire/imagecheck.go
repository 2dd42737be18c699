package wire

// ImageCheckHeader opens a stream of kind ImageCheck, from any manager, directly or through another one. One CheckImage
// follows, and the agent answers with an ImageChecked. An agent that doesn't know the kind kills the stream.
type ImageCheckHeader struct{}

// CheckImage asks whether a Docker host has an image, or could pull it. Nothing is pulled.
type CheckImage struct {
	Image    string
	Registry *RegistryLogin `cbor:",omitempty"`
	// Local replaces Image if no registry may be contacted. An older agent ignores it and rejects the empty Image.
	Local string `cbor:",omitempty"`
}

// ImageChecked is the answer.
type ImageChecked struct {
	// Missing says in a sentence why the image can't be had; empty where it can.
	Missing string
	// Unknown is why the Docker host can't tell; empty where it can.
	Unknown string
	// Ports are the TCP ports that the image exposes, in ascending order, if it is on the host.
	Ports []uint16 `cbor:",omitempty"`
	// Volumes are its VOLUME paths, if it is on the host.
	Volumes []string `cbor:",omitempty"`
}
