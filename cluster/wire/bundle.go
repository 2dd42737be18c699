package wire

import (
	"time"

	"kiosc/cluster/oci"
)

// Bundle is a directory tree and its place in a container. Its parts form a tar stream, which may lack the end marker.
// The agent gets them through transfer.LoadBundles, and must not trust their content.
type Bundle struct {
	ID, Path string
	Parts    []oci.Blob
	// Code is the working directory, and its files get the image's user and the time Deployed. Other bundles keep their
	// owners and times.
	Code     bool      `cbor:",omitempty"`
	Deployed time.Time `cbor:",omitzero"`
}

// Size is that of the tar stream.
func (b *Bundle) Size() (size int64) {
	for _, part := range b.Parts {
		size += part.Size
	}
	return size
}

// HasBundleAt reports whether a bundle is copied to exactly this path.
func (s *Spec) HasBundleAt(path string) bool {
	for _, b := range s.Bundles {
		if b.Path == path {
			return true
		}
	}
	return false
}
