package matrix_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClient_ImportsOnlyStandardLibrary(t *testing.T) {
	imports := program(t)["manager/client"]
	require.NotEmpty(t, imports)
	for _, name := range imports {
		root, _, _ := strings.Cut(name, "/")
		require.False(t, root == module || strings.Contains(root, "."), "manager/client imports %s", name)
	}
}

func TestClient_OwnsTypesAndURLs(t *testing.T) {
	const jsonTag = "`json:\""
	// These files define the output of "kiosc version --json" and the format of saved logins.
	localJSON := []string{"cli.go", "credentials.go"}
	for dir, forbidden := range map[string][]string{
		"manager/api": {jsonTag},
		"manager/cli": {jsonTag, "/api/", "map[string]any", "http.Method", "http.NewRequest", "http.Client"},
	} {
		files, err := filepath.Glob(filepath.Join(repository, dir, "*.go"))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			for _, text := range forbidden {
				exempt := strings.HasSuffix(file, "_test.go") ||
					text == jsonTag && slices.Contains(localJSON, filepath.Base(file))
				if !exempt && bytes.Contains(source, []byte(text)) {
					t.Errorf("%s contains %s, which belongs in manager/client", file, text)
				}
			}
		}
	}
}
