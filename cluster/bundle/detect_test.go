package bundle_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/oci"
)

// detectIn returns the matches for files with their content, and how many files were read.
func detectIn(t *testing.T, files map[string]string, runtimes ...bundle.Runtime) ([]bundle.Match, int, error) {
	var list []bundle.File
	for name, text := range files {
		list = append(list, bundle.File{Path: name, Size: int64(len(text)), Digest: oci.BlobOf([]byte(text)).Digest})
	}
	index, err := bundle.NewIndex(list)
	require.NoError(t, err)
	reads := 0
	matches, err := bundle.Detect(runtimes, index, func(f bundle.File) ([]byte, error) {
		reads++
		return []byte(files[f.Path]), nil
	})
	return matches, reads, err
}

func TestDetect_MatchesNamesAndText(t *testing.T) {
	for _, c := range []struct {
		rule, file, text string
		matches          bool
	}{
		{"app.R", "APP.r", "", true},
		{"./app.R\r\n# a comment", "app.R", "", true},
		{`"My Report.html"`, "my report.html", "", true},
		{"*.py", "src/app.py", "", false},
		{"*/*.py", "src/app.py", "", true},
		{"*.py", "._app.py", "", false},
		{"app.py", "app.py/inner", "", false},
		{"app.py f(x)", "app.py", "y = f(x)", true},
		{"app.py /^import x$/", "app.py", "\ufeffimport x\r\n", true},
		{"app.py /^import x$/", "app.py", "# import x\n", false},
		{"app.py /^hi$/", "app.py", "\xff\xfeh\x00i\x00\r\x00\n\x00\x00", true},
		{"app.py hi", "app.py", "\xe4 hi", true},
		{"app.py hi", "app.py", strings.Repeat(" ", bundle.HeadSize) + "hi", false},
		{"", "app.py", "", false},
		{"app.py\n[", "app.py", "", false},
	} {
		matches, _, err := detectIn(t, map[string]string{c.file: c.text}, bundle.Runtime{Name: "r", Rule: c.rule})
		require.NoError(t, err)
		require.Equal(t, c.matches, len(matches) == 1 && matches[0].MainFile == c.file, "%q on %s", c.rule, c.file)
	}
}

func TestDetect_RanksByPriorityThenScope(t *testing.T) {
	files := map[string]string{"a.py": "x", "b.py": "x", "app.R": "x"}
	python := bundle.Runtime{Name: "python", Scope: bundle.BuiltInScope, Rule: "*.py"}
	r := bundle.Runtime{Name: "r", Scope: bundle.BuiltInScope, Rule: "app.R"}
	own := bundle.Runtime{Name: "own", Scope: bundle.SiteScope, Rule: "*.R"}
	weak := bundle.Runtime{Name: "weak", Scope: bundle.ProjectScope, Rule: "99: * x"}
	matches, reads, err := detectIn(t, files, weak, python, r, own)
	require.NoError(t, err)
	require.Equal(t, []bundle.Match{{Runtime: "python", Files: []string{"a.py", "b.py"}},
		{Runtime: "own", Files: []string{"app.R"}, MainFile: "app.R"}}, matches)
	require.Zero(t, reads, "a line that cannot win reads nothing")
}

func TestDetect_IsBounded(t *testing.T) {
	files := make(map[string]string)
	for i := range 2000 {
		files[fmt.Sprintf("%04d.py", i)] = "text"
	}
	one := bundle.Runtime{Rule: "*.py missing\n*.py absent"}
	_, reads, err := detectIn(t, files, one)
	require.NoError(t, err)
	require.Equal(t, 32, reads)
	many := make([]bundle.Runtime, 2000)
	for i := range many {
		many[i].Rule = strings.Repeat("x", 190)
	}
	_, _, err = detectIn(t, files, many...)
	require.ErrorContains(t, err, "specify the template")
}

func TestCheckRule_ExplainsErrors(t *testing.T) {
	for rule, want := range map[string]string{
		"/app.py":                  "Start it with a path",
		"../app.py":                "Start it with a path",
		"[a":                       "Start it with a path",
		"50:":                      "Start it with a path",
		"0: app.py":                "priority from 1 to 999",
		"**/app.py":                "not supported",
		"app.py /(/":               "must be a regular expression",
		"app.py /a{999}/":          "simpler",
		`app.py /\pL/`:             "simpler",
		strings.Repeat("a\n", 33):  "up to 32 lines",
		strings.Repeat("abc", 100): "200 characters",
	} {
		require.ErrorContains(t, bundle.CheckRule(rule), want, rule)
	}
}
