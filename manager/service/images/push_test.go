package images_test

import (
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
	"kiosc/cluster/fault"
	"kiosc/cluster/oci"
	"kiosc/cluster/oci/ocitest"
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
