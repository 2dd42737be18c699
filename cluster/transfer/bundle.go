package transfer

import (
	"kiosc/cluster/oci"
	"kiosc/cluster/wire"
)

// LoadBundles adds bundles to a host's cache. For each part that the host lacks, the agent opens a data stream and
// writes its digest. The manager responds with the content, but only for a part of this job.
type LoadBundles struct {
	Project string
	// The fields are as in wire.Spec.
	Bundles      []wire.Bundle `cbor:",omitempty"`
	Dependencies *wire.Bundle  `cbor:",omitempty"`
}

// SaveBundlePart writes a part from a host's cache to a data stream. If the host lacks it, the agent opens no stream.
type SaveBundlePart struct {
	Project string
	Part    oci.Blob
}

// PruneBundles removes entries from a host's cache. The result is a []CachedBundle with up to MaxCachedBundles of the
// remaining ones.
type PruneBundles struct {
	Remove []CachedBundle `cbor:",omitempty"`
}

// MaxCachedBundles keeps a list within the size limit of a message.
const MaxCachedBundles = 5000

// CachedBundle identifies a part by its digest, or dependencies by their wire.Bundle.ID.
type CachedBundle struct {
	Project, Digest string
	// Packages marks a package cache of builds instead, which is needed while its project exists.
	Packages bool `cbor:",omitempty"`
}

// JobName implements Job.
func (LoadBundles) JobName() string { return "bundle.load" }

// JobName implements Job.
func (SaveBundlePart) JobName() string { return "bundle.save" }

// JobName implements Job.
func (PruneBundles) JobName() string { return "bundle.prune" }
