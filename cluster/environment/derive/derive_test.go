package derive_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/bundle"
	"kiosc/cluster/environment"
	"kiosc/cluster/environment/derive"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/oci"
)

type files map[string]string

func (f files) index(t *testing.T) bundle.Index {
	var entries []bundle.File
	for name, text := range f {
		entries = append(entries, bundle.File{Path: name, Size: int64(len(text)),
			Digest: oci.BlobOf([]byte(text)).Digest})
	}
	index, err := bundle.NewIndex(entries)
	require.NoError(t, err)
	return index
}

func (f files) plan(t *testing.T, main, framework string) (environment.Plan, error) {
	return derive.Plan(f.index(t), func(file bundle.File) ([]byte, error) { return []byte(f[file.Path]), nil }, main,
		strings.Fields(framework))
}

// generated returns a directory of testdata. uv, Poetry and renv have written its lock files.
func generated(name string, more files) files {
	f := files{}
	paths, _ := filepath.Glob(filepath.Join("testdata", name, "*"))
	for _, path := range paths {
		text, _ := os.ReadFile(path)
		f[filepath.Base(path)] = string(text)
	}
	maps.Copy(f, more)
	return f
}

// example is a folder with its plan.
type example struct {
	name            string
	files           files
	main, framework string
	// packages are as in describe. interpreter is "VERSION from ORIGIN", and empty for the default.
	packages, interpreter string
	// warnings has a part of each warning, in their order.
	warnings []string
	check    func(*testing.T, environment.Plan)
}

// describe writes "?" after a package from the code, "!" after one of the runtime, and a constraint in parentheses.
func describe(plan environment.Plan) string {
	var words []string
	for _, r := range plan.Requirements {
		word := r.Name
		if r.Ecosystem != plan.Language {
			word = string(r.Ecosystem) + ":" + word
		}
		if len(r.Extras) > 0 {
			word += "[" + strings.Join(r.Extras, ",") + "]"
		}
		if r.Version != "" {
			word += "==" + r.Version
		}
		word += r.Range + map[string]string{environment.FromCode: "?", environment.FromRuntime: "!"}[r.Origin]
		if r.URL != "" {
			word += "@" + r.URL
		}
		if r.Constraint {
			word = "(" + word + ")"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

func named(t *testing.T, plan environment.Plan, name string) environment.Requirement {
	i := slices.IndexFunc(plan.Requirements, func(r environment.Requirement) bool { return r.Name == name })
	require.GreaterOrEqual(t, i, 0, name)
	return plan.Requirements[i]
}

func (e *example) verify(t *testing.T, f files) {
	plan, err := f.plan(t, e.main, e.framework)
	require.NoError(t, err)
	assert.Equal(t, strings.Join(strings.Fields(e.packages), " "), describe(plan))
	want := e.interpreter
	if want == "" {
		want = map[environment.Ecosystem]string{environment.Python: "3.12", environment.R: "4.4"}[plan.Language] +
			" from default"
	}
	assert.Equal(t, want, plan.Interpreter.Version+" from "+plan.Interpreter.Origin)
	warnings := msg.Strings(plan.Warnings)
	require.Len(t, warnings, len(e.warnings))
	for i, part := range e.warnings {
		assert.Contains(t, warnings[i], part)
	}
	if e.check != nil {
		e.check(t, plan)
	}
}

func allExamples() []example { return slices.Concat(pythonExamples(), condaExamples(), rExamples()) }

func TestPlan(t *testing.T) {
	for _, e := range allExamples() {
		t.Run(e.name, func(t *testing.T) { e.verify(t, e.files) })
	}
}

func TestPlanOfFilesFromWindows(t *testing.T) {
	for _, e := range allExamples() {
		withMark, wide := files{}, files{}
		for name, text := range e.files {
			withMark[name] = "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n")
			var encoded []byte
			for _, unit := range utf16.Encode([]rune(withMark[name])) {
				encoded = append(encoded, byte(unit), byte(unit>>8))
			}
			wide[name] = string(encoded)
		}
		t.Run(e.name, func(t *testing.T) {
			e.verify(t, withMark)
			e.verify(t, wide)
		})
	}
}

func TestInvalidFolders(t *testing.T) {
	pip := func(text string) files { return files{"requirements.txt": text} }
	conda := func(text string) files { return files{"environment.yml": "dependencies:\n" + text} }
	renv := func(record string) files { return files{"renv.lock": `{"Packages": {"pkg": {` + record + `}}}`} }
	var many strings.Builder
	for i := range 4000 {
		fmt.Fprintf(&many, "package%d\n", i)
	}
	for _, c := range []struct {
		files      files
		main, want string
	}{
		{pip("a\n\npip install b"), "app.py", "requirements.txt, line 3: A requirement is invalid"},
		{pip("a=1.0"), "app.py", "line 1: A requirement is invalid"},
		{pip("a==1.0 2"), "app.py", "line 1: A requirement is invalid"},
		{pip("a==1\nA==2"), "app.py", "line 2: The version or source of a contradicts"},
		{pip("a==1\na>=2"), "app.py", "line 2: The version or source of a contradicts"},
		{pip("a; os_name == 'x' --pre"), "app.py", "marker of a is invalid"},
		{pip("a[--x]"), "app.py", "extra of a is invalid"},
		{pip("a==1 --hash=secret"), "app.py", "hash of a is invalid"},
		{pip("-r ../other.txt"), "app.py", "line 1: The included file is not in the folder"},
		{pip("-r https://me:secret@example.org/r.txt"), "app.py", "not in the folder"},
		{pip("-e ../library"), "app.py", "path of a package is not in the folder"},
		{pip("git+ssh://me:secret@example.org/a.git"), "app.py", "The URL is not supported"},
		{pip("a @ git+https://me:secret@example.org/a@--upload-pack=x"), "app.py", "The URL is not supported"},
		{pip("-i https://secret:${TOKEN}@example.org"), "app.py", "The URL has a variable"},
		{pip("@EXPLICIT\n"), "app.py", "conda env export"},
		{pip("a\x00b"), "app.py", "Save it as UTF-8"},
		{pip(many.String()), "app.py", "up to 3000 packages"},
		{pip(strings.Repeat("io\n", 40_000)), "app.py", "up to 3000 packages"},
		{files{"pyproject.toml": "[project]\nurl = secret"}, "app.py", "pyproject.toml, line 2: The TOML is invalid"},
		{files{"pyproject.toml": "a = " + strings.Repeat("[", 500_000)}, "app.py", "The TOML is invalid"},
		{files{"pyproject.toml": strings.Repeat(" ", 2<<20)}, "app.py", "larger than 1"},
		{files{"app.py": "\n# /// script\n# dependencies = a\n# ///\n"}, "app.py", "app.py, line 3: The TOML"},
		{files{"uv.lock": strings.Repeat("a=1\n", 10_000)}, "app.py", "too many keys"},
		{files{"uv.lock": "a={" + strings.Repeat("a=1,", 10_000) + "b=1}"}, "app.py", "too many keys"},
		{files{"uv.lock": "version = 2"}, "app.py", "uv export"},
		{files{".python-version": "2.7"}, "app.py", "Python 2.7 is not supported"},
		{files{".python-version": "3.11", "runtime.txt": "python-3.10"}, "app.py",
			".python-version, line 1: Python 3.11 contradicts Python 3.10 in runtime.txt"},
		{files{".python-version": "3.9", "pyproject.toml": "[project]\nrequires-python = '>=3.10'"}, "app.py",
			"Python 3.9 contradicts Python >=3.10 in pyproject.toml"},
		{conda("  - a\n - secret: ["), "app.py", "The YAML is invalid"},
		{conda("  - a\n  - --force"), "app.py", "environment.yml, line 3: A Conda package is invalid"},
		{conda("  - a b c d"), "app.py", "line 2: A Conda package is invalid"},
		{conda("  - {a: b}"), "app.py", "neither a package nor a pip: list"},
		{conda("  - file:///secret::a"), "app.py", "The URL is not supported"},
		{files{"renv.lock": "{\n<<<<<<< secret"}, "app.R", "renv.lock, line 2: The JSON is invalid"},
		{renv(`"Version": "1'); q('"`), "app.R", "version of pkg is invalid"},
		{renv(`"Version": "1.0", "Source": "Local"`), "app.R", "Put pkg_1.0.tar.gz in renv/cellar"},
		{renv(`"Source": "GitHub", "RemoteUsername": "a", "RemoteRepo": "b", "RemoteRef": "--x"`), "app.R", "revision"},
		{renv(`"Source": "git", "RemoteUrl": "ext::sh secret"`), "app.R", "The URL is not supported"},
		{files{"DESCRIPTION": "Package: ab\nImports: DT\n  shiny"}, "app.R", "line 2: A package is invalid"},
		{files{"install.R": "\ninstall.packages('a b')"}, "app.R", "install.R, line 2: A package name is invalid"},
		{files{"install.R": `BiocManager::install("limma", version = "3.18")`, "runtime.txt": "r-4.4"}, "app.R",
			"R 4.4 contradicts R >=4.3,<4.4 in install.R"},
	} {
		_, err := c.files.plan(t, c.main, "")
		require.ErrorContains(t, err, c.want)
		assert.Equal(t, fault.Invalid, fault.CodeOf(err))
		assert.NotContains(t, err.Error(), "secret")
	}
	_, err := files{"app.py": ""}.plan(t, "app.py", "python:--pre")
	assert.ErrorContains(t, err, "The install command")
}

func TestReadErrorIsNotTheUsersFault(t *testing.T) {
	broken := errors.New("disk failure")
	for _, name := range []string{"app.py", "requirements.txt"} {
		_, err := derive.Plan(files{name: "a"}.index(t), func(bundle.File) ([]byte, error) { return nil, broken },
			"app.py", nil)
		assert.ErrorIs(t, err, broken)
	}
}

func TestDigestChangesOnlyWithThePackages(t *testing.T) {
	digest := func(main string, f files) string {
		plan, err := f.plan(t, main, "")
		require.NoError(t, err)
		return plan.Digest()
	}
	python := digest("app.py", files{"app.py": "import numpy, Bio"})
	assert.Equal(t, python, digest("app.py", files{"app.py": "import os, b\nimport Bio.Seq", "b.py": "import numpy"}))
	assert.NotEqual(t, python, digest("app.py", files{"app.py": "import numpy, Bio, scipy"}))
	r := digest("app.R", files{"app.R": "library(DT); library(ggplot2)"})
	assert.Equal(t, r, digest("app.R", files{"app.R": "ggplot2::aes(); library(stats)", "R/a.R": "require(DT)"}))
	assert.NotEqual(t, r, digest("app.R", files{"app.R": "library(DT)"}))
}

func TestUnused(t *testing.T) {
	index := files{"requirements.txt": "", "Pipfile": "", "app/environment.yml": "", "www/manifest.json": "",
		"Dockerfile": "", "app.py": ""}.index(t)
	assert.Equal(t, []string{"Pipfile", "app/environment.yml"}, derive.Unused(index, "requirements.txt"))
}

// Damaged files give a user's error or a repeatable plan whose values are single words that are no options.
func TestDamagedFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(43, 1))
	pieces := []string{"", "\n", " ", " --x ", "'", `"`, "(", ")", "[", "]", "{", `\`, "#", "@", "::", ";", "$(x)",
		"../",
		"\xff", "=", "*", ",", "|", "^", "99999999999999999999", "<-", "function(", "-"}
	for _, e := range allExamples() {
		names := slices.Sorted(maps.Keys(e.files))
		for range 60 {
			f := maps.Clone(e.files)
			for range 1 + random.IntN(3) {
				name := names[random.IntN(len(names))]
				from := random.IntN(len(f[name]) + 1)
				to := min(from+[]int{0, 1, 5, 1 << 20}[random.IntN(4)], len(f[name]))
				f[name] = f[name][:from] + pieces[random.IntN(len(pieces))] + f[name][to:]
			}
			plan, err := f.plan(t, e.main, e.framework)
			if err != nil {
				require.Equal(t, fault.Invalid, fault.CodeOf(err), "%v: %q", err, f)
				continue
			}
			again, _ := f.plan(t, e.main, e.framework)
			require.Equal(t, plan, again, "%q", f)
			for _, word := range wordsOf(plan) {
				require.False(t, strings.HasPrefix(word, "-") ||
					strings.ContainsAny(word, " \n'\"$`;\\()"), "%q: %q", word, f)
			}
		}
	}
}

func wordsOf(plan environment.Plan) []string {
	words := append([]string{plan.Interpreter.Version, plan.Interpreter.Range, plan.Bioconductor}, plan.Channels...)
	for _, r := range plan.Requirements {
		words = slices.Concat(words, []string{r.Name, r.Version, r.Range, r.URL, r.Repository, r.Build}, r.Extras,
			r.Hashes,
			slices.Collect(maps.Values(r.Remote)))
	}
	for _, r := range plan.Repositories {
		words = append(words, r.Name, r.URL)
	}
	return words
}
