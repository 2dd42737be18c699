package state

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
)

var bucketBundles = bucket("bundles") // project id, bundle id → Bundle

// Limits of bundles.
const (
	MaxProjectBundles = 5000
	MaxBundleParts    = 512
	// UnusedBundleLife is how long a bundle is kept after its upload, if nothing refers to it.
	UnusedBundleLife = 24 * time.Hour
)

// BundleKind says what a bundle holds.
type BundleKind string

// The kinds of bundles.
const (
	CodeBundle         BundleKind = "code"
	DependenciesBundle BundleKind = "dependencies"
	VolumeBundle       BundleKind = "volume" // of a published version
)

// Bundle is an immutable directory tree of a project in the content store. Projects share blobs, but never records.
type Bundle struct {
	Project string
	// ID has the form of a digest. For code, it is that of Index.
	ID   string
	Kind BundleKind
	// Index is the encoded bundle.Index. Only code has one.
	Index oci.Blob `cbor:",omitzero"`
	// Parts form one tar stream with relative paths, which may lack the end marker.
	Parts []oci.Blob
	// Files is the number of regular files, if it is known.
	Files int    `cbor:",omitempty"`
	User  string `cbor:",omitempty"`
	// At is when it was last stored.
	At time.Time
	// Environment describes dependencies. It needs Level7.
	Environment BundleEnvironment `cbor:",omitzero"`
}

// BundleEnvironment describes the content and the origin of dependencies. Each field is empty if it is unknown.
type BundleEnvironment struct {
	// Architecture is as in Node.
	Architecture string `cbor:",omitempty"`
	// Packages is the environment.Frozen list as JSON.
	Packages oci.Blob `cbor:",omitzero"`
	// Only an environment that this site has built has the following digests. Plan is that of the plan and the image's
	// name, and Declared the same without the packages that only the code names.
	Plan, Declared string `cbor:",omitempty"`
	// Lineage identifies the choice of versions: the plan, and the package list that it has followed. The builds for
	// different architectures share it.
	Lineage string `cbor:",omitempty"`
}

// Blobs returns each blob of the bundle once.
func (b *Bundle) Blobs() (list []oci.Blob) {
	seen := make(map[oci.Blob]bool, len(b.Parts))
	for _, blob := range slices.Concat([]oci.Blob{b.Index, b.Environment.Packages}, b.Parts) {
		if blob.Digest != "" && !seen[blob] {
			seen[blob], list = true, append(list, blob)
		}
	}
	return list
}

func (b *Bundle) needs() FeatureLevel {
	if b.Environment != (BundleEnvironment{}) {
		return Level7
	}
	return 0
}

// ContentID is how hosts identify dependencies. ID names the input, and a later installation can yield other files.
func (b *Bundle) ContentID() string { return oci.BlobOf(fmt.Append(nil, b.Parts)).Digest }

// Size is that of the tar stream.
func (b *Bundle) Size() (size int64) {
	for _, part := range b.Parts {
		size += part.Size
	}
	return size
}

// BundleStored records a bundle whose blobs were reserved with ImageUploadStarted and are in the store. It replaces
// one with the same ID. Applied, it returns the Bundle.
type BundleStored struct {
	Bundle Bundle
}

func (c *BundleStored) needs() FeatureLevel { return c.Bundle.needs() }

func (c *BundleStored) apply(tx *Tx) (any, error) {
	b := c.Bundle
	if !(oci.Blob{Digest: b.ID}).Valid() || len(b.Parts) > MaxBundleParts {
		return nil, fault.New(fault.Invalid, "The uploaded code has no valid ID, or too many parts.")
	}
	if err := tx.CheckBundleRoom(b.Project, b.ID, b.Blobs()); err != nil {
		return nil, err
	}
	if err := tx.takeUploads(b.Project, b.Blobs(), func(oci.Blob) bool { return false }); err != nil {
		return nil, err
	}
	old, existed, err := tx.Bundle(b.Project, b.ID)
	if err == nil && existed && (!slices.Equal(old.Parts, b.Parts) || old.Environment.Packages != b.Environment.Packages) {
		err = old.remove(tx, b.At)
	}
	return b, errors.Join(err, b.save(tx))
}

// CheckBundleRoom rejects a bundle that its project cannot add. Bundles count towards the image quota.
func (tx *Tx) CheckBundleRoom(project, id string, blobs []oci.Blob) error {
	if p, ok, err := tx.Project(project); err != nil || !ok || p.Type != TypeProject || p.Deleting {
		return orNotFound(err, "There is no such project.")
	}
	if tx.raw(bucketBundles, key(project, id)) == nil &&
		tx.count(bucketBundles, key(project, ""), MaxProjectBundles) >= MaxProjectBundles {
		return fault.New(fault.Conflict, msg.New("This project has reached the limit of %d code uploads. Unused "+
			"uploads expire after a day.", MaxProjectBundles))
	}
	return tx.checkImageQuota(project, blobs)
}

func (b *Bundle) save(tx *Tx) error { return tx.put(bucketBundles, key(b.Project, b.ID), b) }

func (b *Bundle) remove(tx *Tx, at time.Time) error {
	return errors.Join(tx.releaseBlobs(b.Blobs(), at), tx.delete(bucketBundles, key(b.Project, b.ID)))
}

// Bundle returns one of a project's bundles.
func (tx *Tx) Bundle(project, id string) (b Bundle, ok bool, err error) {
	return get[Bundle](tx, bucketBundles, key(project, id))
}

// EachBundle calls f for the bundles of a project, or of all if project is empty, until it returns false.
func (tx *Tx) EachBundle(project string, f func(Bundle) bool) error {
	var prefix []byte
	if project != "" {
		prefix = key(project, "")
	}
	return each(tx, bucketBundles, prefix, func(_ []byte, b Bundle) bool { return f(b) })
}

// checkBundle rejects settings that name code which the project has not uploaded.
func (tx *Tx) checkBundle(project string, s *spec.Spec) error {
	if s.Bundle == "" {
		return nil
	}
	b, ok, err := tx.Bundle(project, s.Bundle)
	if err == nil && (!ok || b.Kind != CodeBundle) {
		err = fault.Field("bundle", "This project has no such code, and cannot use the code of other projects. Omit "+
			"the field \"bundle\", and deploy the folder to this project.")
	}
	return err
}

// BundleMount is a bundle that is copied into each new Docker container of an instance, where the app can change it.
type BundleMount struct {
	Bundle Bundle
	Path   string
}

// BundleMountsOf returns the code of an instance and, for a published version, its volumes. Dependencies are not
// included, because they follow from the image that the start resolves.
func (tx *Tx) BundleMountsOf(in *Instance) (mounts []BundleMount, err error) {
	c, _, err := get[Container](tx, bucketContainers, []byte(in.Container))
	if err != nil {
		return nil, err
	}
	var wanted []FrozenVolume
	if in.Spec.Bundle != "" {
		wanted = append(wanted, FrozenVolume{Path: in.Spec.BundlePath, Bundle: in.Spec.Bundle})
	}
	if c.Version != nil {
		wanted = append(wanted, c.Version.Volumes...)
	}
	for _, w := range wanted {
		b, ok, err := tx.Bundle(in.Project, w.Bundle)
		if err != nil || !ok {
			return nil, orNotFound(err, "The app's files are no longer stored. Deploy the folder again.")
		}
		mounts = append(mounts, BundleMount{b, w.Path})
	}
	return mounts, nil
}

// bundlesOf adds the IDs of the bundles that a container, its revisions and its instances refer to.
func (tx *Tx) bundlesOf(container string, ids map[string]bool) error {
	c, _, err := get[Container](tx, bucketContainers, []byte(container))
	if c.Version != nil {
		for _, v := range c.Version.Volumes {
			ids[v.Bundle] = true
		}
	}
	instances, unreadable := tx.InstancesOf(container)
	for i := range instances {
		ids[instances[i].Dependencies.Bundle] = true
	}
	return errors.Join(err, unreadable, each(tx, bucketRevisions, key(container, ""),
		func(_ []byte, r struct{ Bundle, Dependencies string }) bool {
			ids[r.Bundle], ids[r.Dependencies] = true, true
			return true
		}))
}

// copyCode gives another project the code of all revisions of a container.
func (c *Container) copyCode(tx *Tx, to string) error {
	revisions, err := tx.RevisionsOf(c)
	for i := 0; i < len(revisions) && err == nil; i++ {
		var b Bundle
		var ok bool
		if b, ok, err = tx.Bundle(c.Project, revisions[i].Bundle); !ok || tx.raw(bucketBundles, key(to, b.ID)) != nil {
			continue
		}
		b.Project = to
		if err = tx.CheckBundleRoom(to, b.ID, b.Blobs()); err == nil {
			err = b.save(tx)
		}
	}
	return err
}

// copyEnvironment gives another project a built environment, and returns its ID there. That is empty for any other
// bundle. The ID changes, because the project may have other versions for the same plan.
func (tx *Tx) copyEnvironment(from, to, id string) (string, error) {
	b, _, err := tx.Bundle(from, id)
	if err != nil || b.Environment.Plan == "" {
		return "", err
	}
	b.Project, b.ID = to, oci.BlobOf([]byte(b.Environment.Plan+b.ContentID())).Digest
	if b.Environment.Lineage = b.ID; tx.raw(bucketBundles, key(to, b.ID)) != nil {
		return b.ID, nil
	}
	if err := tx.CheckBundleRoom(to, b.ID, b.Blobs()); err != nil {
		return "", err
	}
	return b.ID, b.save(tx)
}

// BundlesExpired removes a project's bundles that nothing refers to, and its expired drafts.
type BundlesExpired struct {
	Project string
	At      time.Time
}

func (c *BundlesExpired) apply(tx *Tx) (any, error) {
	expired, err := c.plan(tx)
	for _, b := range expired {
		err = errors.Join(err, b.remove(tx, c.At))
	}
	return nil, errors.Join(err, tx.pruneDrafts(c.Project, c.At, maxDrafts))
}

// Due reports whether the command would change anything.
func (c *BundlesExpired) Due(tx *Tx) (bool, error) {
	expired, err := c.plan(tx)
	drafts, unreadable := tx.surplusDrafts(c.Project, c.At, maxDrafts)
	return len(expired)+len(drafts) > 0, errors.Join(err, unreadable)
}

func (c *BundlesExpired) plan(tx *Tx) (expired []Bundle, err error) {
	used := make(map[string]bool)
	for _, id := range tx.all(bucketTitles, key(c.Project, "")) {
		if err := tx.bundlesOf(string(id), used); err != nil {
			return nil, err
		}
	}
	err = each(tx, bucketBundles, key(c.Project, ""), func(_ []byte, b Bundle) bool {
		if !used[b.ID] && c.At.Sub(b.At) > UnusedBundleLife {
			expired = append(expired, b)
		}
		return true
	})
	return expired, err
}
