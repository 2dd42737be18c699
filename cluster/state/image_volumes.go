package state

import (
	"slices"
	"strings"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// ImageVolumes are the paths of an image's VOLUME instructions.
type ImageVolumes struct {
	// Image is the image's name. The paths are outdated if the container's settings have another.
	Image string   `cbor:",omitempty"`
	Paths []string `cbor:",omitempty"`
}

// noteImageVolumes stores the paths with the container, because they must outlive the instances of a pool.
func (in *Instance) noteImageVolumes(tx *Tx, r *ContainerReported) error {
	if r.ImageVolumes == nil || r.Kept || tx.FeatureLevel() < ReleaseA3110a68 {
		return nil
	}
	c, ok, err := tx.Container(in.Container)
	if err != nil || !ok || c.Spec.Image() != in.Spec.Image() ||
		c.ImageVolumes.Image == in.Spec.Image() && slices.Equal(c.ImageVolumes.Paths, r.ImageVolumes.Paths) {
		return err
	}
	c.ImageVolumes = ImageVolumes{Image: in.Spec.Image(), Paths: r.ImageVolumes.Paths}
	return c.save(tx)
}

func (w *Workload) knowsImageVolumes() bool {
	return w.Container.ImageVolumes.Image == w.Spec().Image()
}

// MissingVolumes returns the image's VOLUME paths that have no volume. They are unknown until its first start.
func (w *Workload) MissingVolumes() []string {
	if !w.knowsImageVolumes() {
		return nil
	}
	return w.Spec().Unmounted(w.Container.ImageVolumes.Paths)
}

// StorageWarning says which files do not survive a stop or restart. It is empty if the app can write only to its mounts
// and /tmp, or is a static site.
func (w *Workload) StorageWarning() msg.Text {
	missing := w.MissingVolumes()
	if w.Spec().ReadOnlyRoot && w.knowsImageVolumes() && len(missing) == 0 || w.Spec().Image() == spec.StaticImage {
		return ""
	}
	text := msg.Text("The app has no volume, so files saved in it are discarded when it stops or restarts.")
	if mounts := w.Spec().MountPaths(); len(mounts) > 0 {
		text = msg.New("Files saved outside %s are discarded when the app stops or restarts.", strings.Join(mounts, ", "))
	}
	if len(missing) > 0 {
		text = msg.Join(" ", text, msg.New("The data in %s is discarded, too.", strings.Join(missing, ", ")))
	}
	return text
}
