package versions

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/files"
	"kiosc/manager/service/timeline"
)

var errLost = fault.New(fault.Conflict, "The version cannot be exported, because the content store has lost some of "+
	"its files. Ask an administrator to restore them from a backup.")

// Export is a version archive that is being written. Reading ends with io.EOF only if it is complete.
type Export struct {
	// Name is a file name for it.
	Name string
	io.ReadCloser
}

// Export streams a version until ctx ends. The caller must close the result.
func (s *Service) Export(ctx context.Context, a auth.Actor, id string) (*Export, error) {
	v, err := s.Get(a, id)
	if err == nil {
		err = a.CheckIn(s.store, v.Project, auth.ExportVersion)
	}
	if err != nil {
		s.cfg.Apps.NoteDenial(a, id, apps.VersionExport, err)
		return nil, err
	} else if v.Tombstone != nil {
		return nil, state.ErrWithdrawn
	}
	release, err := s.admitArchive(a)
	if err != nil {
		return nil, err
	}
	content, err := s.archiveContent(ctx, &v)
	if err == nil {
		e := event(a, &v, "export_version", msg.New("export version %s of app {container}", v.Name))
		err = s.cfg.Timeline.RecordReading(ctx, timeline.WithAddress(e, a))
	}
	if err != nil {
		release()
		return nil, err
	}
	return &Export{content.Metadata.FileName(), oci.Pipe(func(w io.Writer) error {
		defer release()
		err := versionarchive.Write(w, content)
		if err != nil && ctx.Err() == nil && !errors.Is(err, io.ErrClosedPipe) {
			s.cfg.Logger.Error("exporting a version failed", "version", id, "error", err)
		}
		return err
	})}, nil
}

// archiveContent fails if the content store lacks a blob. Damage within one shows only when it is read.
func (s *Service) archiveContent(ctx context.Context, v *View) (c versionarchive.Content, err error) {
	settings, frozen := v.Container.Spec, v.Container.Version
	settings.Title = v.Title
	if err := s.adoptSecretKeys(&settings, v.App); err != nil {
		return c, err
	}
	if c, err = s.describe(v, settings); err != nil {
		return c, err
	}
	var image state.ArchivedImage
	var blobs []oci.Blob
	var dependencies state.Bundle
	err = s.store.View(func(tx *state.Tx) error {
		r, _, err := tx.Revision(v.ID, v.Container.Revision)
		source := func(id string) versionarchive.Source {
			if id == "" || err != nil {
				return nil
			}
			var b state.Bundle
			var ok bool
			if b, ok, err = tx.Bundle(v.Project, id); err == nil && !ok {
				err = errLost
			}
			blobs = append(blobs, b.Parts...)
			return func() io.ReadCloser { return s.cfg.Bundles.Open(ctx, b.Parts...) }
		}
		c.Code, c.Dependencies = source(settings.Bundle), source(r.Dependencies)
		if err == nil {
			dependencies, _, err = tx.Bundle(v.Project, r.Dependencies)
		}
		for _, volume := range frozen.Volumes {
			c.Volumes = append(c.Volumes, source(volume.Bundle))
		}
		if err != nil || spec.BuiltOnEachHost(settings.Image()) {
			return err
		}
		var ok bool
		if image, ok, err = tx.ArchivedImage(v.Project, v.Container.Status.Pinned); err == nil && !ok {
			err = errLost
		}
		blobs = append(append(blobs, image.Config), image.Layers...)
		return err
	})
	if err != nil {
		return c, err
	}
	if complete, err := s.cfg.Bundles.Complete(ctx, &state.Bundle{Parts: blobs}); err != nil || !complete {
		return c, cmp.Or[error](err, errLost)
	}
	if list, ok, err := s.cfg.Bundles.Frozen(ctx, &dependencies); err != nil {
		return c, err
	} else if ok {
		c.Packages = &list
	}
	if c.Runtime, err = s.runtime(ctx, settings.Image(), &image); err != nil || len(frozen.Files) == 0 {
		return c, err
	}
	for _, f := range frozen.Files {
		file := f.File(v.Project)
		c.Files = append(c.Files, func() io.ReadCloser { return io.NopCloser(s.store.FileContent(&file)) })
	}
	c.FileProcess = versionarchive.Process{WorkingDir: versionarchive.FileRoot, Port: filePort}
	c.FileServer, err = s.runtime(ctx, spec.StaticImage, nil)
	return c, err
}

// adoptSecretKeys marks the variables that have become secret in the app, which is optional, since it was published.
func (s *Service) adoptSecretKeys(settings *spec.Spec, app string) error {
	env, _ := spec.ParseEnvironment(settings.Environment) // a stored environment is valid or absent
	return s.store.View(func(tx *state.Tx) error {
		c, _, err := tx.Container(app)
		for _, name := range c.Spec.SecretKeys {
			if env[name] != nil && !slices.Contains(settings.SecretKeys, name) {
				settings.SecretKeys = append(slices.Clip(settings.SecretKeys), name)
			}
		}
		return err
	})
}

// filePort is the port in the URLs of small files, and the default of the static server.
const filePort = 8080

// describe returns the metadata and the process.
func (s *Service) describe(v *View, settings spec.Spec) (c versionarchive.Content, err error) {
	m := versionarchive.Metadata{
		ID:        v.ID,
		Version:   v.Name,
		Published: v.PublishedAt.UTC().Truncate(time.Second),
		Image:     versionarchive.Image{RegistryDigest: v.Container.Status.Pinned.Digest},
	}
	if s.cfg.Address != "" {
		m.URL = s.cfg.Address + v.Path()
	}
	for _, volume := range v.Container.Version.Volumes {
		m.Volumes = append(m.Volumes, versionarchive.Volume{Name: volume.Name, Path: volume.Path})
	}
	for _, f := range v.Container.Version.Files {
		m.FileHost = cmp.Or(s.cfg.FileHost, files.Settings{}.Host())
		m.Files = append(m.Files, versionarchive.File{ID: f.ID, Name: f.Name, ContentType: f.ContentType, Size: f.Size,
			Digest: "sha256:" + hex.EncodeToString(f.Hash)})
	}
	if err := m.SetSpec(settings); err != nil {
		return c, err
	}
	replaceInSettings(&settings, "/containers/proxy/"+v.ID, "")
	resolved, err := s.cfg.Resolve(settings)
	return versionarchive.Content{Metadata: m, Process: versionarchive.Process{
		Entrypoint: resolved.Entrypoint,
		Command:    resolved.Command,
		Env:        resolved.Env,
		WorkingDir: settings.BundlePath,
		Port:       settings.Port,
	}}, err
}

func replaceInSettings(s *spec.Spec, old, replacement string) {
	s.Command = strings.ReplaceAll(s.Command, old, replacement)
	s.Entrypoint = strings.ReplaceAll(s.Entrypoint, old, replacement)
	if s.Environment != nil {
		s.Environment = []byte(strings.ReplaceAll(string(s.Environment), old, replacement))
	}
}

// runtime returns an archived image, or builds one from the manager's binary as a Docker host would.
func (s *Service) runtime(ctx context.Context, name string, image *state.ArchivedImage) (versionarchive.Base, error) {
	if spec.BuiltOnEachHost(name) {
		repository, _, _ := strings.Cut(name, ":")
		base, err := versionarchive.BinaryImage(s.cfg.Binary, path.Base(repository))
		if err != nil {
			return base, fmt.Errorf("building the image %s for an export: %w", name, err)
		}
		return base, nil
	}
	open := func(b oci.Blob) io.ReadCloser { return s.cfg.Bundles.Open(ctx, b) }
	r := open(image.Config)
	defer r.Close()
	config, err := io.ReadAll(r)
	return versionarchive.Base{Config: config, Layers: image.Layers, Open: open}, err
}
