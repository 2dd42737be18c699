package state

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
)

// VersionIdleMinutes is the idle timeout of a version whose app has none in minutes.
const VersionIdleMinutes = 60

// VersionPublished adds a version, which is not started. Applied, it returns the Container.
type VersionPublished struct {
	// ID is that of the new container.
	ID, Project string
	// Version.Files must be current files of the project, except those in Uploads.
	Version Version
	// Spec is that of the published revision. The version gets it as Container describes.
	Spec spec.Spec
	// Secrets are sealed for ID.
	Secrets map[string][]byte `cbor:",omitempty"`
	// Image must be in the project's image archive, unless each host builds it.
	Image UsedImage
	// Dependencies is as in Revision.
	Dependencies string `cbor:",omitempty"`
	// Bundles are recorded as by BundleStored, so that a rejected command leaves none behind.
	Bundles []Bundle `cbor:",omitempty"`
	// Uploads has the content of imported small files, by their IDs.
	Uploads map[string]UploadedContent `cbor:",omitempty"`
	Via     string
}

func (c *VersionPublished) needs() FeatureLevel {
	level := c.Spec.Level()
	for i := range c.Bundles {
		level = max(level, c.Bundles[i].needs())
	}
	return level
}

// Container returns the version that the command adds. It sleeps until it is opened, has no volumes, and is bound to
// no single host. Applying this to the settings of a version changes nothing.
func (c *VersionPublished) Container() Container {
	v, s := c.Version, c.Spec
	v.Title, v.Withdrawn = cmp.Or(v.Title, s.Title), false
	suffix := " (" + v.Name + ")"
	title := []rune(v.Title)
	s.Title = string(title[:min(len(title), max(0, spec.MaxTitle-len(suffix)))]) + suffix
	for _, mount := range s.Volumes {
		if mount.Personal() {
			v.PersonalVolumes = append(slices.Clip(v.PersonalVolumes), mount)
		}
	}
	s.Volumes, s.VolumeLimit, s.Constraints = nil, 0, nil
	s.AutoRestore, s.SnapshotPause, s.IgnoreSnapshotDefaults = false, false, false
	for _, text := range c.Spec.Constraints {
		if one, _ := spec.ParseConstraint(text); one.Equal && (one.Key == "id" || one.Key == "name") {
			v.HostConstraints = append(slices.Clip(v.HostConstraints), text)
		} else {
			s.Constraints = append(s.Constraints, text)
		}
	}
	s.Replicas, s.MinInstances, s.Detect = 0, 0, ""
	s.InactivityMinutes = cmp.Or(s.InactivityMinutes, VersionIdleMinutes)
	if s.PullPolicy == spec.PullAlways {
		s.PullPolicy = spec.PullMissing
	}
	if v.Of != "" {
		ReplaceURLPrefix(&s, v.Of, c.ID)
	}
	return Container{
		ID:         c.ID,
		Project:    c.Project,
		Spec:       s,
		Secrets:    c.Secrets,
		CreatedAt:  v.At,
		ModifiedAt: v.At,
		Status:     Status{Pinned: c.Image},
		Version:    &v,
	}
}

// ReplaceURLPrefix adapts settings that spell out one container's URL path to another container.
func ReplaceURLPrefix(s *spec.Spec, from, to string) {
	from, to = "/containers/proxy/"+from, "/containers/proxy/"+to
	for _, text := range []*string{&s.HeartbeatURL, &s.Command, &s.Entrypoint} {
		*text = strings.ReplaceAll(*text, from, to)
	}
	if s.Environment != nil {
		s.Environment = bytes.ReplaceAll(s.Environment, []byte(from), []byte(to))
	}
}

func (c *VersionPublished) apply(tx *Tx) (any, error) {
	cont := c.Container()
	if err := c.Check(tx); err != nil {
		return nil, err
	}
	if err := c.keepContent(tx); err != nil {
		return nil, err
	}
	v := cont.Version
	if v.Of != "" {
		if err := tx.putRaw(bucketVersionNames, versionKey(v.Of, v.Name), []byte(c.ID)); err != nil {
			return nil, err
		}
		tx.touch(TopicContainer(v.Of))
	}
	revision := Revision{Resolved: c.Image, Dependencies: c.Dependencies, User: v.User, Via: c.Via, Time: v.At}
	line := LogEntry{Time: v.At, Level: Info, User: v.User, Process: ProcessObject, Text: withVia("Published", c.Via)}
	err := errors.Join(cont.log(tx, line), cont.addRevision(tx, revision), cont.insert(tx),
		cont.watchByDefault(tx, v.User))
	return cont, err
}

// Check applies the rules that do not depend on stored content, so that a caller can fail before it copies any.
func (c *VersionPublished) Check(tx *Tx) error {
	project, ok, err := tx.Project(c.Project)
	if err != nil || !ok || project.Type != TypeProject || project.Deleting {
		return orNotFound(err, "There is no such project.")
	}
	if c.Version.Of != "" {
		app, ok, err := tx.Container(c.Version.Of)
		switch {
		case err != nil || !ok || app.Project != c.Project || app.Status.Action == Delete && app.Status.Generation > 0:
			return orNotFound(err, "There is no such app.")
		case app.Version != nil:
			return ErrFrozen
		}
	}
	if err := tx.CheckVersionName(c.Version.Of, c.Version.Name); err != nil {
		return err
	}
	_, taken, err := tx.Workload(c.ID)
	cont := c.Container()
	switch {
	case err != nil || c.ID == "" || taken || tx.raw(bucketTombstones, []byte(c.ID)) != nil:
		return orElse(err, fault.New(fault.Conflict, "A version with this ID already exists."))
	case len(c.Version.Files) > MaxFrozenFiles:
		return fault.New(fault.Conflict, msg.New("A version can have at most %d small files. Combine them in an "+
			"archive, or deploy them with the code.", MaxFrozenFiles))
	}
	mounted := cont.Spec // frozen volumes follow the rules of the volumes that they replace
	for _, v := range c.Version.Volumes {
		mounted.Volumes = append(mounted.Volumes, spec.VolumeMount{Name: v.Name, Path: v.Path})
	}
	return cmp.Or(mounted.Validate(tx.FeatureLevel()), tx.checkSecrets(c.Secrets), tx.CheckImage(&cont.Spec),
		tx.CheckPushedImage(c.Project, &cont.Spec, &cont.Status), tx.CheckData(c.Project, &cont.Spec))
}

// keepContent records or finds everything that the version refers to.
func (c *VersionPublished) keepContent(tx *Tx) error {
	_, archived, err := tx.ArchivedImage(c.Project, c.Image)
	if own := spec.BuiltOnEachHost(c.Spec.Image()); err != nil || !own && !archived ||
		!c.Image.resolves(&c.Spec) && (!own || c.Image != UsedImage{}) {
		return orElse(err, fault.New(fault.Conflict, "The version's image is not in the image archive. Try again."))
	}
	for _, b := range c.Bundles {
		b.Project = c.Project
		if _, err := (&BundleStored{b}).apply(tx); err != nil {
			return err
		}
	}
	need := func(id string, kind BundleKind) error {
		if b, ok, err := tx.Bundle(c.Project, id); err != nil || !ok || b.Kind != kind {
			return orElse(err, fault.New(fault.Conflict, "The version's files are no longer stored. Try again."))
		}
		return nil
	}
	err = tx.checkBundle(c.Project, &c.Spec)
	if c.Dependencies != "" {
		err = cmp.Or(err, need(c.Dependencies, DependenciesBundle))
	}
	for _, v := range c.Version.Volumes {
		err = cmp.Or(err, need(v.Bundle, VolumeBundle))
	}
	for i := 0; i < len(c.Version.Files) && err == nil; i++ {
		err = c.keepFile(tx, &c.Version.Files[i])
	}
	return err
}

func (c *VersionPublished) keepFile(tx *Tx, f *FrozenFile) (err error) {
	switch upload, imported := c.Uploads[f.ID]; {
	case !imported:
		err = tx.keepFile(c.Project, f)
	case upload.Size != f.Size || !bytes.Equal(upload.Hash, f.Hash):
		err = errUploadGone
	default:
		if err = new(f.File(c.Project)).Validate(tx.FeatureLevel()); err == nil {
			err = tx.takeUpload(c.Project, &upload)
		}
	}
	if err != nil {
		return err
	}
	return tx.useFiles(c.Project, f.Size, 0)
}

// VersionWithdrawn replaces a version with a Tombstone, ends its links and removes its container. Repeating it retries
// a removal that has failed. Applied, it returns the Tombstone.
type VersionWithdrawn struct {
	ID     string
	Reason string `cbor:",omitempty"`
	User   string // user name
	At     time.Time
}

func (c *VersionWithdrawn) apply(tx *Tx) (any, error) {
	t, withdrawn, err := tx.Tombstone(c.ID)
	cont, ok, contErr := tx.Container(c.ID)
	switch err = errors.Join(err, contErr); {
	case err != nil:
		return nil, err
	case withdrawn && !ok:
		return nil, ErrWithdrawn
	case !ok || cont.Version == nil:
		return nil, fault.New(fault.NotFound, "There is no such published version.")
	case utf8.RuneCountInString(c.Reason) > MaxWithdrawalReason:
		return nil, fault.Field("reason", msg.New("Enter at most %d characters.", MaxWithdrawalReason))
	}
	if v := cont.Version; !withdrawn {
		t = Tombstone{c.ID, cont.Project, v.Of, v.Name, v.Title, v.Revision, v.At, c.User, c.Reason, c.At, false}
		if err := t.keepLinks(tx); err != nil {
			return nil, err
		}
		v.Withdrawn = true
		tx.touch(TopicContainer(v.Of))
		err := errors.Join(tx.put(bucketTombstones, []byte(c.ID), t), cont.save(tx), tx.removeLinks(c.ID))
		if err != nil {
			return nil, err
		}
		if cont, _, err = tx.Container(c.ID); err != nil { // ending the links may have changed it
			return nil, err
		}
	}
	w := cont.Workload()
	return t, w.target().discard(tx, c.User, c.At)
}
