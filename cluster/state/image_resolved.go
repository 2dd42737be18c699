package state

import (
	"cmp"
	"time"

	"kiosc/cluster/msg"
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
func (u UsedImage) String() string { return u.Name + " (" + u.Hash() + ")" }

// Hash returns the registry digest, or the ID of an image that has none.
func (u UsedImage) Hash() string { return cmp.Or(u.Digest, u.ID) }

// SameContent reports whether both are one image under any name. Docker hosts can have different IDs for it.
func (u UsedImage) SameContent(v UsedImage) bool {
	return u.ID == v.ID || u.Digest != "" && u.Digest == v.Digest
}

func (u UsedImage) same(v UsedImage) bool { return u.Name == v.Name && u.SameContent(v) }

// resolves reports whether u is an image that the name in the settings has referred to.
func (u UsedImage) resolves(s *spec.Spec) bool { return u.ID != "" && u.Name == s.Image() }

// ExactImage returns the image that the next start must use. If ok is false, the name and the pull policy decide.
func (in *Instance) ExactImage() (u UsedImage, ok bool) { return in.Status.exactImage(&in.Spec) }

func (s *Status) exactImage(settings *spec.Spec) (u UsedImage, ok bool) {
	if s.Pinned.resolves(settings) {
		return s.Pinned, true
	}
	return s.Used, !s.NewImage && s.Used.resolves(settings)
}

// PullsNew reports whether the next start fetches an image that the Docker host may have already.
func (in *Instance) PullsNew() bool {
	fromRegistry := in.Status.Used.Name != in.Spec.Image() || in.Status.Used.Digest != ""
	return in.Spec.PullPolicy == spec.PullAlways ||
		in.Status.NewImage && in.Spec.PullPolicy != spec.PullNever && fromRegistry
}

// mayMoveImage lets a user's start resolve the image name again, if the user or the pull policy asks for that. Only the
// user releases a pinned image.
func (s *Status) mayMoveImage(tx *Tx, policy spec.PullPolicy, requested bool) {
	s.NewImage = tx.FeatureLevel() >= Level3 && s.Starting() && (requested || policy == spec.PullAlways)
	if s.NewImage && requested {
		s.Pinned = UsedImage{}
	}
}

// noteImage keeps the image of a start that is over, and tells the log and the timeline if it isn't that of the last
// one. After a start that has failed without an app that continues, the next try may still take a new one.
func (in *Instance) noteImage(tx *Tx, r *ContainerReported) error {
	// Images are recorded from level 3.
	if tx.FeatureLevel() < Level3 || in.Status.Action != Start && in.Status.Action != Restart || r.State == Failed {
		return nil
	}
	ordered, exact := in.ExactImage()
	in.Status.NewImage = false
	if r.Kept || r.ImageID == "" {
		return nil
	}
	before := in.Status.Used
	in.Status.Used = UsedImage{Name: in.Spec.Image(), ID: r.ImageID, Digest: r.ImageDigest}
	if tx.FeatureLevel() >= ReleaseA3110a68 && exact && ordered.ID == r.ImageID {
		// With the containerd store, older agents report no digest once the tag has moved.
		in.Status.Used.Digest = cmp.Or(r.ImageDigest, ordered.Digest)
	}
	if err := tx.layout().recordImage(in, r.Time); err != nil {
		return err
	}
	if before.ID == "" || before.same(in.Status.Used) {
		return nil
	}
	from, to := before.String(), in.Status.Used.String()
	e := in.Event(eventID("image", in.ID, r.DockerID, r.Time.Format(time.RFC3339Nano)), "container_image",
		tx.worded(msg.New("image of app {container} changed from %s to %s", from, to)), r.Time)
	e.User = in.Status.ActionUser
	if err := tx.record(e); err != nil {
		return err
	}
	return in.log(tx, LogEntry{
		Time:    r.Time,
		Level:   Info,
		User:    in.Status.ActionUser,
		Process: ProcessTask,
		Text:    "The image has changed from " + from + " to " + to + ".",
	})
}
