package content

import (
	"bytes"
	"crypto/sha256"
	"io"
	"maps"
	"os"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCache_IsBounded(t *testing.T) {
	t.Parallel()
	c := newFileCache(t.TempDir(), 100)
	require.NoError(t, c.clear())
	fills := 0
	get := func(content string) string {
		hash := sha256.Sum256([]byte(content))
		f, err := c.open(t.Context(), hash[:], int64(len(content)), func(to io.Writer) error {
			fills++
			_, err := io.WriteString(to, content)
			return err
		})
		require.NoError(t, err)
		defer f.Close()
		all, err := io.ReadAll(f)
		require.NoError(t, err)
		return string(all)
	}
	big := func(b byte) string { return string(bytes.Repeat([]byte{b}, 45)) }
	for _, want := range []string{big('a'), big('b'), big('a'), big('c'), big('a')} {
		require.Equal(t, want, get(want))
	}
	require.Equal(t, 3, fills, "the least recent one goes")
	get(big('b'))
	require.Equal(t, 4, fills)
	huge := string(bytes.Repeat([]byte("x"), 500))
	require.Equal(t, huge, get(huge))
	left, err := os.ReadDir(c.dir)
	require.NoError(t, err)
	require.Len(t, left, 1)
	require.Empty(t, slices.Collect(maps.Keys(c.filled)))
}

func TestCache_ConcurrentRequestsShareOneFetch(t *testing.T) {
	t.Parallel()
	c := newFileCache(t.TempDir(), 100)
	require.NoError(t, c.clear())
	hash := sha256.Sum256([]byte("content"))
	var fills, failed int // under mu
	var mu sync.Mutex
	var all sync.WaitGroup
	for range 32 {
		all.Go(func() {
			f, err := c.open(t.Context(), hash[:], 7, func(to io.Writer) error {
				mu.Lock()
				fills++
				first := fills == 1
				mu.Unlock()
				if first {
					return io.ErrUnexpectedEOF // whoever waits tries for itself
				}
				_, err := io.WriteString(to, "content")
				return err
			})
			if err != nil {
				mu.Lock()
				failed++
				mu.Unlock()
				return
			}
			f.Close()
		})
	}
	all.Wait()
	require.Equal(t, []int{2, 1}, []int{fills, failed})
}
