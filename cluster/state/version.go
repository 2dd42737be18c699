package state

import "time"

// Version makes a container a published version of another one. Its only revision is a copy that never changes, with
// a pinned image and without volumes.
type Version struct {
	// Of is the ID of the app's container. It is empty for an imported version without an app.
	Of string
	// Name is unique among the app's versions, including withdrawn ones.
	Name string
	// Revision is the number of the app's revision that was published.
	Revision uint64
	Volumes  []FrozenVolume `cbor:",omitempty"`
	// User is the name of the publisher.
	User string
	At   time.Time
}

// FrozenVolume holds the files that a shared volume had when a version was published.
type FrozenVolume struct {
	Name, Path string
	// Bundle is the ID of a VolumeBundle.
	Bundle string
}
