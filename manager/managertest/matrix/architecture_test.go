package matrix_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestTheArchitectureNamesEachPackage lets a newcomer find in docs/architecture.md where a thing lives.
func TestTheArchitectureNamesEachPackage(t *testing.T) {
	const root = "../../.."
	page, err := os.ReadFile(filepath.Join(root, "docs", "architecture.md"))
	require.NoError(t, err)
	for _, part := range []string{"cluster", "manager", "agent"} {
		files, err := filepath.Glob(filepath.Join(root, part, "*", "*.go"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			require.Contains(t, string(page), "\n  "+filepath.Base(filepath.Dir(file))+"/ ", "the package of %s", file)
		}
	}
}
