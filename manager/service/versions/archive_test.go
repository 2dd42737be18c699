package versions_test

import (
	"bytes"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/pki"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/cluster/versionarchive"
	"kiosc/cluster/versionarchive/archivetest"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/files"
	"kiosc/manager/service/timeline"
	"kiosc/manager/service/versions"
)

type (
	change  = func(*versionarchive.Content, *spec.Spec)
	content = versionarchive.Content
)

type archiveSite struct{ *managertest.Site }

func newArchiveSite(t *testing.T, settings service.Settings) archiveSite {
	s := managertest.New(t, service.Config{Site: settings, Address: "https://kiosc.example.org"})
	s.Fill()
	return archiveSite{s}
}

func (s archiveSite) actor(name string) (a auth.Actor) {
	s.View(func(tx *state.Tx) (err error) {
		a.User, _, err = tx.User(s.Users[name])
		return err
	})
	return a
}

func (s archiveSite) load(archive []byte, in versions.ImportInput) (versions.Imported, error) {
	return s.Service.Versions.Import(s.T.Context(), s.actor("contributor"), s.Project, in, bytes.NewReader(archive))
}

func (s archiveSite) mustLoad(archive []byte, in versions.ImportInput) versions.Imported {
	s.T.Helper()
	v, err := s.load(archive, in)
	require.NoError(s.T, err)
	return v
}

func (s archiveSite) export(id string) ([]byte, error) {
	e, err := s.Service.Versions.Export(s.T.Context(), s.actor("contributor"), id)
	if err != nil {
		return nil, err
	}
	defer e.Close()
	return io.ReadAll(e)
}

// objects returns the paths of the blobs in the content store.
func (s archiveSite) objects() (paths []string) {
	require.NoError(s.T, filepath.WalkDir(s.Content.Root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// rejects requires that an import fails without any change.
func (s archiveSite) rejects(archive []byte, in versions.ImportInput, want string) *fault.Error {
	s.T.Helper()
	applied, objects := s.Applied(), s.objects()
	_, err := s.load(archive, in)
	var refused *fault.Error
	require.ErrorAs(s.T, err, &refused, want)
	require.Contains(s.T, refused.Sentence().String(), want)
	require.Equal(s.T, applied, s.Applied(), want)
	require.Equal(s.T, objects, s.objects(), want)
	return refused
}

func (s archiveSite) bundles() map[state.BundleKind]state.Bundle {
	byKind := make(map[state.BundleKind]state.Bundle)
	s.View(func(tx *state.Tx) error {
		return tx.EachBundle(s.Project, func(b state.Bundle) bool {
			byKind[b.Kind] = state.Bundle{ID: b.ID, Parts: b.Parts}
			return true
		})
	})
	return byKind
}

func withSecret(_ *content, s *spec.Spec) {
	s.Environment = bytes.Replace(s.Environment, []byte("{"),
		[]byte(`{"TOKEN":"<masked>","ORDER":{"b":1,"a":2},"ROOT":"/containers/proxy/`+archivetest.ID+`/",`), 1)
	s.SecretKeys = []string{"TOKEN"}
}

func TestImport_FormatOne(t *testing.T) {
	t.Parallel()
	golden, err := os.ReadFile("../../../cluster/versionarchive/testdata/format-1.tar.gz")
	require.NoError(t, err)
	s := newArchiveSite(t, service.Settings{})
	v := s.mustLoad(golden, versions.ImportInput{})
	require.Equal(t, []any{"Atlas", "v1", ""}, []any{v.Title, v.Name, v.App})
	require.Len(t, s.bundles(), 3)
	s.View(func(tx *state.Tx) error {
		f, ok, err := tx.FileFor(v.ID, archivetest.FileID)
		require.True(t, ok)
		require.Equal(t, []any{"genes.csv", "text/csv", int64(11)}, []any{f.Name, f.ContentType, f.Size})
		return err
	})
}

func TestExport_ImportsIdenticallyOnAnotherSite(t *testing.T) {
	t.Parallel()
	from := newArchiveSite(t, service.Settings{})
	to := newArchiveSite(t, service.Settings{Files: files.Settings{WebServer: "files"}})
	original := from.mustLoad(archivetest.Archive(t, withSecret), versions.ImportInput{Secrets: "TOKEN=first-value"})
	archive, err := from.export(original.ID)
	require.NoError(t, err)
	for _, private := range []string{"first-value", "contributor", from.Project, "Mice"} {
		require.NotContains(t, string(archive), private)
	}
	require.Contains(t, string(archive), "https://kiosc.example.org/v/"+original.ID+"/")
	for _, resolved := range []string{`"Cmd":["python","app.py"]`, `"ROOT=/"`, `"TITLE=Atlas"`, `{'b': 1, 'a': 2}`,
		`"WorkingDir":"/home/app/code"`} {
		require.Contains(t, string(archive), resolved)
	}
	require.NotContains(t, string(archive), `"TOKEN=`)

	app := to.Container("Existing")
	copied := to.mustLoad(archive, versions.ImportInput{App: app, Secrets: `{"TOKEN": "second-value"}`})
	require.Equal(t, []any{app, "v1", original.Container.Status.Pinned},
		[]any{copied.App, copied.Name, copied.Container.Status.Pinned})
	require.Equal(t, from.bundles(), to.bundles())
	require.Equal(t, original.Container.Version.Files, copied.Container.Version.Files)
	want := original.Container.Spec
	want.Environment = []byte(strings.NewReplacer(original.ID, copied.ID, "kiosc-web", "files").
		Replace(string(want.Environment)))
	require.Equal(t, want, copied.Container.Spec)
	secret, err := make(pki.Key, 32).Open(copied.Container.Secrets["TOKEN"], state.SecretContext(copied.ID, "TOKEN"))
	require.NoError(t, err)
	require.Equal(t, `"second-value"`, string(secret))
	for s, name := range map[archiveSite]string{from: "export_version", to: "import_version"} {
		events, err := s.Service.Timeline.List(s.actor("owner"), s.Project, timeline.Filter{Name: name})
		require.NoError(t, err)
		require.Len(t, events, 1, name)
	}
}

func TestImport_ListsTheEnvironment(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	const list = `{"language":"r","version":"4.4.1","architecture":"arm64",` +
		`"packages":[{"ecosystem":"conda","name":"r-base","version":"4.4.1","source":"conda-forge"}]}`
	v := s.mustLoad(archivetest.Archive(t, func(c *content, s *spec.Spec) {
		run := archivetest.File(environment.RunFile, "#!/bin/sh")
		run.Mode, s.InstallCommand, s.PackagesUpdated = 0o755, environment.Command+" r:shiny", "now"
		c.Dependencies = archivetest.Source(archivetest.Tar(t, archivetest.Dir("kiosc/", 0),
			archivetest.File(environment.FrozenFile, list), run))
	}), versions.ImportInput{})
	require.Empty(t, v.Container.Spec.PackagesUpdated, "earlier releases would reject the archive")
	s.View(func(tx *state.Tx) error {
		r, _, _ := tx.Revision(v.ID, v.Container.Revision)
		b, _, err := tx.Bundle(s.Project, r.Dependencies)
		require.Equal(t, state.BundleEnvironment{Architecture: "arm64", Packages: oci.BlobOf([]byte(list))}, b.Environment)
		return err
	})
}

func TestExport_OmitsAVariableThatHasSinceBecomeSecret(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	app := s.Container("Existing")
	v := s.mustLoad(archivetest.Archive(t, func(_ *content, s *spec.Spec) {
		s.Environment = []byte(`{"TOKEN":"hunter2","COLOR":"teal"}`)
	}), versions.ImportInput{App: app})
	s.Edit(app, func(def *spec.Spec) {
		def.Environment, def.SecretKeys = []byte(`{"TOKEN":"hunter2","LATER":"x"}`), []string{"LATER", "TOKEN"}
	})
	archive, err := s.export(v.ID)
	require.NoError(t, err)
	require.False(t, bytes.Contains(archive, []byte("hunter2")))
	require.True(t, bytes.Contains(archive, []byte("COLOR=teal")))
	copied := s.mustLoad(archive, versions.ImportInput{Name: "v2", Secrets: "TOKEN=other"})
	require.Equal(t, []string{"TOKEN"}, copied.Container.Spec.SecretKeys)
}

func TestExport_ResolvesParametersOfPerUserInstances(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	v := s.mustLoad(archivetest.Archive(t, func(_ *content, s *spec.Spec) {
		s.Instances, s.Parameters = spec.PerUser, map[string]string{"set": "choice mouse rat", "k": "number 2 9"}
		s.Entrypoint, s.Command = "serve", "{p.set} {p.k} {user} __KIOSC_BASE_URL__"
	}), versions.ImportInput{})
	require.Equal(t, spec.PerUser, v.Container.Spec.Instances)
	archive, err := s.export(v.ID)
	require.NoError(t, err)
	require.Contains(t, string(archive), `"Cmd":["mouse","2","user","/"],"Entrypoint":["serve"]`)
	require.Contains(t, string(archive), `"KIOSC_P_SET=mouse"`)
}

func TestExport_NeedsThePermissionAndALiveVersion(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	id := s.ImportVersion(s.Project, "", "v1")
	for user, want := range map[string]fault.Code{"guest": fault.Forbidden, "outsider": fault.NotFound} {
		_, err := s.Service.Versions.Export(t.Context(), s.actor(user), id)
		require.Equal(t, want, fault.CodeOf(err), user)
	}
	_, err := s.Service.Versions.Withdraw(t.Context(), s.actor("owner"), id, "")
	require.NoError(t, err)
	_, err = s.export(id)
	require.ErrorIs(t, err, state.ErrWithdrawn)
}

func TestExport_FailsIfABlobIsDamagedOrLost(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	id := s.ImportVersion(s.Project, "", "v1")
	blobs := archivetest.Content(t).Runtime.Layers
	for _, b := range s.bundles() {
		blobs = append(blobs, b.Parts...)
	}
	for _, b := range blobs { // more than the limit of concurrent exports
		path := filepath.Join(s.Content.Root, oci.Key(b.Digest))
		intact, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, os.Remove(path))
		_, err = s.export(id)
		require.ErrorContains(t, err, "has lost some of its files")
		require.NoError(t, os.WriteFile(path, append(bytes.Clone(intact[:len(intact)-1]), 1), 0o600))
		partial, err := s.export(id)
		require.ErrorContains(t, err, "damaged")
		require.NotContains(t, string(partial), "index.json")
		require.NoError(t, os.WriteFile(path, intact, 0o600))
	}
}

func TestExport_LimitsConcurrentDownloads(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	id := s.ImportVersion(s.Project, "", "v1")
	var open []io.Closer
	for range 3 {
		e, err := s.Service.Versions.Export(t.Context(), s.actor("contributor"), id)
		require.NoError(t, err)
		open = append(open, e)
		defer e.Close()
	}
	_, err := s.export(id)
	require.Equal(t, fault.TooMany, fault.CodeOf(err))
	require.NoError(t, open[0].Close())
	_, err = s.export(id)
	require.NoError(t, err)
}

func TestImport_StaticVersionUsesTheHostsOwnImage(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	v := s.mustLoad(archivetest.Archive(t, func(_ *content, s *spec.Spec) {
		s.Repository, s.Tag, s.Command = spec.StaticRepository, spec.OwnImageTag, ""
	}), versions.ImportInput{})
	s.View(func(tx *state.Tx) error {
		images, err := tx.ArchivedImagesOf(s.Project)
		require.Empty(t, images)
		return err
	})
	archive, err := s.export(v.ID)
	require.NoError(t, err)
	require.Contains(t, string(archive), `"Entrypoint":["/kiosc","static"]`)
}

func TestImport_LeavesTheProjectsImagesAlone(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	own := ocitest.Image{Name: "registry.example.org/python:3", Layers: []string{"own"}}
	s.PushImage(s.Project, own)
	claimed := oci.BlobOf([]byte("a registry's manifest")).Digest
	v := s.mustLoad(archivetest.Archive(t, func(c *content, _ *spec.Spec) {
		c.Metadata.Image.RegistryDigest = claimed
	}), versions.ImportInput{})
	byDigest := s.mustLoad(archivetest.Archive(t, func(_ *content, s *spec.Spec) { s.Tag = claimed }),
		versions.ImportInput{Name: "v2"})
	require.Equal(t, strings.Replace(claimed, ":", "-", 1), byDigest.Container.Spec.Tag)
	s.Do(&state.ImagesExpired{Project: s.Project, At: timeline.Now().Add(2 * state.UnusedImageLife)})
	s.Do(&state.BundlesExpired{Project: s.Project, At: timeline.Now().Add(2 * state.UnusedBundleLife)})
	require.Len(t, s.bundles(), 3)
	s.View(func(tx *state.Tx) error {
		tagged, _, _ := tx.PushedImage(s.Project, own.Name)
		require.Equal(t, own.ID(), tagged.Config.Digest)
		_, found, _ := tx.ArchivedImage(s.Project, state.UsedImage{Digest: claimed})
		require.False(t, found)
		start, err := tx.WithPushedImage(v.Container.Primary)
		require.Equal(t, oci.BlobOf(archivetest.Content(t).Runtime.Config).Digest, start.Status.Pinned.ID)
		_, found, _ = tx.ArchivedImage(s.Project, start.Status.Pinned)
		require.True(t, found)
		return err
	})
}

func TestImport_CannotNameBlobsOfTheStore(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	s.ImportVersion(s.Project, "", "v0")
	layer := strings.TrimPrefix(archivetest.Content(t).Runtime.Layers[0].Digest, "sha256:")
	s.rejects(archivetest.Forge(t, archivetest.Archive(t), func(e *archivetest.Entry) {
		e.Name = strings.Replace(e.Name, layer, "removed", 1)
	}), versions.ImportInput{}, "is missing")
}

func TestImport_TwiceIsAConflict(t *testing.T) {
	t.Parallel()
	s, archive := newArchiveSite(t, service.Settings{}), archivetest.Archive(t)
	for _, app := range []string{"", s.Container("Existing")} {
		s.mustLoad(archive, versions.ImportInput{App: app})
		refused := s.rejects(archive, versions.ImportInput{App: app}, "already has the version Atlas (v1)")
		require.Equal(t, fault.Conflict, refused.Code)
		require.Equal(t, "copy", s.mustLoad(archive, versions.ImportInput{App: app, Name: "copy"}).Name)
	}
}

func TestImport_AsksForSecretsAndReportsDataMounts(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{})
	s.Do(&state.DataMountSet{Mount: state.DataMount{Name: "genomes", Source: "/srv/genomes"}})
	s.Do(&state.DataMountGiven{Name: "genomes"})
	archive := archivetest.Archive(t, withSecret, func(_ *content, s *spec.Spec) {
		s.DataMounts = []spec.MountedData{{Mount: "genomes", Path: "/genomes"}, {Mount: "scans", Path: "/scans"}}
	})
	refused := s.rejects(archive, versions.ImportInput{}, "for: TOKEN")
	require.Contains(t, refused.Fields["skip_data_mounts"][0].String(), "does not have: scans:/scans.")
	s.rejects(archive, versions.ImportInput{Secrets: "TOKEN=a\nTOKN=b"}, `no secret variable "TOKN"`)
	s.rejects(archive, versions.ImportInput{Secrets: "only the value"}, "NAME=value")
	s.rejects(archive, versions.ImportInput{Secrets: `{"TOKEN": "a",}`}, "in line 1")
	v := s.mustLoad(archive, versions.ImportInput{Secrets: "TOKEN=", SkipDataMounts: true})
	require.Equal(t, []spec.MountedData{{Mount: "genomes", Path: "/genomes"}}, v.Container.Spec.DataMounts)
	require.Len(t, v.Warnings, 1)
}

func TestImport_RejectsWhatOtherRoutesWould(t *testing.T) {
	t.Parallel()
	s := newArchiveSite(t, service.Settings{Files: files.Settings{Limits: state.FileLimits{File: 20}}})
	archive := archivetest.Archive(t)
	for want, edit := range map[string]change{
		"setting container_port": func(_ *content, s *spec.Spec) { s.Port = 70000 },
		"setting bundle_path":    func(_ *content, s *spec.Spec) { s.BundlePath = "/proc" },
		"setting heartbeat_url":  func(_ *content, s *spec.Spec) { s.HeartbeatURL = "http://other.example.org/" },
		"setting volumes":        func(c *content, _ *spec.Spec) { c.Metadata.Volumes[0].Path = "/sys" },
		"Enter a version name":   func(c *content, _ *spec.Spec) { c.Metadata.Version = "../v1" },
		"invalid ID":             func(c *content, _ *spec.Spec) { c.Metadata.Files[0].ID = "x" },
		"is not allowed":         func(_ *content, s *spec.Spec) { s.Repository = "kiosc.invalid/copy" },
		"only Linux": func(c *content, _ *spec.Spec) {
			c.Runtime.Config = bytes.Replace(c.Runtime.Config, []byte("linux"), []byte("windows"), 1)
		},
		"exceeds this site's limit": func(c *content, _ *spec.Spec) {
			large := make([]byte, 21)
			c.Files[0], c.Metadata.Files[0].Size = archivetest.Source(large), 21
			c.Metadata.Files[0].Digest = oci.BlobOf(large).Digest
		},
	} {
		s.rejects(archivetest.Archive(t, edit), versions.ImportInput{}, want)
	}
	s.rejects(archive[:len(archive)/2], versions.ImportInput{}, "incomplete or damaged")
	s.rejects(archive, versions.ImportInput{App: archivetest.ID}, "no such app")
	_, err := s.Service.Versions.Import(t.Context(), s.actor("guest"), s.Project, versions.ImportInput{},
		iotest.ErrReader(io.ErrClosedPipe))
	require.Equal(t, fault.Forbidden, fault.CodeOf(err))
	s.Do(&state.QuotaSet{Project: s.Project, Quota: state.Quota{ImageBytes: new(int64(10_000))}})
	s.rejects(archive, versions.ImportInput{}, "image quota")
	s.Do(&state.ImageAllowListSet{Patterns: []string{"nginx"}})
	s.rejects(archive, versions.ImportInput{}, "is not allowed on this site")
	newArchiveSite(t, service.Settings{Files: files.Settings{Off: true}}).
		rejects(archive, versions.ImportInput{}, "disabled")
}
