// Package released compares Kiosc's public interface with what its releases offered.
//
// testdata has a directory per release, with a file per kind of interface. The TestReleased tests write these files
// when they run on a release's source with RECORD_RELEASE set; see docs/internals/CONTRIBUTING.md. Additions always
// pass, and recording never removes an entry.
package released

import (
	"embed"
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

//go:embed testdata
var recorded embed.FS

// List maps a group (such as a route) and a name (such as a field) to properties that clients rely on (such as a type),
// separated by spaces.
type List map[string]map[string]string

// Add adds an entry, or further properties to an existing one. Empty properties are dropped.
func (l List) Add(group, name string, properties ...string) {
	if l[group] == nil {
		l[group] = make(map[string]string)
	}
	all := strings.Fields(l[group][name] + " " + strings.Join(properties, " "))
	slices.Sort(all)
	l[group][name] = strings.Join(slices.Compact(all), " ")
}

// If returns the property if the condition holds, and "" otherwise.
func If(condition bool, property string) string {
	if condition {
		return property
	}
	return ""
}

// Without returns the entries and properties of l that other lacks.
func (l List) Without(other List) List {
	rest := List{}
	for group, names := range l {
		for name, properties := range names {
			present, exists := other[group][name]
			lacking := slices.DeleteFunc(strings.Fields(properties), func(property string) bool {
				return slices.Contains(strings.Fields(present), property)
			})
			if !exists || len(lacking) > 0 {
				rest.Add(group, name, lacking...)
			}
		}
	}
	return rest
}

// Check fails the test if current lacks anything that a release recorded for this kind of interface. If RECORD_RELEASE
// is set and nothing is lacking, it records the additions under that name.
func Check(t *testing.T, kind string, current List) {
	t.Helper()
	files, err := fs.Glob(recorded, "testdata/*/"+kind+".json")
	require.NoError(t, err)
	recording, added := os.Getenv("RECORD_RELEASE"), current
	require.True(t, len(files) > 0 || recording != "", "no release has recorded its %s", kind)
	for _, file := range files {
		raw, err := recorded.ReadFile(file)
		require.NoError(t, err)
		var list List
		require.NoError(t, json.Unmarshal(raw, &list), file)
		release := path.Base(path.Dir(file))
		if lost := list.Without(current); len(lost) > 0 {
			t.Errorf("release %s offered these %s; restore them alongside whatever replaces them:\n%s", release, kind,
				encode(t, lost))
		}
		if release != recording {
			added = added.Without(list)
		}
	}
	if recording == "" || t.Failed() || len(added) == 0 {
		return
	}
	source, err := exec.Command("go", "list", "-f", "{{.Dir}}", "kiosc/deploy/testbed/released").Output()
	require.NoError(t, err)
	dir := filepath.Join(strings.TrimSpace(string(source)), "testdata", recording)
	require.NoError(t, os.MkdirAll(dir, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, kind+".json"), encode(t, added), 0o644))
}

func encode(t *testing.T, l List) []byte {
	raw, err := json.MarshalIndent(l, "", "  ")
	require.NoError(t, err)
	return append(raw, '\n')
}
