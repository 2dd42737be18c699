package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/store"
)

var (
	bucketBlobUploads   = bucket("blob_uploads")   // project id, digest → BlobUpload
	bucketReleasedBlobs = bucket("released_blobs") // digest → when an image with this blob was last removed
	metaCondemnedBlobs  = []byte("condemned_blobs")
)

const (
	// BlobUploadLife is how long an interrupted push can be resumed.
	BlobUploadLife = 24 * time.Hour
	// CondemnedLife is how long condemned blobs cannot be uploaded, if their collector dies.
	CondemnedLife  = 10 * time.Minute
	maxBlobUploads = 1024 // of a project
	// maxUnfinishedBytes limits the unfinished pushes of a project that has no image quota.
	maxUnfinishedBytes = 50 << 30
)

// BlobUpload reserves a blob of an image that is not recorded yet, so that garbage collection keeps it.
type BlobUpload struct {
	oci.Blob
	// Stored means that the project has the blob: it has sent the whole content, or one of its images contains it.
	Stored bool `cbor:",omitempty"`
	At     time.Time
}

// ErrCollecting rejects an upload of a blob that is being deleted. It passes within seconds.
var ErrCollecting = fault.New(fault.Unavailable, "The content store is being cleaned up. Try again in a minute.")

// ErrNoUpload rejects a blob that no upload has announced.
var ErrNoUpload = fault.New(fault.Conflict, "The upload has expired or was never started. Push the image again.")

// ImageUploadStarted reserves the blobs of an image. If other uploads of the project exhaust its quota, it drops the
// reservations of blobs that were not sent. The others take space in the store, so they count until they expire.
// Applied, it returns a BlobUpload for each blob, which reveals nothing about other projects. A damaged blob is not
// Stored in that result, so that the caller writes it again.
type ImageUploadStarted struct {
	Project, Name string
	Blobs         []oci.Blob
	Pushed        bool `cbor:",omitempty"`
	At            time.Time
}

func (c *ImageUploadStarted) apply(tx *Tx) (any, error) {
	if err := tx.checkImageUpload(c.Project, c.Name, c.Blobs, c.Pushed); err != nil {
		return nil, err
	}
	doomed, _, doomedErr := get[condemnedBlobs](tx, store.Meta, metaCondemnedBlobs)
	owned, ownedErr := tx.ownedBlobs(c.Project)
	uploads, uploadsErr := tx.reservations(c.Project)
	if err := errors.Join(doomedErr, ownedErr, uploadsErr); err != nil {
		return nil, err
	}
	if err := c.makeRoom(tx, uploads); err != nil {
		return nil, err
	}
	var list []BlobUpload
	for _, b := range c.Blobs {
		mark, damaged, err := get[DamagedBlob](tx, bucketDamagedBlobs, []byte(b.Digest))
		if err != nil {
			return nil, err
		}
		if c.At.Before(doomed.Until) && slices.Contains(doomed.Digests, b.Digest) ||
			damaged && c.At.Before(mark.CondemnedUntil) {
			return nil, ErrCollecting
		}
		sent := slices.ContainsFunc(uploads, func(u BlobUpload) bool { return u.Blob == b && u.Stored })
		list = append(list, BlobUpload{b, owned[b.Digest] == b || sent, c.At})
		if err := tx.put(bucketBlobUploads, key(c.Project, b.Digest), list[len(list)-1]); err != nil {
			return nil, err
		}
		if damaged {
			list[len(list)-1].Stored = false
		}
	}
	return list, nil
}

func (c *ImageUploadStarted) makeRoom(tx *Tx, uploads []BlobUpload) (err error) {
	all := slices.Clone(c.Blobs)
	var unsent []string
	for _, u := range uploads {
		switch at := slices.IndexFunc(c.Blobs, func(b oci.Blob) bool { return b.Digest == u.Digest }); {
		case at < 0:
			if all = append(all, u.Blob); !u.Stored {
				unsent = append(unsent, u.Digest)
			}
		case u.Stored && u.Blob != c.Blobs[at]:
			return fault.Field("blobs", "Each blob needs a SHA-256 digest and its uncompressed size.")
		}
	}
	if c.Pushed && len(all)-len(unsent) > maxBlobUploads {
		return fault.New(fault.Conflict, "This project has too many unfinished pushes. They expire within two days.")
	}
	if len(all) > maxBlobUploads || c.Pushed && tx.checkImageQuota(c.Project, all) != nil {
		for _, digest := range unsent {
			err = errors.Join(err, tx.delete(bucketBlobUploads, key(c.Project, digest)))
		}
	}
	return err
}

// ImageBlobStored records that a project has sent the content of a blob, even if another push has dropped its
// reservation meanwhile. The content has replaced any damaged object.
type ImageBlobStored struct {
	Project string
	Blob    oci.Blob
	At      time.Time
}

func (c *ImageBlobStored) apply(tx *Tx) (any, error) {
	if _, ok, err := tx.Project(c.Project); err != nil || !ok || !c.Blob.Valid() {
		return nil, cmp.Or[error](err, ErrNoUpload)
	}
	return nil, errors.Join(tx.clearDamage(c.Blob.Digest),
		tx.put(bucketBlobUploads, key(c.Project, c.Blob.Digest), BlobUpload{c.Blob, true, c.At}))
}

// BlobUploads returns a project's reservations of some blobs, or ErrNoUpload. The blobs of its images need none.
func (tx *Tx) BlobUploads(project string, digests []string) (list []BlobUpload, err error) {
	owned, err := tx.ownedBlobs(project)
	if err != nil {
		return nil, err
	}
	for _, digest := range digests {
		b, ok := owned[digest]
		u := BlobUpload{Blob: b, Stored: true}
		if !ok {
			if u, ok, err = get[BlobUpload](tx, bucketBlobUploads, key(project, digest)); err != nil || !ok {
				return nil, cmp.Or[error](err, ErrNoUpload)
			}
		}
		list = append(list, u)
	}
	return list, nil
}

func (tx *Tx) reservations(project string) (list []BlobUpload, err error) {
	err = each(tx, bucketBlobUploads, key(project, ""), func(_ []byte, u BlobUpload) bool {
		list = append(list, u)
		return true
	})
	return list, err
}

func (tx *Tx) ownedBlobs(project string) (map[string]oci.Blob, error) {
	owned := make(map[string]oci.Blob)
	images, err := tx.ArchivedImagesOf(project)
	for _, image := range images {
		for _, b := range image.Blobs() {
			owned[b.Digest] = b
		}
	}
	return owned, errors.Join(err, each(tx, bucketBundles, key(project, ""), func(_ []byte, bundle Bundle) bool {
		for _, b := range bundle.Blobs() {
			owned[b.Digest] = b
		}
		return true
	}))
}

// releaseBlobs keeps the blobs of a removed record for the backups that still have it.
func (tx *Tx) releaseBlobs(blobs []oci.Blob, at time.Time) (err error) {
	for _, b := range blobs {
		err = errors.Join(err, tx.put(bucketReleasedBlobs, []byte(b.Digest), at))
	}
	return err
}

// takeUploads ends the reservations of some blobs. The project must have sent those that sent selects.
func (tx *Tx) takeUploads(project string, blobs []oci.Blob, sent func(oci.Blob) bool) error {
	var digests []string
	for _, b := range blobs {
		digests = append(digests, b.Digest)
	}
	reserved, err := tx.BlobUploads(project, digests)
	for at, u := range reserved {
		if u.Blob != blobs[at] || !u.Stored && sent(u.Blob) {
			return ErrNoUpload
		}
		err = errors.Join(err, tx.delete(bucketBlobUploads, key(project, u.Digest)))
	}
	return err
}

func (tx *Tx) checkImageUpload(project, name string, blobs []oci.Blob, pushed bool) error {
	p, ok, err := tx.Project(project)
	if err != nil || !ok || p.Type != TypeProject || p.Deleting {
		return orNotFound(err, "There is no such project.")
	}
	sizes := make(map[string]int64)
	for _, b := range blobs {
		if size, twice := sizes[b.Digest]; !b.Valid() || twice && size != b.Size {
			return fault.Field("blobs", "Each blob needs a SHA-256 digest and its uncompressed size.")
		}
		sizes[b.Digest] = b.Size
	}
	if len(blobs) > oci.MaxLayers+2 {
		return fault.Field("blobs", msg.New("An image can have up to %d layers.", oci.MaxLayers))
	}
	if !pushed {
		return nil
	}
	if _, err := PushedName(name); err != nil {
		return err
	}
	if allowed, err := tx.ImageAllowed(name); err != nil {
		return err
	} else if !allowed {
		return fault.Field("name", notAllowed(name))
	}
	if tx.ForbidsPushedImages() {
		return tx.CheckPush()
	}
	return tx.checkImageQuota(project, blobs)
}

// PushedBytes returns the size of a project's pushed images, bundles and unfinished pushes, or of all if project is
// empty. Each blob counts once.
func (tx *Tx) PushedBytes(project string) (int64, error) {
	used, _, _, err := tx.pushedBytes(project, "", nil)
	return used, err
}

// pushedBytes also returns the share of unfinished pushes, and how much some blobs of a project would add. Between
// projects, a blob counts for each, so that the site's quota does not reveal what others have.
func (tx *Tx) pushedBytes(scope, project string, blobs []oci.Blob) (used, unfinished, more int64, err error) {
	type owned struct{ project, digest string }
	seen, archived := make(map[owned]bool), make(map[owned]bool)
	count := func(project string, blobs []oci.Blob) (size int64) {
		for _, b := range blobs {
			if !seen[owned{project, b.Digest}] {
				seen[owned{project, b.Digest}], size = true, size+b.Size
			}
		}
		return size
	}
	var prefix []byte
	if scope != "" {
		prefix = key(scope, "")
	}
	err = each(tx, bucketArchivedImages, prefix, func(_ []byte, i ArchivedImage) bool {
		if i.Pushed {
			used += count(i.Project, i.Blobs())
			return true
		}
		for _, b := range i.Blobs() {
			archived[owned{i.Project, b.Digest}] = true
		}
		return true
	})
	err = errors.Join(err, tx.EachBundle(scope, func(b Bundle) bool {
		used += count(b.Project, b.Blobs())
		return true
	}), each(tx, bucketBlobUploads, prefix, func(k []byte, u BlobUpload) bool {
		if of, _, _ := bytes.Cut(k, []byte{0}); u.Stored && !archived[owned{string(of), u.Digest}] {
			unfinished += count(string(of), []oci.Blob{u.Blob})
		}
		return true
	}))
	return used + unfinished, unfinished, count(project, blobs), err
}

func (tx *Tx) checkImageQuota(project string, blobs []oci.Blob) error {
	for _, of := range []struct {
		key, scope string
		whose      msg.Text
	}{{project, project, "this project"}, {quotaSite, "", "this site"}} {
		q, _, err := tx.QuotaOf(of.key)
		if err != nil {
			return err
		} else if q.ImageBytes == nil && of.scope == "" {
			continue
		}
		used, unfinished, more, err := tx.pushedBytes(of.scope, project, blobs)
		var why msg.Text
		switch {
		case err != nil:
			return err
		case more > 0 && q.ImageBytes == nil && unfinished+more > maxUnfinishedBytes:
			why = msg.New("A push can add up to %s, unless an administrator sets an image quota for the project.",
				msg.Bytes(int64(maxUnfinishedBytes)))
		case more > 0 && q.ImageBytes != nil && used+more > *q.ImageBytes:
			why = msg.New("The image quota of %s is exceeded: this adds %s, and images and code use %s of %s. Remove "+
				"an image or an app, or ask an administrator for more.", of.whose, msg.Bytes(more),
				msg.Bytes(used), msg.Bytes(*q.ImageBytes))
		default:
			continue
		}
		if unfinished > 0 {
			why = msg.Join(" ", why, msg.New("Unfinished pushes use %s of that, and expire within two days.",
				msg.Bytes(unfinished)))
		}
		return fault.New(fault.Conflict, why)
	}
	return nil
}

// removeImagesOf forgets the names and uploads of a deleted project. Its images then expire.
func (tx *Tx) removeImagesOf(project string) error {
	return errors.Join(tx.clear(bucketImageTags, key(project, "")), tx.clear(bucketBlobUploads, key(project, "")),
		tx.clear(bucketRemovedImages, key(project, "")))
}

// condemnedBlobs are being deleted from the store.
type condemnedBlobs struct {
	Digests []string
	Until   time.Time
}

// ImageBlobsCondemned lets garbage collection delete those of some blobs that nothing needs, and returns their digests.
// Until the next such command, they cannot be uploaded. It also drops expired reservations and releases.
type ImageBlobsCondemned struct {
	Digests []string
	// KeepSince is the time of the oldest backup whose images must remain.
	KeepSince time.Time
	At        time.Time
}

func (c *ImageBlobsCondemned) apply(tx *Tx) (any, error) {
	needed, err := c.NeededBlobs(tx)
	if err != nil {
		return nil, err
	}
	uploads, releases, err := c.expired(tx)
	for _, k := range uploads {
		err = errors.Join(err, tx.delete(bucketBlobUploads, k))
	}
	for _, k := range releases {
		err = errors.Join(err, tx.delete(bucketReleasedBlobs, k))
	}
	digests := slices.DeleteFunc(slices.Clone(c.Digests), func(d string) bool { return needed[d] })
	if len(digests) == 0 {
		return digests, errors.Join(err, tx.delete(store.Meta, metaCondemnedBlobs))
	}
	doomed := condemnedBlobs{digests, c.At.Add(CondemnedLife)}
	return digests, errors.Join(err, tx.put(store.Meta, metaCondemnedBlobs, doomed))
}

// Due reports whether any reservation or release has expired.
func (c *ImageBlobsCondemned) Due(tx *Tx) (bool, error) {
	uploads, releases, err := c.expired(tx)
	return len(uploads)+len(releases) > 0, err
}

func (c *ImageBlobsCondemned) expired(tx *Tx) (uploads, releases [][]byte, err error) {
	err = errors.Join(each(tx, bucketBlobUploads, nil, func(k []byte, u BlobUpload) bool {
		if c.At.Sub(u.At) > BlobUploadLife {
			uploads = append(uploads, bytes.Clone(k))
		}
		return true
	}), each(tx, bucketReleasedBlobs, nil, func(k []byte, at time.Time) bool {
		if at.Before(c.KeepSince) {
			releases = append(releases, bytes.Clone(k))
		}
		return true
	}))
	return uploads, releases, err
}

// NeededBlobs returns the digests that images, bundles, uploads and retained backups refer to.
func (c *ImageBlobsCondemned) NeededBlobs(tx *Tx) (map[string]bool, error) {
	needed := make(map[string]bool)
	return needed, errors.Join(tx.EachArchivedImage(func(i ArchivedImage) bool {
		for _, b := range i.Blobs() {
			needed[b.Digest] = true
		}
		return true
	}), tx.EachBundle("", func(bundle Bundle) bool {
		for _, b := range bundle.Blobs() {
			needed[b.Digest] = true
		}
		return true
	}), each(tx, bucketBlobUploads, nil, func(_ []byte, u BlobUpload) bool {
		needed[u.Digest] = needed[u.Digest] || c.At.Sub(u.At) <= BlobUploadLife
		return true
	}), each(tx, bucketReleasedBlobs, nil, func(k []byte, at time.Time) bool {
		needed[string(k)] = needed[string(k)] || !at.Before(c.KeepSince)
		return true
	}))
}
