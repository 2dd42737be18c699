package wire

import (
	"crypto/sha256"
	"fmt"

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
	// Failure is set if the image is unavailable. The start then fails with this reason.
	Failure msg.Text `cbor:",omitempty"`
	// Source names where the image came from, for the container's log.
	Source string `cbor:",omitempty"`
}
