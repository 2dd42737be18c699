package blob_test

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/blob"
	"kiosc/cluster/blob/dir"
)

// conform checks the contract of blob.Store on an empty store.
func conform(t *testing.T, s blob.Store) {
	ctx := t.Context()
	read := func(key string, offset, length int64) []byte {
		r, err := s.Get(ctx, key, offset, length)
		require.NoError(t, err)
		defer r.Close()
		data, err := io.ReadAll(r)
		require.NoError(t, err)
		return data
	}
	keys := func(prefix string) (keys []string) {
		require.NoError(t, s.List(ctx, prefix, func(i blob.Info) error {
			require.WithinDuration(t, time.Now(), i.Modified, time.Hour)
			keys = append(keys, i.Key)
			return nil
		}))
		return keys
	}
	large := make([]byte, 16<<20+1)
	rand.Read(large)
	for _, data := range [][]byte{large, large[:8<<20], {}, []byte("0123456789")} {
		for _, size := range []int64{-1, int64(len(data))} {
			require.NoError(t, s.Put(ctx, "a/b/c", io.MultiReader(bytes.NewReader(data)), size))
			require.True(t, bytes.Equal(data, read("a/b/c", 0, -1)))
			info, err := s.Stat(ctx, "a/b/c")
			require.NoError(t, err)
			require.EqualValues(t, len(data), info.Size)
		}
	}
	for want, at := range map[string][2]int64{"234": {2, 3}, "89": {8, -1}, "9": {9, 5}, "": {3, 0}, "0": {0, 1}} {
		require.Equal(t, want, string(read("a/b/c", at[0], at[1])))
	}
	require.Empty(t, read("a/b/c", 10, -1))

	for _, data := range [][]byte{large, large[:5]} {
		broken := io.MultiReader(bytes.NewReader(data), iotest.ErrReader(io.ErrUnexpectedEOF))
		require.ErrorIs(t, s.Put(ctx, "a/b/c", broken, -1), io.ErrUnexpectedEOF)
		require.Error(t, s.Put(ctx, "a/b/c", bytes.NewReader(data), int64(len(data))+1))
		require.Error(t, s.Put(ctx, "a/b/c", bytes.NewReader(data), int64(len(data))-1))
	}
	require.Equal(t, "0123456789", string(read("a/b/c", 0, -1)), "a failed upload changes nothing")

	require.NoError(t, s.Put(ctx, "ab/d", strings.NewReader("x"), 1))
	require.Equal(t, []string{"a/b/c"}, keys("a/"))
	require.ElementsMatch(t, []string{"a/b/c", "ab/d"}, keys(""))
	require.Empty(t, keys("none/"))
	for _, key := range []string{"none", "a/none"} {
		_, err := s.Get(ctx, key, 0, -1)
		require.ErrorIs(t, err, fs.ErrNotExist, key)
		_, err = s.Stat(ctx, key)
		require.ErrorIs(t, err, fs.ErrNotExist, key)
		require.NoError(t, s.Delete(ctx, key))
	}
	for _, key := range []string{"", ".", "../x", "a/../../x", "/x", "a//b", "a/"} {
		require.ErrorIs(t, s.Put(ctx, key, strings.NewReader("x"), 1), fs.ErrInvalid, key)
		require.ErrorIs(t, s.Delete(ctx, key), fs.ErrInvalid, key)
	}
	require.NoError(t, s.Delete(ctx, "a/b/c"))
	require.Equal(t, []string{"ab/d"}, keys(""))
}

func TestDir_Conforms(t *testing.T) {
	s := dir.Store{Root: t.TempDir()}
	conform(t, s)
	require.NoDirExists(t, filepath.Join(s.Root, "a"))

	outside := t.TempDir()
	require.NoError(t, os.Symlink(outside, filepath.Join(s.Root, "link")))
	require.Error(t, s.Put(t.Context(), "link/x", strings.NewReader("x"), 1))
	require.NoFileExists(t, filepath.Join(outside, "x"))

	partial := filepath.Join(s.Root, ".uploads", "partial")
	require.NoError(t, os.WriteFile(partial, nil, 0o600))
	require.NoError(t, s.RemoveAbandoned(t.Context(), time.Now().Add(-time.Hour)))
	require.FileExists(t, partial)
	require.NoError(t, s.RemoveAbandoned(t.Context(), time.Now().Add(time.Hour)))
	require.NoFileExists(t, partial)

	_, err := dir.Store{Root: filepath.Join(outside, "unmounted")}.Stat(t.Context(), "x")
	require.Error(t, err)
	require.NotErrorIs(t, err, fs.ErrNotExist, "a missing store is not an empty one")
}

// Managers that share a store write and delete their probes at the same moment, and Delete removes the directory.
func TestDir_PutWhileTheDirectoryIsRemoved(t *testing.T) {
	s := dir.Store{Root: t.TempDir()}
	var writers sync.WaitGroup
	for writer := range 3 {
		writers.Go(func() {
			key := fmt.Sprint("probes/", writer)
			for range 1000 {
				if !assert.NoError(t, s.Put(t.Context(), key, strings.NewReader(""), 0)) ||
					!assert.NoError(t, s.Delete(t.Context(), key)) {
					return
				}
			}
		})
	}
	writers.Wait()
}
