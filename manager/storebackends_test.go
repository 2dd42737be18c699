//go:build e2e

package manager_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/node/disk"
)

func TestStore_InS3(t *testing.T) {
	t.Parallel()
	server := testbed.StartS3(t, "127.0.0.1", "kiosc")
	n := startStore(t, func(cfg *manager.Config) { cfg.Store.S3 = server.Config() })
	require.NoError(t, putNote(n.content(), "kept"))
	require.ErrorContains(t, n.ask("POST /kioscadmin/api/store/migrate", map[string]string{"destination": "s3://none"},
		nil), "has no bucket none")
	require.Empty(t, n.migrate("s3://kiosc/store").Error)
	require.NoError(t, n.end())

	n.cfg.Store.Location = "s3://kiosc/store/"
	n = start(t, n.cfg, withNotes)
	n.requireNote("kept")
	require.Equal(t, "s3://kiosc/store", n.storeStatus().Location)
	require.Empty(t, n.collect().Error)
	server.Kill()
	require.False(t, n.awaitStore("connection refused").Available)
	server.Start()
	n.requireNote("kept")
	require.Empty(t, n.migrate(t.TempDir()).Error)
	n.requireNote("kept")
}

func TestStore_LeavesSpaceForRaft(t *testing.T) {
	t.Parallel()
	n := startStore(t, func(cfg *manager.Config) {
		require.NoError(t, syscall.Mount("tmpfs", cfg.DataDir, "tmpfs", 0, "size=64m"))
		t.Cleanup(func() { syscall.Unmount(cfg.DataDir, syscall.MNT_DETACH) })
	})
	store := n.content()
	// Endless uploads of unknown size, while the free space is sampled.
	var uploads sync.WaitGroup
	errs := make([]error, 32)
	for i := range errs {
		uploads.Go(func() { errs[i] = store.Put(t.Context(), fmt.Sprint("notes/", i), rand.Reader, -1) })
	}
	done := make(chan struct{})
	go func() { uploads.Wait(); close(done) }()
	requireSpace := func() {
		free, total, err := disk.Measure(n.cfg.DataDir)
		require.NoError(t, err)
		require.Equal(t, disk.Enough, disk.DefaultMark.Judge(disk.Enough, free, total).Level)
	}
	for running := true; running; requireSpace() {
		select {
		case <-done:
			running = false
		default:
		}
	}
	for _, err := range errs {
		require.Equal(t, fault.NoRoom, fault.CodeOf(err))
	}

	var err error
	for i := 0; err == nil; i++ {
		err = store.Put(t.Context(), fmt.Sprint("notes/", i), io.LimitReader(rand.Reader, 64<<10), -1)
	}
	require.ErrorContains(t, err, "is full")
	requireSpace()
	require.True(t, n.awaitStore("nearly full").Available)
	require.NotEmpty(t, n.joinToken("agent", true), "Raft still commits")
	require.NoError(t, store.List(t.Context(), "notes/", func(i blob.Info) error {
		return store.Delete(t.Context(), i.Key)
	}))
	require.NoError(t, putNote(store, "again"))
}
