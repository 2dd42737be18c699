package state

import (
	"bytes"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

var (
	bucketVersionNames = bucket("version_names") // app's container id, name in lower case → version's container id
	bucketTombstones   = bucket("tombstones")    // version's container id → Tombstone
)

// Limits of published versions.
const (
	MaxVersionName = 64
	// MaxVersions bounds the versions of an app, including withdrawn ones.
	MaxVersions = 500
	// MaxFrozenFiles bounds the small files of a version, because each request to it decodes their list.
	MaxFrozenFiles = 100
	// MaxWithdrawalReason is in characters.
	MaxWithdrawalReason = 1000
)

// Version makes a container a published version of another one. Its only revision is a copy that never changes, with
// a pinned image and without volumes.
type Version struct {
	// Of is the ID of the app's container. It is empty for an imported version without an app.
	Of string
	// Name is unique among the app's versions, including withdrawn ones.
	Name string
	// Title is that of the published revision. The container's title adds Name to it, and need not be unique.
	Title string
	// Revision is the number of the app's revision that was published, and 0 for an imported version.
	Revision uint64
	Volumes  []FrozenVolume `cbor:",omitempty"`
	Files    []FrozenFile   `cbor:",omitempty"`
	// PersonalVolumes and HostConstraints are settings of the app's revision that the version lacks.
	PersonalVolumes []spec.VolumeMount `cbor:",omitempty"`
	HostConstraints []string           `cbor:",omitempty"`
	// User is the name of the publisher.
	User string
	At   time.Time
	// Withdrawn means that the container only awaits its removal.
	Withdrawn bool `cbor:",omitempty"`
}

// FrozenVolume holds the files that a shared volume had when a version was published.
type FrozenVolume struct {
	Name, Path string
	// Bundle is the ID of a VolumeBundle.
	Bundle string
	// InUse means that an app could write to the volume while it was copied.
	InUse bool `cbor:",omitempty"`
}

// FrozenFile is a small file with the content that it had when a version was published.
type FrozenFile struct {
	ID, Name, ContentType string
	Size                  int64
	Hash                  []byte
}

// File returns a record for Store.FileContent.
func (f *FrozenFile) File(project string) File {
	return File{ID: f.ID, Project: project, Name: f.Name, ContentType: f.ContentType, Size: f.Size, Hash: f.Hash}
}

// Tombstone is what remains of a withdrawn version. It outlives the app and the project.
type Tombstone struct {
	ID, Project string
	// Of, Name, Title and Revision are those of the Version.
	Of, Name, Title string
	Revision        uint64
	PublishedAt     time.Time
	// User has withdrawn the version, for an optional Reason.
	User, Reason string
	At           time.Time
	// Public means that the version was public until then.
	Public bool `cbor:",omitempty"`
}

// ErrFrozen rejects any change to a published version.
var ErrFrozen = fault.New(fault.Conflict, "A published version cannot be changed, moved or deleted. Change the app "+
	"and publish a new version, or withdraw this one.")

// ErrWithdrawn rejects the use of a withdrawn version.
var ErrWithdrawn = fault.New(fault.Conflict, "This version has been withdrawn.")

var versionName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]*$`)

// CheckVersionName rejects a name that an app, which is optional, cannot give to a new version.
func (tx *Tx) CheckVersionName(app, name string) error {
	if len(name) > MaxVersionName || !versionName.MatchString(name) {
		return fault.Field("name", msg.New("Enter a version name of up to %d letters, digits, dots, dashes and "+
			"underscores, such as v1.", MaxVersionName))
	}
	switch id := tx.VersionID(app, name); {
	case id != "" && tx.raw(bucketTombstones, []byte(id)) != nil:
		return fault.Field("name", msg.New("The version %s was withdrawn, and its name cannot be used again. Choose "+
			"another name.", name))
	case id != "":
		return fault.Field("name", msg.New("The app already has a version %s. Choose another name.", name))
	case app != "" && tx.count(bucketVersionNames, key(app, ""), MaxVersions) >= MaxVersions:
		return fault.New(fault.Conflict, msg.New("This app has reached the limit of %d published versions. Publish "+
			"from a copy of the app.", MaxVersions))
	}
	return nil
}

func versionKey(app, name string) []byte { return key(app, strings.ToLower(name)) }

// VersionID returns the ID of an app's version, which may be withdrawn, or "". The case of the name does not matter.
func (tx *Tx) VersionID(app, name string) string {
	return string(tx.raw(bucketVersionNames, versionKey(app, name)))
}

// Version returns the container of a version that is not withdrawn.
func (tx *Tx) Version(id string) (c Container, ok bool, err error) {
	if c, ok, err = tx.Container(id); !ok || !c.Published() {
		return Container{}, false, err
	}
	return c, true, err
}

// Published reports whether the container is a version that is not withdrawn.
func (c *Container) Published() bool { return c.Version != nil && !c.Version.Withdrawn }

// Asleep reports whether the container is a version that neither runs nor has a problem.
func (c *Container) Asleep() bool {
	return c.Version != nil && !c.Status.Active() && !c.Status.Pending() && !c.Status.Differs()
}

// Tombstone returns what remains of a withdrawn version.
func (tx *Tx) Tombstone(id string) (t Tombstone, ok bool, err error) {
	return get[Tombstone](tx, bucketTombstones, []byte(id))
}

// VersionIDsOf returns the IDs of an app's versions, including withdrawn ones, ordered by name.
func (tx *Tx) VersionIDsOf(app string) (ids []string) {
	for _, id := range tx.all(bucketVersionNames, key(app, "")) {
		ids = append(ids, string(id))
	}
	return ids
}

// VersionsIn returns a project's versions that are not withdrawn, newest first.
func (tx *Tx) VersionsIn(project string) ([]Container, error) {
	list, err := tx.ContainersOf(project)
	return slices.DeleteFunc(list, func(c Container) bool { return !c.Published() }), err
}

// AppsOf is ContainersOf without published versions.
func (tx *Tx) AppsOf(project string) ([]Container, error) {
	list, err := tx.ContainersOf(project)
	return slices.DeleteFunc(list, func(c Container) bool { return c.Version != nil }), err
}

// FileFor returns a small file as a container gets it: frozen, or else its project's current one.
func (tx *Tx) FileFor(container, file string) (f File, ok bool, err error) {
	c, _, err := tx.Container(container)
	if err != nil {
		return f, false, err
	}
	if v := c.Version; v != nil {
		if at := slices.IndexFunc(v.Files, func(f FrozenFile) bool { return f.ID == file }); at >= 0 {
			return v.Files[at].File(c.Project), true, nil
		}
	}
	f, ok, err = tx.File(file)
	return f, ok && f.Project == c.Project, err
}

// VersionOf returns the Version of a container without decoding its settings, or nil for an app.
func (tx *Tx) VersionOf(container string) (*Version, error) {
	c, _, err := get[struct{ Version *Version }](tx, bucketContainers, []byte(container))
	return c.Version, err
}

// CheckRemovable rejects the deletion or the move of a version, and of an app with versions that are not withdrawn.
func (tx *Tx) CheckRemovable(c *Container) error {
	if c.Version != nil {
		return ErrFrozen
	}
	var names []string
	for _, id := range tx.VersionIDsOf(c.ID) {
		v, err := tx.VersionOf(id)
		if err != nil {
			return err
		}
		if v != nil && !v.Withdrawn {
			names = append(names, v.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return fault.New(fault.Conflict, msg.New("The app cannot be deleted or moved, because it has published versions: "+
		"%s. Withdraw them first, or only stop the app.", someOf(names)))
}

// CheckProjectRemovable rejects the deletion of a project with versions that are not withdrawn.
func (tx *Tx) CheckProjectRemovable(project string) error {
	versions, err := tx.VersionsIn(project)
	if err != nil || len(versions) == 0 {
		return err
	}
	var titles []string
	for _, c := range versions {
		titles = append(titles, c.Spec.Title)
	}
	return fault.New(fault.Conflict, msg.New("The project cannot be deleted, because it has published versions: %s. "+
		"Withdraw them first, or archive the project instead.", someOf(titles)))
}

func someOf(names []string) string {
	const shown = 5
	if len(names) > shown {
		names = append(names[:shown:shown], "…")
	}
	return strings.Join(names, ", ")
}

// checkVersions rejects an action that would change a version or delete an app that has one.
func (c *ActionRequested) checkVersions(tx *Tx, w *Workload) error {
	switch {
	case c.NewImage && w.Container.Version != nil:
		return ErrFrozen
	case c.Action == Delete && !w.InPool():
		return tx.CheckRemovable(&w.Container)
	case w.Container.Version != nil && w.Container.Version.Withdrawn && c.Action != Delete:
		return ErrWithdrawn // it would cancel the removal
	}
	return nil
}

// checkVersionStart rejects the start of a withdrawn version. It also explains a forbidden image, which nobody can
// replace in a version.
func (tx *Tx) checkVersionStart(container string, s *spec.Spec) error {
	v, err := tx.VersionOf(container)
	if err != nil || v == nil {
		return err
	}
	if v.Withdrawn {
		return ErrWithdrawn
	}
	if allowed, err := tx.ImageAllowed(s.Image()); err != nil || allowed {
		return err
	}
	return fault.New(fault.Conflict, msg.New("This published version cannot start, because its image %s is no longer "+
		"allowed on this site. Ask an administrator to allow it again.", fullImage(s.Image())))
}

// titleKey is the container's key in bucketTitles. That of a version includes its ID, so it never collides.
func (c *Container) titleKey() []byte {
	if c.Version != nil {
		return key(c.Project, "", c.ID)
	}
	return key(c.Project, c.Spec.Title)
}

// releaseVersions frees the small files of a version, or the version names of an app.
func (c *Container) releaseVersions(tx *Tx) (err error) {
	if c.Version == nil {
		return tx.clear(bucketVersionNames, key(c.ID, ""))
	}
	for _, f := range c.Version.Files {
		err = errors.Join(err, tx.leaveContent(f.Hash), tx.useFiles(c.Project, -f.Size, 0))
	}
	return err
}

// keepFile adds a reference to the content of a project's small file, if that is still the frozen one.
func (tx *Tx) keepFile(project string, frozen *FrozenFile) error {
	f, ok, err := tx.File(frozen.ID)
	if err != nil || !ok || f.Project != project || f.Size != frozen.Size || !bytes.Equal(f.Hash, frozen.Hash) {
		return orElse(err, fault.New(fault.Conflict, msg.New("The small file %s was replaced or deleted during "+
			"publishing. Publish again.", frozen.Name)))
	}
	content, _, err := get[storedContent](tx, bucketFileContents, f.Hash)
	content.Files++
	return errors.Join(err, tx.checkFileQuota(project, f.Size), tx.put(bucketFileContents, f.Hash, content))
}

// noteResponse marks the revision of an instance that serves it.
func (in *Instance) noteResponse(tx *Tx) error {
	if tx.FeatureLevel() < ReleaseA3110a68 || !in.Responds() {
		return nil
	}
	r, ok, err := tx.Revision(in.Container, in.Revision)
	if err != nil || !ok || r.Responded {
		return err
	}
	r.Responded = true
	return r.save(tx, in.Container)
}

// Responds reports whether the instance accepts requests with its revision, and not with a former one.
func (in *Instance) Responds() bool {
	return in.answers() && !in.Status.Pending() && !in.Status.RestartFailed()
}
