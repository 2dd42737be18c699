package images_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/manager/service/images"
)

func TestStartPush_InvalidDigestStaysOutOfTheRaftLog(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	before := s.Applied()
	blobs := []oci.Blob{{Digest: strings.Repeat("x", 1<<20)}}
	_, err := s.Service.Images.StartPush(t.Context(), auth.Operator(), s.Project, "app:1", blobs)
	require.Equal(t, fault.Invalid, fault.CodeOf(err))
	require.Equal(t, before, s.Applied())
}

// slowStore holds each read until release is closed.
type slowStore struct {
	blob.Store
	reading, release chan struct{}
}

func (s slowStore) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, error) {
	s.reading <- struct{}{}
	select {
	case <-s.release:
	case <-ctx.Done():
	}
	return s.Store.Get(ctx, key, offset, length)
}

func TestFinishPush_LimitsConfigurationsInMemory(t *testing.T) {
	t.Parallel()
	const limit = 4
	s := managertest.New(t, service.Config{})
	s.Fill()
	image := ocitest.Image{Name: "app:1", Layers: []string{"base"}}
	s.PushImage(s.Project, image)
	store := slowStore{s.Content, make(chan struct{}, limit+1), make(chan struct{})}
	pusher := images.New(images.Config{Node: s.Node.Node, Timeline: s.Service.Timeline,
		Content: func(context.Context) (blob.Store, error) { return store, nil }, Logger: slog.New(slog.DiscardHandler)})
	finish := func(ctx context.Context) error {
		_, err := pusher.FinishPush(ctx, auth.Operator(), s.Project, image.Name, image.ID())
		return err
	}
	var running sync.WaitGroup
	defer running.Wait()
	defer close(store.release)
	for range limit {
		running.Go(func() { assert.NoError(t, finish(t.Context())) })
		<-store.reading
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.Error(t, finish(ctx))
	require.Empty(t, store.reading, "a further request waits before it reads")
}

func TestStartPush_CountsAbandonedPushes(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	start := func(blobs ...oci.Blob) error {
		_, err := s.Service.Images.StartPush(t.Context(), auth.Operator(), s.Project, "app:1", blobs)
		return err
	}
	sized := func(name string, size int64) oci.Blob {
		return oci.Blob{Digest: oci.BlobOf([]byte(name)).Digest, Size: size}
	}
	stored := func(b oci.Blob) { s.Do(&state.ImageBlobStored{Project: s.Project, Blob: b, At: time.Now().UTC()}) }
	expire := func() { s.Do(&state.ImageBlobsCondemned{At: time.Now().UTC().Add(2 * state.BlobUploadLife)}) }

	a, b := sized("a", 30<<30), sized("b", 30<<30)
	require.NoError(t, start(a))
	require.NoError(t, start(b), "a was only announced")
	stored(b)
	require.ErrorContains(t, start(a), "Unfinished pushes", "without a quota")
	require.Error(t, start(sized("b", 1)), "another size does not replace the record")
	require.NoError(t, start(b), "the push can be resumed")
	expire()
	require.ErrorContains(t, start(a, b), "A push can add", "a single push")

	a, b = sized("a", 6<<10), sized("b", 6<<10)
	for _, scope := range []string{"", s.Project} {
		s.Do(&state.QuotaSet{Project: scope, Quota: state.Quota{ImageBytes: new(int64(10 << 10))}})
		require.NoError(t, start(a))
		require.NoError(t, start(b))
		stored(a) // its upload was in progress
		require.ErrorContains(t, start(b), "image quota")
		require.ErrorContains(t, start(b), "Unfinished pushes")
		expire()
		require.NoError(t, start(b))
		s.Do(&state.QuotaSet{Project: scope})
	}
}

func TestPushBlob_LimitsTheZstdWindow(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Fill()
	b := oci.BlobOf([]byte("x"))
	_, err := s.Service.Images.StartPush(t.Context(), auth.Operator(), s.Project, "app:1", []oci.Blob{b})
	require.NoError(t, err)
	push := func(windowLog byte) error {
		frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3, 9, 0, 0, 'x'} // one raw block
		return s.Service.Images.PushBlob(t.Context(), auth.Operator(), s.Project, b.Digest, bytes.NewReader(frame))
	}
	require.Equal(t, fault.Invalid, fault.CodeOf(push(24)))
	require.NoError(t, push(23))
}

func TestPushedImages_AreForbiddenAfterTheUpgrade(t *testing.T) {
	t.Parallel()
	s := managertest.New(t, service.Config{})
	s.Level = state.ReleaseA3110a68
	s.Fill()
	images, admin := s.Service.Images, auth.Operator()
	image := ocitest.Image{Name: "nginx:latest", Layers: []string{"own"}}
	s.PushImage(s.Project, image)
	patterns := []string{"nginx"}
	_, err := images.SetImageAllowList(t.Context(), admin, patterns, new(false))
	require.NoError(t, err, "the form works during an upgrade")
	_, err = images.SetImageAllowList(t.Context(), admin, patterns, new(true))
	require.ErrorIs(t, err, consensus.ErrTooEarly)
	_, err = images.StartPush(t.Context(), admin, s.Project, image.Name, []oci.Blob{oci.BlobOf(image.Config())})
	require.ErrorContains(t, err, "accepts no pushed")
	app := s.Container("App")
	s.Do(&state.ActionRequested{Container: app, Action: state.Start}) // as the older managers decide
	s.ReportExactImage(app, image.ID(), "")

	s.Do(&state.FeatureLevelReached{Level: state.Level7})
	view, err := s.Service.Apps.Container(admin, app)
	require.NoError(t, err)
	require.True(t, view.Status().State == state.Running && !view.Status().Pending() && view.PushedImage)
	require.Contains(t, view.Notice.String(), "allows no pushed images")
	blocked, err := images.BlockedByPush(admin)
	require.NoError(t, err)
	require.Equal(t, 1, blocked)
	_, err = s.Service.Apps.Act(t.Context(), admin, app, state.Restart)
	require.ErrorContains(t, err, "allows no pushed images")
	// A push that was under way cannot be completed either.
	_, err = s.Propose(t.Context(), &state.ImageUploadStarted{Project: s.Project, Name: image.Name, Pushed: true})
	require.ErrorContains(t, err, "accepts no pushed")

	_, err = images.SetImageAllowList(t.Context(), admin, patterns, new(true))
	require.NoError(t, err)
	_, err = s.Service.Apps.Act(t.Context(), admin, app, state.Restart)
	require.NoError(t, err)
}
