package state

import (
	"time"

	"kiosc/cluster/spec"
)

// UsedImage is the very image that a container was started with.
type UsedImage struct {
	// Name is what the container's definition called it.
	Name string
	// ID is that on the Docker host; Digest is what its registry has it by, empty for one that came from none.
	ID, Digest string
}

// String names the image and its digest.
func (u UsedImage) String() string {
	if u.Digest != "" {
		return u.Name + " (" + u.Digest + ")"
	}
	return u.Name + " (" + u.ID + ")"
}

// same tells whether both are one image. Docker hosts can have different ids for it.
func (u UsedImage) same(v UsedImage) bool {
	return u.Name == v.Name && (u.ID == v.ID || u.Digest != "" && u.Digest == v.Digest)
}

// ExactImage is the image that the next start has to use, whatever its name stands for by now; ok is false where the
// name, and the pull policy, decide.
func (c *Container) ExactImage() (u UsedImage, ok bool) {
	return c.Used, !c.NewImage && c.Used.ID != "" && c.Used.Name == c.Image()
}

// PullsNew tells whether the next start fetches an image that the Docker host may have already.
func (c *Container) PullsNew() bool {
	fromRegistry := c.Used.Name != c.Image() || c.Used.Digest != ""
	return c.PullPolicy == spec.PullAlways || c.NewImage && c.PullPolicy != spec.PullNever && fromRegistry
}

// mayMoveImage lets a start that a person asked for take a new image, where the pull policy says so or that was the
// wish.
func (c *Container) mayMoveImage(tx *Tx, wanted bool) {
	c.NewImage = tx.FeatureLevel() >= 3 && (c.Action == Start || c.Action == Restart) &&
		(wanted || c.PullPolicy == spec.PullAlways)
}

// noteImage keeps the image of a start that is over, and tells the log and the timeline if it isn't that of the last
// one. After a start that has failed without an app that goes on, the next try may still take a new one.
func (c *Container) noteImage(tx *Tx, r *ContainerReported) error {
	if tx.FeatureLevel() < 3 || c.Action != Start && c.Action != Restart || r.State == Failed {
		return nil
	}
	c.NewImage = false
	if r.Kept || r.ImageID == "" {
		return nil
	}
	before := c.Used
	c.Used = UsedImage{Name: c.Image(), ID: r.ImageID, Digest: r.ImageDigest}
	if err := c.noteImageOf(tx); err != nil {
		return err
	}
	if before.ID == "" || before.same(c.Used) {
		return nil
	}
	change := "from " + before.String() + " to " + c.Used.String()
	e := c.Event(eventID("image", c.ID, r.DockerID, r.Time.Format(time.RFC3339Nano)), "container_image",
		"image of container {container} changed "+change, r.Time)
	e.User = c.ActionUser
	if err := tx.record(e); err != nil {
		return err
	}
	return c.log(tx, LogEntry{
		Time:    r.Time,
		Level:   Info,
		User:    c.ActionUser,
		Process: ProcessTask,
		Text:    "The image has changed " + change + ".",
	})
}
