package static

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestGzipCache_EvictsOnlyUnusedFiles(t *testing.T) {
	var c gzipCache
	size := cacheBudget()/2 - encoderMemory
	used, _ := c.acquire("used", size)
	unused, _ := c.acquire("unused", size)
	refused, _ := c.acquire("new", size)
	require.Nil(t, refused)

	unused.users--
	refused, _ = c.acquire("huge", cacheBudget())
	require.Nil(t, refused)
	require.Contains(t, c.files, "unused", "a file that can never fit evicts nothing")

	added, isNew := c.acquire("new", size)
	require.True(t, isNew)
	require.Equal(t, map[string]*gzipped{"used": used, "new": added}, c.files)
	again, isNew := c.acquire("new", size)
	require.False(t, isNew)
	require.Same(t, added, again)
}
