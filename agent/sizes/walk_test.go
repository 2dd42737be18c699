package sizes

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAllocated_CountsBlocksOnce(t *testing.T) {
	dir, outside := t.TempDir(), t.TempDir()
	data := []byte(strings.Repeat("0123456789abcdef", 1<<16))
	root, err := os.OpenRoot(dir)
	require.NoError(t, err)
	defer root.Close()
	deep := strings.Repeat(strings.Repeat("d", 200)+"/", 25) // longer than PATH_MAX
	require.NoError(t, root.MkdirAll(deep, 0o700))
	require.NoError(t, root.WriteFile(deep+"file", data, 0o600))
	require.NoError(t, root.WriteFile("linked", data, 0o600))
	require.NoError(t, root.Link("linked", "link"))
	require.NoError(t, root.WriteFile("sparse", nil, 0o600))
	require.NoError(t, os.Truncate(filepath.Join(dir, "sparse"), 1<<30))
	require.NoError(t, os.WriteFile(filepath.Join(outside, "file"), data, 0o600))
	require.NoError(t, os.Symlink(outside, filepath.Join(dir, "outside")))

	size, err := allocated(t.Context(), dir)
	require.NoError(t, err)
	require.InDelta(t, 2<<20+27*minFileSize, size, 64<<10)
	_, err = allocated(t.Context(), filepath.Join(dir, "missing"))
	require.ErrorIs(t, err, fs.ErrNotExist)
}
