package wire

import (
	"crypto/sha256"
	"fmt"
	"time"

	"kiosc/cluster/msg"
)

// CopyRepository is the repository of the tags that identify copied images. Containers cannot name it.
const CopyRepository = "kiosc.invalid/copy"

// CopyTag returns the tag of a project's copy of the image with a recorded digest or ID. A copy needs one, because it
// loses its registry digest and can get another ID. Other projects never resolve it.
func CopyTag(project, hash string) string {
	return fmt.Sprintf("%s:%x", CopyRepository, sha256.Sum256([]byte(project+" "+hash)))
}

// Hash returns the registry digest, or the ID of an image that has none.
func (x *ExactImage) Hash() string {
	if x.Digest != "" {
		return x.Digest
	}
	return x.ID
}

// ImageSupply is the leader's response to Report.NeedsImage. It comes with a repetition of the order.
type ImageSupply struct {
	// Failure is set if the image or the dependencies are unavailable. The start then fails with this reason.
	Failure msg.Text `cbor:",omitempty"`
	// Source names where the image came from, for the container's log.
	Source string `cbor:",omitempty"`
}

// Failed reports whether the start must fail. s may be nil.
func (s *ImageSupply) Failed() bool { return s != nil && s.Failure != "" }

// DrainImages is the leader's progress in copying the images that exist only on a draining host.
type DrainImages struct {
	// Checked is the deadline of the drain whose first pass is complete.
	Checked time.Time `cbor:",omitzero"`
	// Step is the current transfer. Percent is -1 if it is unknown.
	Step    msg.Text `cbor:",omitempty"`
	Percent int      `cbor:",omitempty"`
	// Warning names an image that could not be copied.
	Warning msg.Text `cbor:",omitempty"`
}
