package state

import (
	"bytes"
	"errors"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/store"
)

// The image allow list matches names, but whoever pushes an image or imports a version chooses its name. A site with a
// list therefore runs no pushed image, unless an administrator allows them.

var (
	metaPushedAllowed   = []byte("pushed_images_allowed")
	bucketRemovedImages = bucket("removed_images") // project id, ID of a removed pushed image → nothing
)

// PushedImagesAllowed reports whether the allow list also admits pushed images. It is false without a list.
func (tx *Tx) PushedImagesAllowed() bool { return tx.raw(store.Meta, metaPushedAllowed) != nil }

// setPushedAllowed keeps the permission if allowed is nil. It ends with the list, so that a later list starts closed.
func (tx *Tx) setPushedAllowed(allowed *bool) error {
	switch {
	case tx.FeatureLevel() < Level7:
		return nil
	case !tx.restrictsImages() || allowed != nil && !*allowed:
		return tx.delete(store.Meta, metaPushedAllowed)
	case allowed != nil:
		return tx.putRaw(store.Meta, metaPushedAllowed, []byte{1})
	}
	return nil
}

func (tx *Tx) restrictsImages() bool { return tx.raw(store.Meta, metaImages) != nil }

// CheckPush rejects a push, or the import of a version's image, unless the site accepts them. Services call it at every
// feature level, so that they accept no image that could not start after the upgrade.
func (tx *Tx) CheckPush() error {
	if !tx.restrictsImages() || tx.PushedImagesAllowed() {
		return nil
	}
	return fault.New(fault.Conflict, "This site has an image allow list, and accepts no pushed or imported images. "+
		"Use an image from an allowed registry, or ask an administrator to allow pushed images.")
}

// ForbidsPushedImages reports whether the state rejects pushes and the starts of pushed images.
func (tx *Tx) ForbidsPushedImages() bool { return tx.FeatureLevel() >= Level7 && tx.CheckPush() != nil }

// WasPushed reports whether an image that a container has run came from a push or from a version archive.
func (tx *Tx) WasPushed(project string, u UsedImage) (bool, error) {
	if u.ID == "" || u.Digest != "" || spec.BuiltOnEachHost(u.Name) {
		return false, nil
	}
	if tx.raw(bucketRemovedImages, key(project, u.ID)) != nil {
		return true, nil
	}
	image, _, err := tx.PushedImage(project, u.Name) // usually this one, which saves reading all others
	if err == nil && image.Config.Digest != u.ID {
		image, _, err = tx.ArchivedImage(project, u)
	}
	return image.Pushed && image.Config.Digest == u.ID, err
}

// UsesPushedImage reports whether a container or an instance has a pushed image, or gets one at its next start.
func (tx *Tx) UsesPushedImage(project string, s *spec.Spec, status *Status) (bool, error) {
	if exact, ok := status.exactImage(s); ok {
		pushed, err := tx.WasPushed(project, exact)
		if err != nil || pushed || exact == status.Pinned || s.PullPolicy != spec.PullAlways {
			return pushed, err
		}
	}
	if tx.count(bucketImageTags, key(project, ""), 1) == 0 {
		return false, nil
	}
	return tx.raw(bucketImageTags, key(project, fullImage(s.Image()))) != nil, nil
}

// NeedsForbiddenPush is UsesPushedImage on a site that forbids pushed images, and otherwise false.
func (tx *Tx) NeedsForbiddenPush(project string, s *spec.Spec, status *Status) (bool, error) {
	if !tx.ForbidsPushedImages() {
		return false, nil
	}
	return tx.UsesPushedImage(project, s, status)
}

// CheckPushedImage rejects settings whose image is a pushed one that the site forbids.
func (tx *Tx) CheckPushedImage(project string, s *spec.Spec, status *Status) error {
	if forbidden, err := tx.NeedsForbiddenPush(project, s, status); err != nil || !forbidden {
		return err
	}
	text := PushedNotAllowed(s)
	return &fault.Error{Code: fault.Invalid, Message: text, Fields: fault.Fields{"repository": {text}}}
}

// PushedNotAllowed explains why a pushed image is rejected.
func PushedNotAllowed(s *spec.Spec) msg.Text {
	return msg.New("The image %s was pushed to the project, and this site allows no pushed images. Choose another "+
		"image, or ask an administrator to allow pushed images.", s.Image())
}

func (tx *Tx) checkPushedStart(project string, s *spec.Spec, status *Status) error {
	if forbidden, err := tx.NeedsForbiddenPush(project, s, status); err != nil || !forbidden {
		return err
	}
	return fault.New(fault.Conflict, msg.New("The app cannot start, because its image %s was pushed or imported, and "+
		"this site allows no pushed images. Ask an administrator to allow them.", s.Image()))
}

// rememberRemoved keeps the IDs of removed pushed images while a container refers to them, because a rollback can
// still start the copy on a Docker host.
func (tx *Tx) rememberRemoved(project string, ids []string, containers []Container) error {
	if tx.FeatureLevel() < Level7 || len(ids) == 0 {
		return nil
	}
	images, err := tx.revisionImages(containers)
	referred := make(map[string]bool)
	for u := range images {
		referred[string(key(project, u.ID))] = true
	}
	for _, c := range containers {
		referred[string(key(project, c.Status.Used.ID))] = true
	}
	var obsolete [][]byte
	for k := range tx.all(bucketRemovedImages, key(project, "")) {
		if !referred[string(k)] {
			obsolete = append(obsolete, bytes.Clone(k))
		}
	}
	for _, k := range obsolete {
		err = errors.Join(err, tx.delete(bucketRemovedImages, k))
	}
	for _, id := range ids {
		if k := key(project, id); referred[string(k)] {
			err = errors.Join(err, tx.putRaw(bucketRemovedImages, k, []byte{1}))
		}
	}
	return err
}
