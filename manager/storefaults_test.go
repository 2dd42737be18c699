//go:build e2e

package manager_test

import (
	"bytes"
	"context"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"kiosc/cluster/blob"
	"kiosc/cluster/fault"
	"kiosc/deploy/testbed"
	"kiosc/manager"
	"kiosc/manager/client"
)

// faultyStore is a manager whose store can fail. Each fault lasts until its end is called.
type faultyStore struct {
	*node
	// files is the directory with the store's objects, and whenFull the problem that a full store reports.
	files, whenFull                       string
	fill, protect, stall, makeUnreachable func() (end func())
}

func faultyDirectory(t *testing.T) faultyStore {
	mount := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", mount, "tmpfs", 0, "size=64m"))
	t.Cleanup(func() { syscall.Unmount(mount, syscall.MNT_DETACH) })
	dir := filepath.Join(mount, "store")
	n := startStore(t, func(cfg *manager.Config) { cfg.Store.Location = dir })
	remount := func(flags uintptr) { // fails while a probe is open for writing
		require.Eventually(t, func() bool { return syscall.Mount("", mount, "", syscall.MS_REMOUNT|flags, "") == nil },
			soon, 20*time.Millisecond)
	}
	return faultyStore{
		node:     n,
		files:    dir,
		whenFull: "nearly full",
		fill: func() func() {
			filler := filepath.Join(mount, "filler")
			require.ErrorIs(t, os.WriteFile(filler, make([]byte, 64<<20), 0o600), syscall.ENOSPC)
			return func() { require.NoError(t, os.Remove(filler)) }
		},
		protect: func() func() {
			remount(syscall.MS_RDONLY)
			return func() { remount(0) }
		},
		stall: func() func() { // a lease blocks others in open(2), as a hung file server does
			marker, err := os.OpenFile(filepath.Join(dir, "kiosc-store.json"), os.O_RDWR, 0)
			require.NoError(t, err)
			require.Eventually(t, func() bool {
				_, err := unix.FcntlInt(marker.Fd(), unix.F_SETLEASE, unix.F_WRLCK)
				return err == nil
			}, soon, 20*time.Millisecond)
			return func() { require.NoError(t, marker.Close()) }
		},
		makeUnreachable: func() func() { // leaves an empty mount point, as an unmount does
			require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, ""))
			return func() { require.NoError(t, syscall.Unmount(dir, syscall.MNT_DETACH)) }
		},
	}
}

func faultyBucket(t *testing.T) faultyStore {
	server := testbed.StartS3(t, "127.0.0.1", "kiosc")
	gate := server.Gate()
	n := startStore(t, func(cfg *manager.Config) { cfg.Store.Location, cfg.Store.S3 = "s3://kiosc/store", gate.Config })
	return faultyStore{
		node:     n,
		files:    filepath.Join(server.Dir, "kiosc", "store"),
		whenFull: "is full, so snapshots and the image archive have stopped",
		fill:     func() func() { return gate.RejectUploads("QuotaExceeded") },
		protect:  func() func() { return gate.RejectUploads("AccessDenied") },
		stall: func() func() {
			hold := gate.NewHold(func(*http.Request) bool { return true })
			hold.Begin()
			return hold.Release
		},
		makeUnreachable: func() func() {
			server.Kill()
			return server.Start
		},
	}
}

// TestStore_FaultsHaveTheSameEffectOnBothBackends requires that no fault loses content or needs a restart.
func TestStore_FaultsHaveTheSameEffectOnBothBackends(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*testing.T) faultyStore{"directory": faultyDirectory, "S3": faultyBucket} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := start(t)
			store := s.content()
			require.NoError(t, putNote(store, "kept"))
			during := func(name string, fault func() (end func()), check func()) {
				t.Log(name)
				func() {
					defer fault()()
					check()
				}()
				s.requireNote("kept")
				require.NoError(t, putNote(store, "after"))
			}
			require.NoError(t, putNote(store, "garbage"))
			during("full", s.fill, func() { s.requireReadAndCollected(store) })
			during("read-only", s.protect, func() {
				s.requireUnavailable()
				require.Error(t, putNote(store, "rejected"))
			})
			during("slow", s.stall, func() { s.requireUnavailable("does not respond") })
			during("unreachable", s.makeUnreachable, func() {
				s.requireUnavailable()
				_, err := store.Stat(t.Context(), "notes/kept")
				require.Error(t, err)
				require.NotErrorIs(t, err, fs.ErrNotExist, "a missing store is not an empty one")
				require.Error(t, store.List(t.Context(), "notes/", func(blob.Info) error { return nil }))
				require.Error(t, putNote(store, "rejected"))
			})
			require.NoFileExists(t, filepath.Join(s.files, "notes", "rejected"))
		})
	}
}

func (s faultyStore) requireReadAndCollected(store blob.Store) {
	require.True(s, s.awaitStore(s.whenFull).Available)
	for _, size := range []int{1, 9 << 20} { // S3 uploads the larger one in parts
		err := store.Put(context.Background(), "notes/rejected", bytes.NewReader(make([]byte, size)), -1)
		require.Equal(s, fault.NoRoom, fault.CodeOf(err), "%d bytes: %v", size, err)
	}
	s.requireNote("kept")
	verified := s.storeJob("verify", client.StoreVerifyInput{Full: true})
	require.Empty(s, verified.Error)
	require.Empty(s, verified.Problems)
	garbage := filepath.Join(s.files, "notes", "garbage")
	age(s.TB.(*testing.T), garbage)
	require.Empty(s, s.collect().Error)
	require.NoFileExists(s, garbage)
}

func (s faultyStore) requireUnavailable(problems ...string) {
	status := s.storeStatus()
	require.False(s, status.Available)
	require.NotEmpty(s, status.Problems)
	for _, problem := range problems {
		require.Contains(s, status.Problems[0], problem)
	}
	_, err := s.m.ContentStore().Store()
	require.Equal(s, fault.Unavailable, fault.CodeOf(err))
	require.NotEmpty(s, s.joinToken("agent", true), "Raft still commits")
}
