//go:build e2e && soak

package e2e_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/agent/helper"
	"kiosc/agent/volumefs"
	"kiosc/cluster/environment"
	"kiosc/cluster/spec"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// buildBench runs the builder without a site. conda-forge, micromamba and uv are real; the test defines the rest.
type buildBench struct {
	*mirror.Server
	t     *testing.T
	cache string
	// url is the mirror as the builder gets it, and env has more variables.
	url string
	env []string
}

// benchResult has the directories of a build.
type benchResult struct {
	t            *testing.T
	deps, output string
	frozen       environment.Frozen
	failure      environment.Failure
}

func newBuildBench(t *testing.T) *buildBench {
	m := mirror.Start(t)
	return &buildBench{Server: m, t: t, cache: t.TempDir(), url: m.URL}
}

func pythonBuild(requirements ...environment.Requirement) environment.Build {
	for i := range requirements {
		if requirements[i].Ecosystem == "" {
			requirements[i].Ecosystem = environment.Python
		}
	}
	return environment.Build{Plan: environment.Plan{Language: environment.Python,
		Interpreter: environment.Interpreter{Version: "3.12"}, Requirements: requirements}}
}

func (b *buildBench) try(build environment.Build) (benchResult, error) {
	r, input := benchResult{t: b.t, deps: b.t.TempDir()}, b.t.TempDir()
	require.NoError(b.t, os.Chmod(r.deps, 0o755))
	encoded, err := json.Marshal(build)
	require.NoError(b.t, err)
	require.NoError(b.t, os.WriteFile(filepath.Join(input, filepath.Base(environment.BuildFile)), encoded, 0o644))
	args := []string{"run", "--rm", "--cap-drop=ALL", "--memory=1g", fmt.Sprint("--user=", os.Getuid()),
		"-v", testbed.Binary(b.t) + ":" + helper.Binary + ":ro", "-v", r.deps + ":" + spec.DependenciesPath,
		"-v", input + ":" + filepath.Dir(environment.BuildFile), "-v", b.cache + ":" + environment.CacheDir,
		"-e", environment.CondaVariable + "=" + b.url + mirror.Conda,
		"-e", environment.PythonIndexVariable + "=" + b.url + mirror.PythonIndex}
	for _, variable := range b.env {
		args = append(args, "-e", variable)
	}
	args = append(args, environment.BaseRepository+":"+environment.BaseTag)
	output, err := exec.Command("docker", append(args, helper.Command(environment.BuilderMode)...)...).CombinedOutput()
	r.output = string(output)
	file, result := filepath.Join(r.deps, environment.FrozenFile), any(&r.frozen)
	if err != nil {
		file, result = filepath.Join(input, filepath.Base(environment.FailureFile)), &r.failure
	}
	content, readErr := os.ReadFile(file)
	require.NoError(b.t, readErr, r.output)
	require.NoError(b.t, json.Unmarshal(content, result))
	b.t.Log(r.output)
	return r, err
}

func (b *buildBench) build(build environment.Build) benchResult {
	b.t.Helper()
	r, err := b.try(build)
	require.NoError(b.t, err, r.output)
	require.NoError(b.t, volumefs.Seal(io.Discard, r.deps, "deps"))
	return r
}

func (b *buildBench) fails(build environment.Build, kind environment.FailureKind, words ...string) {
	b.t.Helper()
	r, err := b.try(build)
	require.Error(b.t, err)
	require.Equal(b.t, kind, r.failure.Kind, r.output)
	for _, word := range words {
		require.Contains(b.t, r.failure.Text().String(), word)
	}
}

// run executes a command as an app does: read-only, offline, and as a user without a name.
func (r benchResult) run(command ...string) string {
	r.t.Helper()
	output, err := exec.Command("docker", append([]string{"run", "--rm", "--network=none", "--user=4321", "-w", "/usr",
		"-v", r.deps + ":" + spec.DependenciesPath + ":ro", environment.BaseRepository + ":" + environment.BaseTag,
		spec.DependenciesPath + "/" + environment.RunFile}, command...)...).CombinedOutput()
	require.NoError(r.t, err, string(output))
	return strings.TrimSpace(string(output))
}

// has returns the version and the source of a package.
func (r benchResult) has(name string) (list []string) {
	for _, p := range r.frozen.Packages {
		if p.Name == name {
			list = append(list, p.Version, p.Source)
		}
	}
	return list
}

// addWheel returns the wheel's content.
func (b *buildBench) addWheel(name, version string, needs ...string) []byte {
	b.AddWheel(mirror.Package{Name: name, Version: version, Needs: needs,
		Files: map[string]string{name + ".py": "version = '" + version + "'"}})
	response, err := b.Client().Get(b.url + mirror.PythonIndex + "/" + name + "/" + name + "-" + version +
		"-py3-none-any.whl")
	require.NoError(b.t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	require.NoError(b.t, err)
	return content
}

// sourceProject needs no build dependency from an index. Its backend compiles source to a library that needs OpenMP.
func sourceProject(name, source string) map[string]string {
	return map[string]string{
		"pyproject.toml": "[build-system]\nrequires = []\nbuild-backend = 'backend'\nbackend-path = ['.']\n" +
			"[project]\nname = '" + name + "'\nversion = '1.0'\n",
		"code.c": source,
		"backend.py": strings.ReplaceAll(`import os, subprocess, zipfile
def build_wheel(directory, config_settings=None, metadata_directory=None):
    with zipfile.ZipFile(directory + "/NAME-1.0-py3-none-any.whl", "w") as z:
        z.writestr("NAME.py", "version = '1.0'")
        if os.path.getsize("code.c"):
            subprocess.check_call(["gcc", "-shared", "-fPIC", "-fopenmp", "-o", "NAME_c.so", "code.c"])
            z.write("NAME_c.so")
        z.writestr("NAME-1.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: NAME\nVersion: 1.0\n")
        z.writestr("NAME-1.0.dist-info/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        z.writestr("NAME-1.0.dist-info/RECORD", "".join(n + ",,\n" for n in z.namelist()))
    return "NAME-1.0-py3-none-any.whl"
`, "NAME", name),
	}
}

func (b *buildBench) addSource(name, source string) {
	var archive bytes.Buffer
	compressed := gzip.NewWriter(&archive)
	files := tar.NewWriter(compressed)
	for file, content := range sourceProject(name, source) {
		require.NoError(b.t, files.WriteHeader(&tar.Header{Name: name + "-1.0/" + file, Mode: 0o644,
			Size: int64(len(content))}))
		_, err := files.Write([]byte(content))
		require.NoError(b.t, err)
	}
	require.NoError(b.t, files.Close())
	require.NoError(b.t, compressed.Close())
	b.AddFile(mirror.PythonIndex+"/"+name+"/"+name+"-1.0.tar.gz", archive.Bytes())
}

// addGit serves a repository with Git's dumb protocol, and returns its commit.
func (b *buildBench) addGit(name string) string {
	dir := b.t.TempDir()
	for file, content := range sourceProject(name, "") {
		require.NoError(b.t, os.WriteFile(filepath.Join(dir, file), []byte(content), 0o644))
	}
	cmd := exec.Command("sh", "-c", "git init -q -b main && git add . && "+
		"git -c user.name=T -c user.email=t@example.org commit -qm first && "+
		"git update-server-info && git rev-parse HEAD")
	cmd.Dir = dir
	commit, err := cmd.Output()
	require.NoError(b.t, err)
	require.NoError(b.t, filepath.WalkDir(dir+"/.git", func(path string, entry os.DirEntry, err error) error {
		if content, err := os.ReadFile(path); err == nil {
			b.AddFile("/"+name+strings.TrimPrefix(path, dir+"/"), content)
		}
		return err
	}))
	return strings.TrimSpace(string(commit))
}

func TestSoakBuilder_KeepsVersions(t *testing.T) {
	b := newBuildBench(t)
	first := b.build(pythonBuild(environment.Requirement{Name: "flask", Version: "3.0.3"},
		environment.Requirement{Name: "click", Version: "8.1.7"},
		environment.Requirement{Name: "pywin32", Marker: `sys_platform == "win32"`}))
	require.False(t, slices.ContainsFunc(b.Requests(), func(path string) bool {
		return !strings.HasPrefix(path, mirror.Conda+"/conda-forge/")
	}), "conda-forge is enough: %v", b.Requests())

	next := pythonBuild(environment.Requirement{Name: "flask"}, environment.Requirement{Name: "six"})
	next.Previous, next.KeepAll = &first.frozen, true
	second := b.build(next)
	require.Subset(t, second.frozen.Packages, first.frozen.Packages)
	differences, _ := exec.Command("diff", "-rq", "--no-dereference", first.deps, second.deps).CombinedOutput()
	for line := range strings.Lines(string(differences)) {
		require.Regexp(t, `six|packages\.json|Only in `+second.deps, line)
	}
	require.NotContains(t, second.run("python", "-v", "-c", "import flask, six"), "bytecode is stale")

	next.Plan.Requirements[0].Range = ">=3.1"
	b.fails(next, environment.CannotKeep, "flask 3.0.3 → 3.1", "--update-packages")
}

func TestSoakBuilder_AllSources(t *testing.T) {
	const password = "not-for-the-app"
	m := mirror.New(t, mirror.Listen(t))
	open := m.Config.Handler
	m.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); given != password && !strings.Contains(r.URL.Path, ".git") {
			http.Error(w, "log in", http.StatusUnauthorized)
			return
		}
		open.ServeHTTP(w, r)
	})
	m.Start()
	b := &buildBench{Server: m, t: t, cache: t.TempDir(), url: strings.Replace(m.URL, "//", "//site:"+password+"@", 1)}
	b.AddConda("bioconda", mirror.Package{Name: "labtool", Version: "2.0",
		Files: map[string]string{"bin/labtool": "#!/bin/sh\necho $LAB\n",
			"etc/conda/activate.d/lab.sh": "export LAB=on\n"}})
	b.addWheel("labbase", "1.0")
	hash := fmt.Sprintf("sha256:%x", sha256.Sum256(b.addWheel("labgreet", "1.0", "labbase", "six")))
	b.addWheel("labgreet", "2.0")
	b.addWheel("labguess", "1.0")
	b.addWheel("blinker", "1.9.77")
	b.addWheel("tree", "7.0") // conda-forge's is a C program
	commit := b.addGit("labgit")
	git := "git+" + m.URL + "/labgit.git@main"
	build := pythonBuild(
		environment.Requirement{Ecosystem: environment.Conda, Name: "labtool"},
		environment.Requirement{Name: "blinker", Version: "1.9.77", Constraint: true},
		environment.Requirement{Name: "flask"},
		environment.Requirement{Name: "labfile", URL: "wheels/labfile-3.0-py3-none-any.whl"},
		environment.Requirement{Name: "labgit", URL: git, Unnamed: true},
		environment.Requirement{Name: "labgreet", Version: "1.0", Hashes: []string{hash}},
		environment.Requirement{Name: "labguess", Origin: environment.FromCode},
		environment.Requirement{Name: "six"},
		environment.Requirement{Name: "tree"})
	build.Plan.Files = map[string][]byte{"wheels/labfile-3.0-py3-none-any.whl": b.addWheel("labfile", "3.0")}
	build.Plan.ImportPaths = []string{".", "my src"}
	r := b.build(build)

	versions := `python -c "for m in 'labgreet labfile labgit tree blinker'.split(): print(__import__(m).version)"`
	require.Equal(t, "on 1.0 3.0 1.0 7.0 1.9.77 /usr:/usr/my src",
		r.run("sh", "-c", "touch ~/file && echo $(labtool) $("+versions+") $PYTHONPATH"))
	require.Equal(t, []string{"2.0", "bioconda"}, r.has("labtool"))
	require.Equal(t, []string{"1.9.77", "PyPI"}, r.has("blinker"))
	require.Equal(t, []string{"1.0", git + " commit " + commit}, r.has("labgit"))
	require.Contains(t, r.has("six"), "conda-forge")
	require.Equal(t, []environment.Note{{Kind: environment.SkippedPackage, Subjects: []string{"labguess"}}},
		r.frozen.Notes)
	require.NotContains(t, b.Requests(), mirror.PythonIndex+"/labguess/")
	leaks, _ := exec.Command("grep", "-rl", password, r.deps, b.cache).CombinedOutput()
	require.Empty(t, string(leaks))
	require.NotContains(t, r.output, password)

	b.addWheel("labbase", "2.0")
	build.Previous, build.KeepAll = &r.frozen, true
	require.Equal(t, r.frozen, b.build(build).frozen)
}

func TestSoakBuilder_SourceBuild(t *testing.T) {
	b := newBuildBench(t)
	b.addSource("labfast", "#include <omp.h>\nint threads(void) { return omp_get_max_threads() > 0; }\n")
	r := b.build(pythonBuild(environment.Requirement{Name: "labfast"}))
	require.Equal(t, "1", r.run("python", "-c",
		"import ctypes, labfast; print(ctypes.CDLL(labfast.__file__[:-3] + '_c.so').threads())"))
	require.Empty(t, r.has("gcc"))
	b.addSource("labbroken", "#include <absent.h>\n")
	b.fails(pythonBuild(environment.Requirement{Name: "labbroken"}), environment.CompileError, "labbroken")
}

func TestSoakBuilder_OldPinSelectsInterpreter(t *testing.T) {
	r := newBuildBench(t).build(pythonBuild(environment.Requirement{Name: "markupsafe", Version: "1.1.1"}))
	require.Equal(t, []string{"1.1.1", "conda-forge"}, r.has("markupsafe"))
	require.Equal(t, []environment.Note{{Kind: environment.OtherInterpreter,
		Subjects: []string{"Python 3.12", "Python " + r.frozen.Version}}}, r.frozen.Notes)
}

// TestSoakBuilder_MetadataWithoutVersion uses a Conda package whose own metadata has the version 0.0.0.
func TestSoakBuilder_MetadataWithoutVersion(t *testing.T) {
	r := newBuildBench(t).build(pythonBuild(environment.Requirement{Name: "shiny", Version: "1.4.0"}))
	require.Equal(t, []string{"1.4.0", "conda-forge"}, r.has("shiny"))
	require.Equal(t, "1.4.0", r.run("python", "-c", "import importlib.metadata as m; print(m.version('shiny'))"))
}

func TestSoakBuilder_PackageFailures(t *testing.T) {
	b := newBuildBench(t)
	b.addWheel("labbase", "1.0")
	b.addWheel("labbase", "2.0")
	b.addWheel("labgreet", "1.0", "labbase>=2")
	pin := func(name, version string, hashes ...string) environment.Requirement {
		return environment.Requirement{Name: name, Version: version, Hashes: hashes}
	}
	conda := func(name, version string) environment.Requirement {
		return environment.Requirement{Ecosystem: environment.Conda, Name: name, Version: version}
	}
	old := pythonBuild()
	old.Plan.Interpreter = environment.Interpreter{Version: "3.99", Pinned: true}
	b.fails(old, environment.NoInterpreter, "Python 3.99")
	b.fails(pythonBuild(conda("labnone", "")), environment.MissingPackage, "labnone")
	b.fails(pythonBuild(conda("flask", "2.0.3"), conda("werkzeug", "1.0.1")), environment.Conflict, "flask", "werkzeug")
	b.fails(pythonBuild(pin("flask", "2.0.3"), pin("werkzeug", "1.0.1")), environment.BinaryConflict, "flask", "werkzeug")
	b.fails(pythonBuild(pin("labbase", "3.0")), environment.MissingPackage, "labbase==3.0")
	b.fails(pythonBuild(pin("labbase", "1.0"), pin("labgreet", "1.0")), environment.Conflict,
		"labbase==1.0, labgreet==1.0")
	b.fails(pythonBuild(pin("labbase", "1.0", "sha256:"+strings.Repeat("0", 64))), environment.HashMismatch, "labbase")
	b.env = []string{environment.PythonIndexVariable + "=http://127.0.0.1:9/simple"}
	b.fails(pythonBuild(pin("labbase", "1.0")), environment.Unreachable, "127.0.0.1:9", environment.PythonIndexSetting)
}

func TestSoakBuilder_MirrorFailures(t *testing.T) {
	serve := func(start func(*mirror.Server), handler http.HandlerFunc) *buildBench {
		m := mirror.New(t, mirror.Listen(t))
		m.Config.Handler = handler
		start(m)
		return &buildBench{Server: m, t: t, cache: t.TempDir(), url: m.URL}
	}
	plain := func(m *mirror.Server) { m.Start() }
	refuse := func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }

	b := serve(plain, refuse)
	b.fails(pythonBuild(), environment.LoginRefused, b.URL, environment.CondaSetting)
	b.Close()
	b.fails(pythonBuild(), environment.Unreachable, b.URL, environment.CondaSetting, environment.ProxySetting)
	serve(plain, http.NotFound).fails(pythonBuild(), environment.IncompleteMirror, environment.CondaSetting)

	b = serve(plain, func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, ".zst") {
			w.WriteHeader(http.StatusNotFound)
		}
		fmt.Fprint(w, `{"packages": {"a-1-0.conda": {}}}`)
	})
	require.NoError(t, os.MkdirAll(b.cache+"/bin", 0o755))
	require.NoError(t, os.WriteFile(b.cache+"/bin/micromamba", []byte("#!/bin/sh\n"), 0o755))
	b.fails(pythonBuild(), environment.ToolChecksum, b.URL)

	b = serve(func(m *mirror.Server) { m.StartTLS() }, refuse)
	b.fails(pythonBuild(), environment.UntrustedCertificate, b.URL, "KIOSC_INSTALL_CA_FILE")
}
