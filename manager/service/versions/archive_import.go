package versions

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/consensus"
	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive"
	"kiosc/manager/auth"
	"kiosc/manager/control/bundlestore"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/timeline"
)

const (
	// overhead allows for the parts of an archive that do not count towards the image quota: Kiosc's binary and the
	// small files.
	overhead    = 1 << 30
	dropTimeout = 5 * time.Second
)

// ImportInput holds the choices of an import. All are optional.
type ImportInput struct {
	// App is the ID of the container that gets the version.
	App string
	// Name replaces the name in the archive.
	Name string
	// Secrets has a value for each secret variable, as a JSON object or as NAME=value lines.
	Secrets string
	// SkipDataMounts drops the data mounts that the project does not have, instead of failing.
	SkipDataMounts bool
}

// Imported is the result of an import.
type Imported struct {
	View
	// Warnings say how the version differs from the exported one.
	Warnings []msg.Text
}

// MayImport returns why the actor cannot import versions into a project, or nil.
func (s *Service) MayImport(a auth.Actor, project string) error {
	return s.store.View(func(tx *state.Tx) error {
		for _, right := range []auth.Right{auth.PublishVersion, auth.CreateContainer, auth.ManageImages} {
			if err := a.Check(tx, project, right); err != nil {
				return err
			}
		}
		if tx.FeatureLevel() < state.ReleaseA3110a68 {
			return consensus.ErrTooEarly
		}
		return nil
	})
}

// Import adds the version in an archive to a project. It can fail before it has read all of the archive.
func (s *Service) Import(ctx context.Context, a auth.Actor, project string, in ImportInput,
	r io.Reader) (Imported, error) {
	if err := s.MayImport(a, project); err != nil {
		return Imported{}, err
	}
	release, err := s.admitArchive(a)
	if err != nil {
		return Imported{}, err
	}
	defer release()
	spool, err := s.cfg.Bundles.NewSpool()
	if err != nil {
		return Imported{}, err
	}
	defer spool.Close()
	im := &importer{Service: s, actor: a, in: in, spool: spool}
	im.command.Version = state.VersionPublished{ID: uuid.NewString(), Project: project, Via: a.Via()}
	defer im.dropUploads()
	if err := im.read(r); err != nil {
		return Imported{}, err
	}
	if err := im.storeContent(ctx); err != nil {
		return Imported{}, err
	}
	if err := im.commit(ctx); err != nil {
		return Imported{}, err
	}
	v, err := s.Get(a, im.command.Version.ID)
	return Imported{v, im.warnings}, err
}

// importer completes the command of one import step by step.
type importer struct {
	*Service
	actor auth.Actor
	in    ImportInput
	spool *bundlestore.Spool

	archive  *versionarchive.Archive
	command  state.VersionImported
	warnings []msg.Text
	// subject is the title of the app, or else of the version.
	subject string
	// uploads are those of small files that no committed version has taken.
	uploads []string
}

// read buffers the archive, and applies every rule that does not need it in the store.
func (im *importer) read(r io.Reader) (err error) {
	c := &im.command
	var limit int64
	err = im.store.View(func(tx *state.Tx) (err error) {
		limit, err = tx.MaxImport(c.Version.Project)
		return err
	})
	if err != nil {
		return err
	}
	if im.archive, err = versionarchive.Read(r, im.spool, limit+overhead, im.define); err != nil {
		return err
	}
	a := im.archive
	var blobs []oci.Blob
	if !spec.BuiltOnEachHost(c.Version.Spec.Image()) {
		if a.Config.OS != "linux" {
			return fault.New(fault.Invalid,
				msg.New("This image is for %s. Kiosc runs only Linux images.", a.Config.Platform()))
		}
		c.Version.Image = state.UsedImage{Name: c.Version.Spec.Image(), ID: a.Image.Config.Digest}
		c.Image, c.Platform, blobs = a.Image, a.Config.Platform(), a.Image.Blobs()
	}
	// The digests of the bundles' parts are not known yet, so stand-ins with their sizes count.
	if a.Code != nil {
		_, size := a.Code.Count()
		blobs = append(blobs, oci.Blob{Digest: c.Version.Spec.Bundle, Size: size})
	}
	for i, tree := range append([]*versionarchive.Tree{a.Dependencies}, a.Volumes...) {
		if tree != nil {
			blobs = append(blobs, oci.Blob{Digest: strconv.Itoa(i), Size: tree.Size()})
		}
	}
	return im.store.View(func(tx *state.Tx) error {
		return cmp.Or(c.Check(tx), tx.CheckBundleRoom(c.Version.Project, "", blobs))
	})
}

func (im *importer) storeContent(ctx context.Context) (err error) {
	c, a := &im.command.Version, im.archive
	if im.command.Image.Config.Digest != "" {
		for _, b := range a.Image.Blobs() {
			if err := im.cfg.Bundles.PutBlob(ctx, c.Project, im.spool, b); err != nil {
				return err
			}
		}
	}
	if a.Code != nil {
		b, err := im.cfg.Bundles.PutCode(ctx, c.Project, a.Code, im.spool, nil)
		if err != nil {
			return err
		}
		b.User = im.actor.User.Name
		c.Bundles = append(c.Bundles, b)
	}
	if a.Dependencies != nil {
		c.Dependencies, err = im.storeTree(ctx, state.DependenciesBundle, a.Dependencies)
		if err == nil {
			err = im.describeDependencies(ctx, &c.Bundles[len(c.Bundles)-1])
		}
	}
	for i := 0; i < len(a.Volumes) && err == nil; i++ {
		c.Version.Volumes[i].Bundle, err = im.storeTree(ctx, state.VolumeBundle, a.Volumes[i])
	}
	c.Uploads = make(map[string]state.UploadedContent)
	for i := 0; i < len(a.Files) && err == nil; i++ { // last, because their uploads expire soon
		var upload state.UploadedContent
		upload, err = im.cfg.Files.Stage(ctx, im.actor, c.Project, a.Files[i])
		f := &c.Version.Files[i]
		f.Hash, c.Uploads[f.ID], im.uploads = upload.Hash, upload, append(im.uploads, upload.Upload)
	}
	return err
}

// storeTree returns an ID that derives from the content, unlike that of installed dependencies.
func (im *importer) storeTree(ctx context.Context, kind state.BundleKind, tree *versionarchive.Tree) (string, error) {
	c := &im.command.Version
	stream := oci.Pipe(tree.WriteTar)
	defer stream.Close()
	b, err := im.cfg.Bundles.PutStream(ctx, state.Bundle{Project: c.Project, Kind: kind, User: im.actor.User.Name},
		stream, bundlestore.MaxStream)
	c.Bundles = append(c.Bundles, b)
	return b.ID, err
}

// describeDependencies records the architecture, and the package list that the files themselves contain.
func (im *importer) describeDependencies(ctx context.Context, b *state.Bundle) error {
	if level, err := im.store.FeatureLevel(); err != nil || level < state.Level7 {
		return err
	}
	stream := oci.Pipe(im.archive.Dependencies.WriteTar)
	defer stream.Close()
	list, ok, err := environment.ListArchive(stream)
	if err != nil {
		return fmt.Errorf("listing the imported packages: %w", err)
	}
	b.Environment.Architecture = human.Truncate(cmp.Or(list.Architecture, im.archive.Config.Architecture), 20)
	if list.Architecture = b.Environment.Architecture; !ok {
		return nil
	}
	return im.cfg.Bundles.PutPackages(ctx, b, &list)
}

func (im *importer) commit(ctx context.Context) error {
	c := &im.command.Version
	if err := im.MayImport(im.actor, c.Project); err != nil { // the upload may have taken hours
		return err
	}
	subject := state.Container{ID: cmp.Or(c.Version.Of, c.ID), Project: c.Project, Spec: spec.Spec{Title: im.subject}}
	e := apps.ContainerEvent(im.actor, &subject, "import_version",
		msg.New("import version %s of app {container}", c.Version.Name))
	e.Extra, c.Version.At = map[string]string{"version": c.ID, "image_id": c.Image.ID}, e.Time
	_, err := timeline.Act[state.Container](ctx, im.cfg.Timeline, &im.command, e)
	if err == nil {
		im.uploads = nil
	}
	return err
}

// dropUploads frees the quota of a failed import. If that fails too, the uploads expire.
func (im *importer) dropUploads() {
	if len(im.uploads) > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), dropTimeout)
		defer cancel()
		_, _ = im.cfg.Node.Propose(ctx, &state.UploadsDropped{IDs: im.uploads})
	}
}
