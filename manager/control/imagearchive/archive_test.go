package imagearchive_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/control/imagearchive"
	"kiosc/manager/control/imagecopy"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
)

var (
	first  = ocitest.Image{Name: "nginx", Layers: []string{"base", "first"}}
	second = ocitest.Image{Name: "nginx", Layers: []string{"base", "second"}}
)

// site has one Docker host, whose agent is played by the test.
type site struct {
	*managertest.Site
	archive *imagearchive.Archive
	off     bool
	// saves are the responses to SaveImage by image ID. Each but the last is used once.
	saves  map[string][][]byte
	saved  int
	loaded []byte
	// parts are the responses to SaveBundlePart by digest.
	parts map[string][]byte
}

func newSite(t *testing.T) *site { return newSiteAt(t, state.KnownLevel) }

func newSiteAt(t *testing.T, level state.FeatureLevel) *site {
	t.Parallel()
	s := &site{Site: managertest.New(t, service.Config{}), saves: make(map[string][][]byte)}
	s.Level = level
	s.Fill()
	s.archive = imagearchive.New(imagearchive.Config{Node: s.Site.Node, Hosts: s, Store: s.ContentStore,
		Enabled: func() bool { return !s.off }, Logger: slog.New(slog.DiscardHandler)})
	return s
}

func (s *site) Run(ctx context.Context, _ string, call transfer.Call) error {
	h := make(transfer.Handlers)
	transfer.Handle(h, func(_ context.Context, _ *transfer.Task,
		j transfer.FindImage) (r transfer.ImageResult, _ error) {
		if s.saves[j.Image.Exact.ID] != nil {
			r.ID = j.Image.Exact.ID
		}
		return r, nil
	})
	transfer.Handle(h, func(ctx context.Context, task *transfer.Task, j transfer.SaveImage) (n int, err error) {
		files := s.saves[j.Image.Exact.ID]
		s.saves[j.Image.Exact.ID], s.saved = files[min(1, len(files)-1):], s.saved+1
		stream, err := task.Open(ctx)
		if err != nil {
			return 0, err
		}
		return stream.Write(files[0])
	})
	transfer.Handle(h, func(ctx context.Context, task *transfer.Task, _ transfer.LoadImage) (int, error) {
		stream, err := task.Open(ctx)
		if err == nil {
			s.loaded, err = io.ReadAll(stream)
		}
		return 0, err
	})
	transfer.Handle(h, func(ctx context.Context, task *transfer.Task, j transfer.SaveBundlePart) (int, error) {
		if s.parts[j.Part.Digest] == nil {
			return 0, nil
		}
		stream, err := task.Open(ctx)
		if err != nil {
			return 0, err
		}
		defer stream.Close()
		return stream.Write(s.parts[j.Part.Digest])
	})
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = h.Serve(ctx, agent) }) // the call reports the error
	return call.Run(ctx, manager, nil)
}

// start runs a new container with an image, of which the host has some files.
func (s *site) start(id, digest string, files ...[]ocitest.File) (container string) {
	container = s.Container(uuid.NewString())
	s.Do(&state.ActionRequested{Container: container, Action: state.Start, Time: time.Now().UTC()})
	s.ReportExactImage(container, id, digest)
	for _, f := range files {
		s.saves[id] = append(s.saves[id], ocitest.Tar(f))
	}
	return container
}

func (s *site) run() string {
	s.T.Helper()
	summary, err := s.archive.Run(s.T.Context(), true)
	require.NoError(s.T, err)
	return summary.String()
}

// load returns the ID of the image that the host receives.
func (s *site) load(want transfer.Image) (id string, err error) {
	if _, err := s.archive.Load(s.T.Context(), managertest.Host, want, func(transfer.Progress) {}); err != nil {
		return "", err
	}
	images, err := oci.Scan(bytes.NewReader(s.loaded))
	require.NoError(s.T, err)
	return images[0].Config.Digest, nil
}

func (s *site) path(content string) string {
	return filepath.Join(s.Content.Root, oci.Key(oci.BlobOf([]byte(content)).Digest))
}

func (s *site) objects() (n int) {
	require.NoError(s.T, s.Content.List(s.T.Context(), "", func(blob.Info) error { n++; return nil }))
	return n
}

func (s *site) verify(full bool) (problems []string) {
	require.NoError(s.T, s.archive.Verify(s.T.Context(), s.Content, full, func(problem msg.Text) {
		problems = append(problems, problem.String())
	}))
	return problems
}

func TestRun_StoresEachLayerOnce(t *testing.T) {
	s := newSite(t)
	layout, index := ocitest.Layout(second)
	s.start(first.ID(), managertest.OldDigest, ocitest.Classic(first))
	s.start(index, index, layout)
	s.off = true
	require.Equal(t, "Automatic archiving is disabled.", s.run())
	require.Zero(t, s.objects())
	s.off = false
	require.Equal(t, "2 of 2 images in use are archived.", s.run())
	require.Equal(t, 3+2+2, s.objects(), "layers, configurations and manifests")
	saved := s.saved
	s.run()
	require.Equal(t, saved, s.saved)

	s.off = true
	for want, exact := range map[string]wire.ExactImage{first.ID(): {ID: managertest.NewDigest,
		Digest: managertest.OldDigest}, second.ID(): {ID: index}} {
		id, err := s.load(transfer.Image{Project: s.Project, Name: "nginx", Exact: &exact})
		require.NoError(t, err)
		require.Equal(t, want, id)
		_, err = s.load(transfer.Image{Project: uuid.NewString(), Name: "nginx", Exact: &exact})
		require.ErrorIs(t, err, imagecopy.ErrNotFound, "another project knows the digest")
	}
	_, err := s.load(transfer.Image{Project: s.Project, Name: "docker.io/library/nginx:latest"})
	require.NoError(t, err, "the first start of another container")
	for _, want := range []transfer.Image{
		{Project: uuid.NewString(), Name: "nginx"},
		{Project: s.Project, Name: "nginx:other"},
		{Project: s.Project, Name: "nginx", PullPolicy: "always"},
		{Project: s.Project, Name: "nginx", Replaces: &wire.FormerImage{}},
	} {
		_, err = s.load(want)
		require.ErrorIs(t, err, imagecopy.ErrNotFound)
	}
}

func TestRun_RejectsWrongContentAndBacksOff(t *testing.T) {
	s := newSite(t)
	changed := ocitest.Classic(first)
	changed[1].Content = []byte("FIRST")
	s.start(first.ID(), "")
	for _, c := range []struct {
		want  string
		saves [][]ocitest.File
	}{
		{"no connected Docker host has it", nil},
		{"cannot be verified as the image", [][]ocitest.File{ocitest.Classic(second)}},
		{"is missing from the file, or damaged", [][]ocitest.File{changed}},
		{"does not match its digest", [][]ocitest.File{ocitest.Classic(first), changed}},
	} {
		delete(s.saves, first.ID())
		for _, files := range c.saves {
			s.saves[first.ID()] = append(s.saves[first.ID()], ocitest.Tar(files))
		}
		_, err := s.archive.Run(t.Context(), true)
		require.ErrorContains(t, err, "1 of 1 images in use cannot be archived. nginx:latest in the project Mice: ")
		require.ErrorContains(t, err, c.want)
		require.NoFileExists(t, s.path("first"))
	}
	s.saves[first.ID()] = [][]byte{ocitest.Tar(ocitest.Classic(first))}
	saved := s.saved
	_, err := s.archive.Run(t.Context(), false)
	require.ErrorContains(t, err, "does not match its digest", "the failure stays visible until the retry")
	require.Equal(t, saved, s.saved)
	require.Equal(t, "1 of 1 images in use are archived.", s.run())
}

func TestVerify_FindsDamageThatRunRepairs(t *testing.T) {
	s := newSite(t)
	s.start(first.ID(), "", ocitest.Classic(first))
	s.run()
	require.Empty(t, s.verify(true))
	require.NoError(t, os.WriteFile(s.path("base"), []byte("BASE"), 0o600))
	require.Empty(t, s.verify(false))
	_, err := s.load(transfer.Image{Project: s.Project, Exact: &wire.ExactImage{ID: first.ID()}})
	require.ErrorContains(t, err, "does not match its digest")
	require.Len(t, s.verify(true), 1)

	require.NoFileExists(t, s.path("base"))
	require.Contains(t, s.verify(false)[0], "of the image nginx:latest in the project Mice is missing")
	s.run()
	require.Empty(t, s.verify(true))
}

func TestRun_KeepsEarlierImagesForRollbacks(t *testing.T) {
	s := newSite(t)
	count := func() int {
		list, err := s.Service.Images.Images(auth.Operator(), s.Project)
		require.NoError(t, err)
		return len(list)
	}
	id := s.start(first.ID(), "", ocitest.Classic(first))
	s.run()
	s.Do(&state.ActionRequested{Container: id, Action: state.Restart, NewImage: true, Time: time.Now().UTC()})
	s.ReportExactImage(id, second.ID(), "")
	s.saves[second.ID()] = [][]byte{ocitest.Tar(ocitest.Classic(second))}
	s.run()
	require.Equal(t, 2, count())
	s.Do(&state.ImagesExpired{Project: s.Project, At: time.Now().UTC().Add(state.UnusedImageLife + time.Hour)})
	require.Equal(t, 1, count())
}

func TestCollect_KeepsImagesUploadsAndBackups(t *testing.T) {
	s := newSite(t)
	collect := func(keepSince time.Time) { require.NoError(t, s.archive.Collect(t.Context(), s.Content, keepSince)) }
	s.PushImage(s.Project, ocitest.Image{Name: "removed", Layers: []string{"base", "removed"}})
	s.PushImage(s.Project, first)
	s.UploadImage(s.Project, second)
	require.NoError(t, s.Content.Put(t.Context(), oci.Prefix+"README", strings.NewReader(""), 0))
	backup := time.Now()
	require.NoError(t, oci.Put(t.Context(), s.Content, oci.BlobOf([]byte("later")), strings.NewReader("later")))
	require.NoError(t, os.Chtimes(s.path("later"), backup, backup.Add(time.Second)))
	require.NoError(t, s.Service.Images.RemoveImage(t.Context(), auth.Operator(), s.Project, "removed"))
	all := s.objects()

	collect(backup)
	require.Equal(t, all, s.objects())
	collect(time.Now().Add(time.Hour))
	require.Equal(t, all-4, s.objects())
	require.NoFileExists(t, s.path("removed"))
	_, err := s.Service.Images.FinishPush(t.Context(), auth.Operator(), s.Project, "resumed", second.ID())
	require.NoError(t, err)
	require.Empty(t, s.verify(true))

	s.Do(&state.ProjectDeleted{ID: s.Project})
	s.run()
	collect(time.Now().Add(time.Hour))
	require.Equal(t, 1, s.objects(), "only what is not a blob")
}

// hooked runs functions in the middle of a garbage collection.
type hooked struct {
	blob.Store
	listed, deleting func()
}

func (h hooked) List(ctx context.Context, prefix string, f func(blob.Info) error) error {
	defer h.listed()
	return h.Store.List(ctx, prefix, f)
}

func (h hooked) Delete(ctx context.Context, key string) error {
	h.deleting()
	return h.Store.Delete(ctx, key)
}

func TestCollect_IsSafeDuringUploads(t *testing.T) {
	s := newSite(t)
	for _, garbage := range []string{"first", "second"} {
		require.NoError(t, oci.Put(t.Context(), s.Content, oci.BlobOf([]byte(garbage)), strings.NewReader(garbage)))
	}
	var refused error
	require.NoError(t, s.archive.Collect(t.Context(), hooked{
		Store:  s.Content,
		listed: func() { s.PushImage(s.Project, first) },
		deleting: func() {
			_, refused = s.Propose(t.Context(), &state.ImageUploadStarted{Project: s.Project, Name: "app",
				Blobs: []oci.Blob{oci.BlobOf([]byte("second"))}, At: time.Now().UTC()})
		},
	}, time.Now().Add(time.Hour)))
	require.ErrorIs(t, refused, state.ErrCollecting)
	require.NoFileExists(t, s.path("second"))
	s.PushImage(s.Project, ocitest.Image{Name: "app", Layers: second.Layers})
	require.Empty(t, s.verify(true))
}

func TestRun_DeletesExpiredDraftsOfAProjectWithoutCode(t *testing.T) {
	s := newSite(t)
	s.Do(&state.DeploymentDraftSaved{Draft: state.DeploymentDraft{Project: s.Project, App: uuid.NewString(),
		User: s.Users["owner"], Sealed: []byte("sealed"), At: time.Now().UTC().Add(-2 * state.DraftLife)}})
	_, err := s.archive.Run(t.Context(), true)
	require.NoError(t, err)
	s.View(func(tx *state.Tx) error {
		require.Empty(t, tx.ProjectsWithDrafts())
		return nil
	})
}
