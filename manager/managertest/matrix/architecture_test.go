package matrix_test

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The package map in docs/internals/architecture.md must list every package under its parent, and only directories that
// exist.
func TestTheArchitectureNamesEachPackage(t *testing.T) {
	root := os.DirFS(repository)
	page, err := fs.ReadFile(root, "docs/internals/architecture.md")
	require.NoError(t, err)
	_, tree, _ := strings.Cut(string(page), "```")
	tree, _, _ = strings.Cut(tree, "```")

	listed := make(map[string]bool)
	var parents []string
	for _, row := range regexp.MustCompile(`(?m)^( *)(\w+)/ `).FindAllStringSubmatch(tree, -1) {
		depth := len(row[1]) / 2
		require.LessOrEqual(t, depth, len(parents), "%s is indented too far", row[2])
		parents = append(parents[:depth], row[2])
		dir := path.Join(parents...)
		require.DirExists(t, filepath.Join(repository, dir))
		listed[dir] = true
	}
	for _, top := range []string{"agent", "cluster", "manager", "proxy", "webui"} {
		require.NoError(t, fs.WalkDir(root, top, func(file string, _ fs.DirEntry, err error) error {
			if name := path.Base(file); name == "testdata" || name == "node_modules" {
				return fs.SkipDir
			}
			if path.Ext(file) == ".go" {
				require.True(t, listed[path.Dir(file)], "the package map lacks %s", path.Dir(file))
			}
			return err
		}))
	}
}
