package state

import (
	"cmp"
	"errors"
	"strings"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

// VersionImported adds a version together with its image. The image counts towards the quota like a pushed one, but
// gets no name and no aliases, so no other container can come to run it. Applied, it returns the Container.
type VersionImported struct {
	Version VersionPublished
	// Image has reserved blobs. It is empty for an image that each host builds.
	Image    oci.Stored `cbor:",omitzero"`
	Platform string     `cbor:",omitempty"`
}

func (c *VersionImported) needs() FeatureLevel { return c.Version.needs() }

func (c *VersionImported) apply(tx *Tx) (any, error) {
	if err := c.Check(tx); err != nil {
		return nil, err
	}
	if !spec.BuiltOnEachHost(c.Version.Spec.Image()) {
		if err := c.keepImage(tx); err != nil {
			return nil, err
		}
	}
	return c.Version.apply(tx)
}

// Check is VersionPublished.Check for an import.
func (c *VersionImported) Check(tx *Tx) error {
	v := c.Version.Container().Version
	others, err := tx.VersionsIn(c.Version.Project)
	for _, other := range others {
		same := v.Of == "" && other.Version.Title == v.Title || v.Of != "" && other.Version.Of == v.Of
		if same && strings.EqualFold(other.Version.Name, v.Name) {
			return fault.New(fault.Conflict, msg.New("This project already has the version %s. To import the archive "+
				"anyway, enter another version name.", other.Spec.Title))
		}
	}
	if err = cmp.Or(err, c.Version.Check(tx)); err != nil || !tx.ForbidsPushedImages() {
		return err
	}
	return c.CheckPush(tx)
}

// CheckPush is Tx.CheckPush if the import has an image.
func (c *VersionImported) CheckPush(tx *Tx) error {
	if spec.BuiltOnEachHost(c.Version.Spec.Image()) {
		return nil
	}
	return tx.CheckPush()
}

func (c *VersionImported) keepImage(tx *Tx) error {
	v := &c.Version
	if v.Image.ID != c.Image.Config.Digest || v.Image.Digest != "" {
		return fault.New(fault.Invalid, "The version is pinned to another image than the imported one.")
	}
	if err := tx.checkImageUpload(v.Project, "", c.Image.Blobs(), false); err != nil {
		return err
	}
	if tx.raw(bucketArchivedImages, key(v.Project, c.Image.Manifest.Digest)) != nil {
		return tx.takeUploads(v.Project, c.Image.Blobs(), func(oci.Blob) bool { return false })
	}
	if tx.count(bucketArchivedImages, key(v.Project, ""), MaxProjectImages) >= MaxProjectImages {
		return errTooManyImages
	}
	if err := tx.checkImageQuota(v.Project, c.Image.Blobs()); err != nil {
		return err
	}
	image := ArchivedImage{Project: v.Project, Stored: c.Image, Name: fullImage(v.Spec.Image()), Pushed: true,
		Platform: c.Platform, User: v.Version.User, At: v.Version.At}
	return errors.Join(tx.takeUploads(v.Project, image.Blobs(), func(oci.Blob) bool { return true }), image.save(tx))
}

// MaxImport returns how many bytes of images and bundles an import into a project could add at most.
func (tx *Tx) MaxImport(project string) (int64, error) {
	own, _, ownErr := tx.QuotaOf(project)
	site, _, siteErr := tx.QuotaOf(quotaSite)
	limit := *cmp.Or(own.ImageBytes, new(int64(maxUnfinishedBytes)))
	return min(limit, *cmp.Or(site.ImageBytes, &limit)), errors.Join(ownErr, siteErr)
}
