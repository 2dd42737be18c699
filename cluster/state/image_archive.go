package state

import (
	"errors"
	"slices"
	"time"

	"github.com/distribution/reference"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

var (
	bucketArchivedImages = bucket("archived_images") // project id, manifest digest → ArchivedImage
	bucketImageTags      = bucket("image_tags")      // project id, full name → ImageTag
)

// Limits of the image archive.
const (
	MaxProjectImages = 1000 // of pushed images, and of their names
	MaxImageName     = 512
	maxImageAliases  = 16
	maxDeclared      = 64 // ports, and volumes
)

// reservedRegistry is in the tags of copied images, which older agents would start for any project.
const reservedRegistry = "kiosc.invalid"

// ArchivedImage is a project's image in the content store. Projects share blobs, but never records.
type ArchivedImage struct {
	Project string
	oci.Stored
	// Name is the full name under which it was last pushed or archived.
	Name string
	// Pushed images count towards the quota. The others were taken from a Docker host.
	Pushed bool `cbor:",omitempty"`
	// Aliases are the other IDs and the registry digests by which the project's containers know the image.
	Aliases []string `cbor:",omitempty"`
	// Digest is the one that its registry has under Name, if it came from one.
	Digest   string `cbor:",omitempty"`
	Platform string
	Ports    []uint16 `cbor:",omitempty"`
	Volumes  []string `cbor:",omitempty"`
	User     string   `cbor:",omitempty"`
	// At is when it was last pushed or archived.
	At time.Time
	// UnusedSince is set while only earlier revisions refer to an image that was not pushed.
	UnusedSince time.Time `cbor:",omitzero"`
}

// Is reports whether an image ID or a registry digest identifies the image.
func (i *ArchivedImage) Is(hash string) bool {
	return hash == i.Config.Digest || hash == i.Manifest.Digest || slices.Contains(i.Aliases, hash)
}

// Matches reports whether a container has run this image.
func (i *ArchivedImage) Matches(u UsedImage) bool { return i.Is(u.ID) || i.Is(u.Digest) }

// ImageTag gives a pushed image a name within its project.
type ImageTag struct {
	Name, Manifest string
	User           string
	At             time.Time
}

// PushedName returns the full form of a name under which an image can be pushed.
func PushedName(name string) (string, error) {
	named, err := reference.ParseNormalizedNamed(name)
	if _, digested := named.(reference.Digested); err != nil || digested || len(name) > MaxImageName {
		return "", fault.Field("name", "Enter an image name in lowercase and without a digest, such as my-app:1.0.")
	}
	if spec.BuiltOnEachHost(reference.FamiliarString(named)) {
		return "", fault.Field("name", msg.New("Each Docker host builds the image %s itself. Use another name.", name))
	}
	return fullImage(name), nil
}

// HasName reports whether the image was last pushed or archived under a name, in any of its forms.
func (i *ArchivedImage) HasName(name string) bool { return i.Name == fullImage(name) }

// ShortImage returns an image name as Docker shows it.
func ShortImage(name string) string {
	named, err := reference.ParseNormalizedNamed(name)
	if err != nil {
		return name
	}
	return reference.FamiliarString(named)
}

// ImageArchived records an image whose blobs are in the store. A pushed one takes its name from any earlier version.
// Applied, it returns the ArchivedImage.
type ImageArchived struct {
	Image ArchivedImage
}

func (c *ImageArchived) apply(tx *Tx) (any, error) {
	image := c.Image
	image.UnusedSince = time.Time{}
	image.Ports = image.Ports[:min(len(image.Ports), maxDeclared)]
	image.Volumes = image.Volumes[:min(len(image.Volumes), maxDeclared)]
	if err := tx.checkImageUpload(image.Project, image.Name, image.Blobs(), image.Pushed); err != nil {
		return nil, err
	}
	image.Name = fullImage(image.Name)
	sent := func(b oci.Blob) bool { return image.Pushed && b != image.Manifest }
	if err := tx.takeUploads(image.Project, image.Blobs(), sent); err != nil {
		return nil, err
	}
	if image.Pushed {
		if err := tx.tagImage(&image); err != nil {
			return nil, err
		}
	}
	old, existed, err := get[ArchivedImage](tx, bucketArchivedImages, key(image.Project, image.Manifest.Digest))
	if err != nil {
		return nil, err
	}
	aliases := slices.DeleteFunc(old.Aliases, func(a string) bool { return slices.Contains(image.Aliases, a) })
	aliases = append(aliases, image.Aliases...)
	aliases = slices.DeleteFunc(aliases, func(a string) bool { return !oci.Blob{Digest: a}.Valid() })
	if existed && old.Pushed && !image.Pushed {
		image = old
	}
	if image.Aliases, err = tx.trimAliases(image.Project, aliases); err != nil {
		return nil, err
	}
	return image, image.save(tx)
}

// trimAliases keeps the latest aliases, and those by which a published version finds the image.
func (tx *Tx) trimAliases(project string, aliases []string) ([]string, error) {
	excess := len(aliases) - maxImageAliases
	if excess <= 0 {
		return aliases, nil
	}
	versions, err := tx.VersionsIn(project)
	pinned := slices.DeleteFunc(slices.Clone(aliases[:excess]), func(a string) bool {
		return !slices.ContainsFunc(versions, func(v Container) bool {
			return a == v.Status.Pinned.ID || a == v.Status.Pinned.Digest
		})
	})
	return append(pinned, aliases[excess:]...), err
}

func (i *ArchivedImage) save(tx *Tx) error {
	return tx.put(bucketArchivedImages, key(i.Project, i.Manifest.Digest), i)
}

var errTooManyImages = fault.New(fault.Conflict,
	msg.New("This project has reached the limit of %d images. Remove an unused image first.", MaxProjectImages))

func (tx *Tx) tagImage(i *ArchivedImage) error {
	isFull := func(bucket []byte, name string) bool {
		return tx.raw(bucket, key(i.Project, name)) == nil &&
			tx.count(bucket, key(i.Project, ""), MaxProjectImages) >= MaxProjectImages
	}
	if isFull(bucketImageTags, i.Name) || isFull(bucketArchivedImages, i.Manifest.Digest) {
		return errTooManyImages
	}
	return tx.put(bucketImageTags, key(i.Project, i.Name), ImageTag{i.Name, i.Manifest.Digest, i.User, i.At})
}

// ImageRemoved removes a pushed image that no container uses: either a name with its unused versions, or one version
// with all its names.
type ImageRemoved struct {
	Project        string
	Name, Manifest string
	At             time.Time
}

func (c *ImageRemoved) apply(tx *Tx) (any, error) {
	images, err := tx.ArchivedImagesOf(c.Project)
	if err != nil {
		return nil, err
	}
	tags, err := tx.ImageTagsOf(c.Project)
	if err != nil {
		return nil, err
	}
	use, err := tx.ImageUseOf(c.Project)
	if err != nil {
		return nil, err
	}
	found, named, untagged := false, make(map[string]bool), make(map[string]bool)
	for _, tag := range tags {
		if tag.Name != c.Name && tag.Manifest != c.Manifest {
			named[tag.Manifest] = true
			continue
		}
		// Without the tag, the next update would pull whatever a registry has under this name.
		if title, used := use.Names[tag.Name]; used {
			return nil, errImageInUse(title)
		}
		found, untagged[tag.Manifest] = true, true
		if err := tx.delete(bucketImageTags, key(c.Project, tag.Name)); err != nil {
			return nil, err
		}
	}
	var removed []string
	for _, image := range images {
		digest := image.Manifest.Digest
		if !image.Pushed || named[digest] || digest != c.Manifest && image.Name != c.Name && !untagged[digest] {
			continue
		}
		if title, used := use.UserOf(&image); used && !found {
			return nil, errImageInUse(title)
		} else if !used {
			found, err = true, errors.Join(err, image.remove(tx, c.At))
			removed = append(removed, image.Config.Digest)
		}
	}
	if !found {
		return nil, fault.New(fault.NotFound, "There is no such image in this project.")
	}
	return nil, errors.Join(err, tx.rememberRemoved(c.Project, removed, use.containers))
}

func errImageInUse(container string) error {
	return fault.New(fault.Conflict,
		msg.New("The app %s uses this image. Delete the app or change its image first.", container))
}

func (i *ArchivedImage) remove(tx *Tx, at time.Time) error {
	return errors.Join(tx.releaseBlobs(i.Blobs(), at), tx.delete(bucketArchivedImages, key(i.Project, i.Manifest.Digest)))
}

// ArchivedImagesOf returns a project's images.
func (tx *Tx) ArchivedImagesOf(project string) (list []ArchivedImage, err error) {
	err = each(tx, bucketArchivedImages, key(project, ""), func(_ []byte, i ArchivedImage) bool {
		list = append(list, i)
		return true
	})
	return list, err
}

// EachArchivedImage calls f for the images of all projects until it returns false.
func (tx *Tx) EachArchivedImage(f func(ArchivedImage) bool) error {
	return each(tx, bucketArchivedImages, nil, func(_ []byte, i ArchivedImage) bool { return f(i) })
}

// ImageTagsOf returns the names of a project's pushed images, in order.
func (tx *Tx) ImageTagsOf(project string) (list []ImageTag, err error) {
	err = each(tx, bucketImageTags, key(project, ""), func(_ []byte, t ImageTag) bool {
		list = append(list, t)
		return true
	})
	return list, err
}

// PushedImage returns the image that a project has last pushed under a name.
func (tx *Tx) PushedImage(project, name string) (i ArchivedImage, ok bool, err error) {
	tag, ok, err := get[ImageTag](tx, bucketImageTags, key(project, fullImage(name)))
	if err != nil || !ok {
		return i, false, err
	}
	return get[ArchivedImage](tx, bucketArchivedImages, key(project, tag.Manifest))
}

// ArchivedImage returns a project's copy of an image that one of its containers has run.
func (tx *Tx) ArchivedImage(project string, u UsedImage) (i ArchivedImage, ok bool, err error) {
	all, err := tx.ArchivedImagesOf(project)
	// The ID comes first, because a registry digest can cover several platforms.
	for _, hash := range []string{u.ID, u.Digest} {
		if at := slices.IndexFunc(all, func(i ArchivedImage) bool { return i.Is(hash) }); at >= 0 {
			return all[at], true, err
		}
	}
	return i, false, err
}

// WithPushedImage returns an instance for its next start. If that needs a pushed image, the result is a copy that is
// pinned to it, so that neither a registry nor a Docker host's image of the same name can take its place.
func (tx *Tx) WithPushedImage(in *Instance) (*Instance, error) {
	image, ok, err := tx.PushedImage(in.Project, in.Spec.Image())
	if exact, isExact := in.ExactImage(); isExact && err == nil {
		image, ok, err = tx.ArchivedImage(in.Project, exact)
		ok = ok && image.Pushed && exact.ID == image.Config.Digest && exact.Digest == ""
	}
	if err != nil || !ok {
		return in, err
	}
	pinned := *in
	pinned.Status.Pinned = UsedImage{Name: in.Spec.Image(), ID: image.Config.Digest}
	return &pinned, nil
}
