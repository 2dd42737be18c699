package matrix_test

import (
	"bytes"
	"flag"
	"fmt"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "regenerate the package list in docs/internals/CONTRIBUTING.md")

const (
	repository = "../../.."
	module     = "kiosc"
)

// program is the imports of each package of Kiosc's program, by its directory. What only tests and tools import is left
// out.
func program(t *testing.T) map[string][]string {
	t.Helper()
	packages := make(map[string][]string)
	for waiting := []string{"."}; len(waiting) > 0; waiting = waiting[1:] {
		dir := waiting[0]
		if _, seen := packages[dir]; seen {
			continue
		}
		files, err := filepath.Glob(filepath.Join(repository, dir, "*.go"))
		require.NoError(t, err)
		imports := make(map[string]bool)
		for _, file := range files {
			if strings.HasSuffix(file, "_test.go") {
				continue
			}
			source, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.ImportsOnly)
			require.NoError(t, err)
			for _, spec := range source.Imports {
				name, err := strconv.Unquote(spec.Path.Value)
				require.NoError(t, err)
				imports[name] = true
			}
		}
		packages[dir] = slices.Sorted(maps.Keys(imports))
		for _, name := range packages[dir] {
			if own, is := strings.CutPrefix(name, module+"/"); is {
				waiting = append(waiting, own)
			}
		}
	}
	return packages
}

// drawing has a line for each level: packages that import only from lines below.
func drawing(packages map[string][]string) string {
	levels := make(map[string]int)
	var level func(dir string) int
	level = func(dir string) int {
		if _, known := levels[dir]; !known {
			highest := 0
			for _, name := range packages[dir] {
				if own, is := strings.CutPrefix(name, module+"/"); is {
					highest = max(highest, level(own)+1)
				}
			}
			levels[dir] = highest
		}
		return levels[dir]
	}
	var out strings.Builder
	for at := level("."); at >= 0; at-- {
		within := make(map[string][]string) // a directory's packages
		for dir := range packages {
			if levels[dir] == at {
				parent, name := path.Split(dir)
				within[parent] = append(within[parent], name)
			}
		}
		line := fmt.Sprintf("%2d", at)
		for _, parent := range slices.Sorted(maps.Keys(within)) {
			names := slices.Sorted(slices.Values(within[parent]))
			text := strings.Join(names, " ")
			if parent != "" {
				text = parent + "{" + strings.Join(names, " ") + "}"
			}
			text = strings.Replace(strings.Replace(text, "{"+names[0]+"}", names[0], 1), ".", "main.go", 1)
			if len(line)+len(text) > 110 {
				fmt.Fprintln(&out, line)
				line = "  "
			}
			line += "  " + text
		}
		fmt.Fprintln(&out, line)
	}
	return out.String()
}

// TestTheDrawingOfPackagesIsUpToDate holds docs/internals/CONTRIBUTING.md against the imports.
func TestTheDrawingOfPackagesIsUpToDate(t *testing.T) {
	const begin, end = "<!-- packages -->\n```\n", "```\n<!-- /packages -->"
	file := filepath.Join(repository, "docs", "internals", "CONTRIBUTING.md")
	page, err := os.ReadFile(file)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(page), begin)
	require.True(t, found)
	drawn, after, found := strings.Cut(rest, end)
	require.True(t, found)
	want := drawing(program(t))
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(before+begin+want+end+after), 0o644))
		return
	}
	require.Equal(t, want, drawn, "go test ./manager/managertest/matrix -run Drawing -update")
}

// TestImportsPointOneWay has the rules of docs/internals/CONTRIBUTING.md.
func TestImportsPointOneWay(t *testing.T) {
	below := func(name string, dirs ...string) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool {
			return name == dir || strings.HasPrefix(name, dir+"/")
		})
	}
	only := map[string][]string{ // what the packages of a directory may import of Kiosc
		"cluster": {"cluster"},
		"agent":   {"agent", "cluster"},
		"proxy":   {"cluster/backoff", "cluster/msg", "cluster/netio", "cluster/textfile", "cluster/wire"},

		"manager/external": {"cluster", "proxy"},
		"manager/control": {
			"cluster", "manager/auth", "manager/client", "manager/control", "manager/node/disk", "manager/service/site",
		},
		"manager/node": {
			"cluster", "manager/client", "manager/node", "manager/auth", "manager/control", "manager/service/site",
		},
		"manager/service": {
			"cluster", "manager/service", "manager/auth", "manager/client", "manager/locale", "manager/external",
			"manager/control/recorder", "manager/control/usage", "manager/node/health", "manager/web/markdown",
			"manager/control/bundlestore", "manager/control/operation",
		},
	}
	never := map[string][]string{
		"manager/api":       {"cluster/consensus", "cluster/wire", "agent", "webui"},
		"manager/rsconnect": {"cluster/consensus", "cluster/wire", "agent", "webui", "manager/api"},
		"webui":             {"cluster/consensus", "cluster/wire", "agent", "manager/api"},
		"manager/web":       {"agent", "webui", "manager/cli", "manager/settings"},

		"manager/control/dispatch": {"cluster/oci", "manager/control/imagecopy"},
	}
	alone := map[string]string{ // the one package that knows a library
		"github.com/docker/docker/client": "agent/engine",
		"github.com/hashicorp/raft":       "cluster/consensus",
		"github.com/go-ldap/ldap/v3":      "manager/external/ldap",
		"github.com/coreos/go-oidc/v3":    "manager/external/oidc",
		"github.com/wneessen/go-mail":     "manager/external/mail",
		"github.com/minio/minio-go/v7":    "cluster/blob/s3",
		"go.opentelemetry.io/otel":        "manager/external/tracing",
		"golang.org/x/crypto/acme":        "manager/web/acme",
	}
	known := make(map[string]bool)
	for dir, imports := range program(t) {
		for _, name := range imports {
			for library, owner := range alone {
				if below(name, library) {
					require.Equal(t, owner, dir, "%s is for one package", library)
					known[library] = true
				}
			}
			own, is := strings.CutPrefix(name, module+"/")
			if !is {
				continue
			}
			require.False(t, below(own, "deploy") && own != "deploy/import", "%s imports %s", dir, own)
			for part, allowed := range only {
				require.False(t, below(dir, part) && !below(own, allowed...), "%s imports %s", dir, own)
			}
			for part, forbidden := range never {
				require.False(t, below(dir, part) && below(own, forbidden...), "%s imports %s", dir, own)
			}
		}
	}
	require.Len(t, known, len(alone), "a library that nobody imports")
}

// instanceMode matches the names by which the model distinguishes instance modes, in Go and in templates.
var instanceMode = regexp.MustCompile(`\.(InPool|IsPool|Interchangeable|OnDemand|Replicated|SeatsPerInstance)\b|` +
	`Container\.(Primary|StandIn)\b|Spec(\(\))?\.(Mode|Instances)\b|\bspec\.(PerUser|Seats|Shared)\b`)

func TestPagesDoNotTestInstanceModes(t *testing.T) {
	for _, pattern := range []string{"webui/*.go", "webui/templates/*.html"} {
		files, err := filepath.Glob(filepath.Join(repository, pattern))
		require.NoError(t, err)
		require.NotEmpty(t, files)
		for _, file := range files {
			source, err := os.ReadFile(file)
			require.NoError(t, err)
			source = bytes.ReplaceAll(source, []byte("appstatus.OnDemand"), nil) // a status, not a mode
			if name := instanceMode.Find(source); name != nil && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s uses %s; add what the page needs to apps.PageView", file, name)
			}
		}
	}
}

// mentioned are files as developers' pages name them: links, and paths between backticks.
var mentioned = regexp.MustCompile("\\]\\(([^)#:]+)(?:#[^)]*)?\\)|`((?:[a-z0-9_.-]+/)+[a-z0-9_.-]*)`")

// TestDevelopersPagesNameRealFiles keeps docs/internals/CONTRIBUTING.md and the decisions from naming what has moved.
func TestDevelopersPagesNameRealFiles(t *testing.T) {
	pages, err := filepath.Glob(filepath.Join(repository, "docs", "internals", "decisions", "*.md"))
	require.NoError(t, err)
	for _, page := range append(pages, filepath.Join(repository, "docs", "internals", "CONTRIBUTING.md")) {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, found := range mentioned.FindAllStringSubmatch(string(text), -1) {
			file := filepath.Join(filepath.Dir(page), found[1])
			if found[1] == "" {
				file = filepath.Join(repository, found[2])
			}
			_, err := os.Stat(file)
			require.NoError(t, err, "%s in %s", found[0], filepath.Base(page))
		}
	}
}
