package state

import (
	"errors"
	"slices"
	"time"
)

// UnusedImageLife is how long an automatically archived image is kept for rollbacks after its last use.
const UnusedImageLife = 30 * 24 * time.Hour

// ImageUse lists the images that a project's containers need.
type ImageUse struct {
	// Names has a container's title for each full image name in current settings.
	Names map[string]string
	// Exact are the images of current, running and pinned revisions.
	Exact []ImageInUse

	containers []Container
	starting   map[string]bool // full names that a start is resolving
}

// ImageInUse is an image with the title of a container that needs it.
type ImageInUse struct {
	UsedImage
	Container string
	// Node is a Docker host on which an instance has run it, if one is known.
	Node string
}

// UserOf returns the title of a container that needs an archived image.
func (u *ImageUse) UserOf(i *ArchivedImage) (container string, ok bool) {
	at := slices.IndexFunc(u.Exact, func(e ImageInUse) bool { return i.Matches(e.UsedImage) })
	if at >= 0 {
		return u.Exact[at].Container, true
	}
	return u.Names[i.Name], i.Pushed && u.starting[i.Name]
}

// ImageUseOf returns the images that a project's containers need.
func (tx *Tx) ImageUseOf(project string) (use ImageUse, err error) {
	use = ImageUse{Names: make(map[string]string), starting: make(map[string]bool)}
	if use.containers, err = tx.ContainersOf(project); err != nil {
		return use, err
	}
	instances, err := tx.InstancesIn(project)
	if err != nil {
		return use, err
	}
	seen, titles := make(map[ImageInUse]bool), make(map[string]string)
	add := func(container, node, name string, images ...UsedImage) {
		for _, image := range images {
			if one := (ImageInUse{image, titles[container], node}); image.ID != "" && image.Name == name && !seen[one] {
				seen[one], use.Exact = true, append(use.Exact, one)
			}
		}
	}
	for _, c := range use.containers {
		current, _, err := tx.Revision(c.ID, c.Revision)
		if err != nil {
			return use, err
		}
		if titles[c.ID] = c.Spec.Title; c.Version == nil { // a version never resolves the name
			use.Names[fullImage(c.Spec.Image())] = c.Spec.Title
		}
		add(c.ID, "", c.Spec.Image(), c.Status.Used, c.Status.Pinned, current.Resolved)
	}
	for _, in := range instances {
		add(in.Container, in.Node, in.Spec.Image(), in.Status.Used, in.Status.Pinned)
		if in.Status.underWay() { // it may still run an image that its settings no longer name
			add(in.Container, in.Node, in.Status.Used.Name, in.Status.Used)
		}
		if _, exact := in.ExactImage(); !exact && in.Status.Pending() && in.Status.Starting() {
			use.starting[fullImage(in.Spec.Image())] = true
		}
	}
	return use, nil
}

// ImagesExpired removes a project's archived images that have no name and that no revision refers to. An image that was
// not pushed also expires after UnusedImageLife.
type ImagesExpired struct {
	Project string
	At      time.Time
}

func (c *ImagesExpired) apply(tx *Tx) (any, error) {
	expired, changed, err := c.plan(tx)
	for _, image := range expired {
		err = errors.Join(err, image.remove(tx, c.At))
	}
	for _, image := range changed {
		err = errors.Join(err, image.save(tx))
	}
	return nil, err
}

// Due reports whether the command would change anything.
func (c *ImagesExpired) Due(tx *Tx) (bool, error) {
	expired, changed, err := c.plan(tx)
	return len(expired)+len(changed) > 0, err
}

func (c *ImagesExpired) plan(tx *Tx) (expired, changed []ArchivedImage, err error) {
	images, err := tx.ArchivedImagesOf(c.Project)
	if err != nil || len(images) == 0 {
		return nil, nil, err
	}
	tags, tagsErr := tx.ImageTagsOf(c.Project)
	use, useErr := tx.ImageUseOf(c.Project)
	if err := errors.Join(tagsErr, useErr); err != nil {
		return nil, nil, err
	}
	var earlier map[UsedImage]bool
	for _, image := range images {
		_, used := use.UserOf(&image)
		if used || slices.ContainsFunc(tags, func(t ImageTag) bool { return t.Manifest == image.Manifest.Digest }) {
			if !image.UnusedSince.IsZero() {
				image.UnusedSince = time.Time{}
				changed = append(changed, image)
			}
			continue
		}
		if earlier == nil {
			if earlier, err = tx.revisionImages(use.containers); err != nil {
				return nil, nil, err
			}
		}
		for u := range earlier {
			used = used || image.Matches(u)
		}
		switch {
		case !used, !image.UnusedSince.IsZero() && c.At.Sub(image.UnusedSince) > UnusedImageLife:
			expired = append(expired, image)
		case !image.Pushed && image.UnusedSince.IsZero():
			image.UnusedSince = c.At
			changed = append(changed, image)
		}
	}
	return expired, changed, nil
}

func (tx *Tx) revisionImages(containers []Container) (images map[UsedImage]bool, err error) {
	images = make(map[UsedImage]bool)
	for _, c := range containers {
		err = errors.Join(err, each(tx, bucketRevisions, key(c.ID, ""),
			func(_ []byte, r struct{ Resolved UsedImage }) bool {
				images[r.Resolved] = true
				return true
			}))
	}
	return images, err
}
