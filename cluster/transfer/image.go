package transfer

import (
	"time"

	"kiosc/cluster/wire"
)

// Image is the image that a start needs. The fields are as in wire.Spec.
type Image struct {
	Project, Name string
	PullPolicy    string `cbor:",omitempty"`
	// Exact is nil if Name and PullPolicy decide. SaveImage and LoadImage require it.
	Exact    *wire.ExactImage  `cbor:",omitempty"`
	Replaces *wire.FormerImage `cbor:",omitempty"`
}

// ImageOf returns the image of a start.
func ImageOf(spec *wire.Spec) Image {
	return Image{spec.Project, spec.Image, spec.PullPolicy, spec.Exact, spec.Replaces}
}

// ImageResult describes an image on a Docker host. It is zero if the host has none.
type ImageResult struct {
	// ID and Digest are what a start would record. Digest is empty for a local build.
	ID, Digest string `cbor:",omitempty"`
	// Size is Docker's figure, in bytes. It only approximates the size of the tar archive.
	Size int64 `cbor:",omitempty"`
	// ByName means that this is not the exact image, but the one that has the name on the host.
	ByName bool `cbor:",omitempty"`
	// Foreign means that the host knows the exact image only from other repositories or as another project's copy.
	Foreign bool `cbor:",omitempty"`
}

// FindImage looks for the exact image on the host, and else for the one with its name. It contacts no registry. The
// result is an ImageResult.
type FindImage struct {
	Image Image
}

// PullImage gets an image as a start would, and fails if a start would. Its progress is in percent, not bytes. The
// result is an ImageResult.
type PullImage struct {
	Image Image
	Login *wire.RegistryLogin `cbor:",omitempty"`
	// Timeout is as in wire.Spec.
	Timeout time.Duration `cbor:",omitempty"`
}

// SaveImage writes the exact image to a data stream, in the format of docker save. Read it by its manifest.json. For a
// copy, the archive also has the original manifests, as blobs/sha256/HEX. The result is an ImageResult.
type SaveImage struct {
	Image Image
}

// LoadImage loads one image from a data stream in the format of docker load; it needs a manifest.json, and layers may
// be compressed. It ignores the archive's tags and adds only wire.CopyTag. Afterwards, the project's starts find it as
// Image.Exact, and report that ID and digest. The result is an ImageResult.
type LoadImage struct {
	Image Image
	// Trusted accepts an archive that cannot be verified. Otherwise, the ID or the digest of Image.Exact must be the
	// digest of the image's configuration, or of a manifest or index in the archive that leads to it.
	Trusted bool `cbor:",omitempty"`
}

// JobName implements Job.
func (FindImage) JobName() string { return "image.find" }

// JobName implements Job.
func (PullImage) JobName() string { return "image.pull" }

// JobName implements Job.
func (SaveImage) JobName() string { return "image.save" }

// JobName implements Job.
func (LoadImage) JobName() string { return "image.load" }
