package imagearchive_test

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/apps"
)

func keyOf(content string) string { return oci.Key(oci.BlobOf([]byte(content)).Digest) }

// corrupt changes an object but not its size, and returns the former content.
func (s *site) corrupt(key string) []byte {
	file := filepath.Join(s.Content.Root, key)
	content, err := os.ReadFile(file)
	require.NoError(s.T, err)
	require.NoError(s.T, os.WriteFile(file, bytes.Repeat([]byte("?"), len(content)), 0o600))
	return content
}

func (s *site) marks() (n int) {
	s.View(func(tx *state.Tx) error {
		marks, err := tx.DamagedBlobs()
		n = len(marks)
		return err
	})
	return n
}

// problems returns those of AppRecoveries by container.
func (s *site) problems() map[string]string {
	problems := make(map[string]string)
	s.View(func(tx *state.Tx) error {
		all, err := tx.AppRecoveries()
		for _, r := range all {
			require.Equal(s.T, r.Problem == "", r.Remedy == "")
			require.Equal(s.T, "Mice", r.ProjectTitle)
			problems[r.Container] = r.Problem.String()
		}
		return err
	})
	return problems
}

func (s *site) notified() (n int) {
	s.View(func(tx *state.Tx) error {
		all, err := tx.NoticesOf(s.Users["owner"])
		for _, one := range all {
			if one.Kind == state.NoticeImagesDamaged {
				n++
			}
		}
		return err
	})
	return n
}

func (s *site) concerns() int {
	list, err := s.Service.Images.DamageConcerns(auth.Operator())
	require.NoError(s.T, err)
	return len(list)
}

func TestDamage_PushRepairs(t *testing.T) {
	s := newSite(t)
	s.PushImage(s.Project, first)
	app := s.Container("App")
	s.corrupt(keyOf("base"))
	s.corrupt(keyOf("first"))
	for _, layer := range first.Layers {
		require.NoError(t, s.archive.Corrupt(t.Context(), s.Content, keyOf(layer)))
		require.NoFileExists(t, s.path(layer))
	}
	require.Len(t, s.verify(false), 2)
	require.Equal(t, map[string]string{app: "The stored copy of the image nginx:latest is damaged."}, s.problems())
	require.Equal(t, 1, s.notified())
	require.Equal(t, 1, s.concerns())
	require.Contains(t, s.run(), "could not be stored again: 1.")

	s.PushImage(s.Project, first)
	require.Zero(t, s.marks())
	require.Zero(t, s.concerns())
	require.Empty(t, s.problems())
	require.Empty(t, s.verify(true))
}

func TestDamage_HostRepairsAPushedImage(t *testing.T) {
	s := newSite(t)
	s.off = true
	s.PushImage(s.Project, first)
	s.start(first.ID(), "", ocitest.Classic(second))
	before, err := s.Service.Images.Images(auth.Operator(), s.Project)
	require.NoError(t, err)
	s.corrupt(keyOf("first"))
	s.corrupt(oci.Key(before[0].Manifest.Digest))
	require.Len(t, s.verify(true), 2)
	require.Contains(t, s.run(), "could not be stored again: 1.", "the host sends another image")
	saved := s.saved
	_, err = s.archive.Run(t.Context(), false)
	require.NoError(t, err)
	require.Equal(t, saved, s.saved, "the retry waits")

	s.saves[first.ID()] = [][]byte{ocitest.Tar(ocitest.Classic(first))}
	require.Equal(t, "Automatic archiving is disabled.", s.run())
	require.Empty(t, s.verify(true))
	after, err := s.Service.Images.Images(auth.Operator(), s.Project)
	require.NoError(t, err)
	require.Equal(t, before, after)

	clear(s.saves)
	s.corrupt(oci.Key(before[0].Manifest.Digest))
	require.Len(t, s.verify(true), 1)
	s.run()
	require.Zero(t, s.marks(), "a manifest needs no host")
}

func TestDamage_MarkEndsWithRestoredFileOrLastReference(t *testing.T) {
	s := newSite(t)
	s.PushImage(s.Project, first)
	require.NoError(t, os.Remove(s.path("first")))
	s.verify(false)
	require.Equal(t, 1, s.marks())
	require.NoError(t, os.WriteFile(s.path("first"), []byte("FIRST"), 0o600))
	require.Len(t, s.verify(false), 1, "the right size does not clear a mark")
	require.NoError(t, os.WriteFile(s.path("first"), []byte("first"), 0o600))
	require.Empty(t, s.verify(false))
	require.Zero(t, s.marks())

	require.NoError(t, os.Remove(s.path("first")))
	s.verify(false)
	require.NoError(t, s.Service.Images.RemoveImage(t.Context(), auth.Operator(), s.Project, "nginx"))
	s.run()
	require.Zero(t, s.marks())

	notified := s.notified()
	s.corrupt(keyOf("base"))
	require.NoError(t, s.archive.Corrupt(t.Context(), s.Content, keyOf("base")))
	require.NoFileExists(t, s.path("base"), "nothing refers to it")
	require.Zero(t, s.marks())
	require.Equal(t, notified, s.notified())
}

// badSector is a store that cannot read one object.
type badSector struct {
	blob.Store
	key string
}

func (b badSector) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	if key == b.key {
		return io.NopCloser(iotest.ErrReader(syscall.EIO)), nil
	}
	return b.Store.Get(ctx, key, offset, length)
}

func TestDamage_MarksAnUnreadableBlobAndKeepsIt(t *testing.T) {
	s := newSite(t)
	s.PushImage(s.Project, first)
	require.NoError(t, s.archive.Verify(t.Context(), badSector{s.Content, keyOf("first")}, true, func(msg.Text) {}))
	require.Equal(t, 1, s.marks())
	require.Empty(t, s.verify(false), "the error was temporary")
}

// overtaken runs a function after the first read of an object has begun.
type overtaken struct {
	blob.Store
	then *func()
}

func (o overtaken) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	r, err := o.Store.Get(ctx, key, offset, length)
	if then := *o.then; then != nil {
		*o.then = nil
		then()
	}
	return r, err
}

func TestCorrupt_IsSafeDuringUploads(t *testing.T) {
	s := newSite(t)
	s.PushImage(s.Project, first)
	s.corrupt(keyOf("first"))
	require.NoError(t, os.Chtimes(s.path("first"), time.Time{}, time.Now().Add(-time.Hour)))
	replace := func() {
		require.NoError(t, oci.Put(t.Context(), s.Content, oci.BlobOf([]byte("first")), strings.NewReader("first")))
	}
	require.NoError(t, s.archive.Corrupt(t.Context(), overtaken{s.Content, &replace}, keyOf("first")))
	require.FileExists(t, s.path("first"), "it was replaced after the read")
	require.Zero(t, s.marks())

	s.corrupt(keyOf("first"))
	var refused error
	require.NoError(t, s.archive.Corrupt(t.Context(), hooked{Store: s.Content, deleting: func() {
		_, refused = s.Propose(t.Context(), &state.ImageUploadStarted{Project: s.Project,
			Blobs: []oci.Blob{oci.BlobOf([]byte("first"))}, At: time.Now().UTC()})
	}}, keyOf("first")))
	require.ErrorIs(t, refused, state.ErrCollecting)

	s.UploadImage(s.Project, first)
	s.corrupt(keyOf("first"))
	require.NoError(t, s.archive.Corrupt(t.Context(), s.Content, keyOf("first")))
	require.FileExists(t, s.path("first"), "an upload could be replacing it")
	missing, err := s.Service.Images.StartPush(t.Context(), auth.Operator(), s.Project, first.Name,
		[]oci.Blob{oci.BlobOf([]byte("base")), oci.BlobOf([]byte("first"))})
	require.NoError(t, err)
	require.Equal(t, []string{oci.BlobOf([]byte("first")).Digest}, missing)
}

func TestDamage_HostOrDeploymentRepairsCode(t *testing.T) {
	s := newSite(t)
	files := []string{"index.html", "hello", "lib/a.js", "a", "lib/empty", ""}
	def := s.Service.Apps.NewSpec()
	def.Title, def.Repository, def.Tag = "App", spec.StaticRepository, spec.OwnImageTag
	def.Bundle, def.BundlePath = s.UploadCode(s.Project, files...), "/srv/app"
	app, err := s.Service.Apps.CreateContainer(t.Context(), auth.Operator(), s.Project, apps.ContainerInput{Spec: def})
	require.NoError(t, err)
	s.SetHealth(managertest.Host, state.Ready)
	s.Report(app.ID, state.Running)
	version := s.Publish(app.ID, "v1")
	intact := map[string]string{version: ""}
	require.Equal(t, intact, s.problems())

	var code state.Bundle
	s.View(func(tx *state.Tx) (err error) {
		code, _, err = tx.Bundle(s.Project, def.Bundle)
		return err
	})
	cached, forged := make(map[string][]byte), make(map[string][]byte)
	damage := func() {
		for _, b := range code.Blobs() {
			cached[b.Digest], forged[b.Digest] = s.corrupt(oci.Key(b.Digest)), make([]byte, b.Size)
		}
		delete(cached, code.Index.Digest)
		require.Len(t, s.verify(true), len(code.Blobs()))
	}
	damage()
	const problem = "The stored code is missing or damaged."
	require.Equal(t, map[string]string{app.ID: problem, version: problem}, s.problems())
	for _, s.parts = range []map[string][]byte{nil, forged} {
		require.Contains(t, s.run(), "could not be stored again: 1.")
		require.Equal(t, len(code.Blobs()), s.marks())
	}
	s.parts = cached
	s.run()
	require.Equal(t, intact, s.problems())
	require.Empty(t, s.verify(true))

	damage()
	s.UploadCode(s.Project, files...)
	require.Equal(t, intact, s.problems())
	require.Empty(t, s.verify(true))
}

func TestDamage_IsOnlyReportedBelowLevel7(t *testing.T) {
	s := newSiteAt(t, state.ReleaseA3110a68)
	s.PushImage(s.Project, first)
	s.corrupt(keyOf("first"))
	require.Len(t, s.verify(true), 1)
	require.NoError(t, s.archive.Corrupt(t.Context(), s.Content, keyOf("first")))
	require.FileExists(t, s.path("first"))
	require.Zero(t, s.marks())
}
