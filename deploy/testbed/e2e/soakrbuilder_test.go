//go:build e2e && soak

package e2e_test

import (
	"encoding/json"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/environment"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

// rBuilder runs the builder without a site, so that a test can give it any plan.
type rBuilder struct {
	*testing.T
	*mirror.Server
	cran, deps, cache string
}

func newRBuilder(t *testing.T) *rBuilder {
	b := &rBuilder{T: t, Server: mirror.Start(t)}
	b.cran = strings.Replace(b.URL, "://", "://reader:"+mirrorPassword+"@", 1) + mirror.CRAN
	b.deps, b.cache = b.volume(), b.volume()
	return b
}

func (b *rBuilder) volume() string {
	out, err := exec.Command("docker", "volume", "create").Output()
	require.NoError(b, err)
	name := strings.TrimSpace(string(out))
	b.Cleanup(func() { assert.NoError(b, exec.Command("docker", "volume", "rm", name).Run()) })
	return name
}

func (b *rBuilder) run(flags []string, command ...string) (string, error) {
	out, err := exec.Command("docker", slices.Concat([]string{"run", "--rm"}, flags,
		[]string{environment.BaseRepository + ":" + environment.BaseTag}, command)...).CombinedOutput()
	return string(out), err
}

// build returns the log, and the failure if there is one.
func (b *rBuilder) build(input environment.Build) (log string, failure *environment.Failure) {
	dir := b.TempDir()
	encoded, err := json.Marshal(input)
	require.NoError(b, err)
	require.NoError(b, os.WriteFile(filepath.Join(dir, filepath.Base(environment.BuildFile)), encoded, 0o644))
	log, err = b.run([]string{"-v", testbed.Binary(b) + ":/kiosc:ro", "-v", dir + ":/kiosc-install",
		"-v", b.deps + ":/kiosc-deps", "-v", b.cache + ":" + environment.CacheDir,
		"-e", environment.CondaVariable + "=" + b.URL + mirror.Conda,
		"-e", environment.PythonIndexVariable + "=" + b.URL + mirror.PythonIndex,
		"-e", environment.BioconductorVariable + "=" + b.URL + mirror.Bioconductor,
		"-e", environment.CRANVariable + "=" + b.cran,
	}, "sh", "-c", "rm -rf /kiosc-deps/*; /kiosc --helper-mode="+environment.BuilderMode)
	require.NotContains(b, log, mirrorPassword)
	if err != nil {
		encoded, err = os.ReadFile(filepath.Join(dir, filepath.Base(environment.FailureFile)))
		require.NoError(b, err, log)
		require.NoError(b, json.Unmarshal(encoded, &failure))
	}
	return log, failure
}

// inApp runs a script as an app does: offline, as another user, and with a read-only environment.
func (b *rBuilder) inApp(script string) string {
	out, err := b.run([]string{"--network", "none", "-u", "1234", "-w", "/tmp", "-v", b.deps + ":/kiosc-deps:ro"},
		"/kiosc-deps/"+environment.RunFile, "sh", "-c", script)
	require.NoError(b, err, out)
	return out
}

func (b *rBuilder) frozen() (f *environment.Frozen) {
	require.NoError(b, json.Unmarshal([]byte(b.inApp("cat /kiosc-deps/"+environment.FrozenFile)), &f))
	return f
}

// archive returns a source package that is in no repository of a plan.
func (b *rBuilder) archive(name string) []byte {
	b.AddRPackage("/unlisted", textPackage(name, "1.0"))
	response, err := http.Get(b.URL + "/unlisted/src/contrib/" + name + "_1.0.tar.gz")
	require.NoError(b, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	require.NoError(b, err)
	return content
}

// serveGit publishes a package as the repository /tools.git.
func (b *rBuilder) serveGit(name string) {
	dir := b.TempDir()
	cmd := exec.Command("sh", "-ec", `tar -xz; git init -q; git add .
		git -c user.name=Test -c user.email=test@example.org commit -qm Start; git update-server-info`)
	cmd.Dir, cmd.Stdin = dir, strings.NewReader(string(b.archive(name)))
	out, err := cmd.CombinedOutput()
	require.NoError(b, err, "%s", out)
	files := os.DirFS(filepath.Join(dir, ".git"))
	require.NoError(b, fs.WalkDir(files, ".", func(path string, _ fs.DirEntry, err error) error {
		if content, err := fs.ReadFile(files, path); err == nil {
			b.AddFile("/tools.git/"+path, content)
		}
		return err
	}))
}

func textPackage(name, version string, needs ...string) mirror.Package {
	return mirror.Package{Name: name, Version: version, Needs: needs,
		Files: map[string]string{"R/text.R": "text <- function() '" + name + " " + version + "'\n"}}
}

// rPlan takes requirements such as "CRAN/name@1.0". A question mark stands for a name in the code.
func rPlan(requirements ...string) environment.Plan {
	plan := environment.Plan{Language: environment.R, Interpreter: environment.Interpreter{Version: "4.5.0", Pinned: true}}
	for _, text := range requirements {
		r := environment.Requirement{Ecosystem: environment.R, Origin: "renv.lock"}
		if repository, rest, ok := strings.Cut(text, "/"); ok {
			r.Repository, text = repository, rest
		}
		if name, ok := strings.CutSuffix(text, "?"); ok {
			r.Origin, text = environment.FromCode, name
		}
		r.Name, r.Version, _ = strings.Cut(text, "@")
		plan.Requirements = append(plan.Requirements, r)
	}
	return plan
}

// The packages outside conda-forge are stand-ins. R, the compilers and libxml2 are real.
func TestSoak_RBuilder(t *testing.T) {
	b := newRBuilder(t)
	b.AddRPackage(mirror.CRAN, mirror.Package{Name: "xmlish", Version: "1.0-1", Files: map[string]string{
		"DESCRIPTION":  "Package: xmlish\nVersion: 1.0-1\nSystemRequirements: libxml2-dev (deb)\n",
		"NAMESPACE":    "useDynLib(xmlish)\nexport(text)\n",
		"R/text.R":     "built <- Sys.getenv('CRAN')\ntext <- function() paste0('xmlish ', .C('n', 0L)[[1]], built)\n",
		"src/Makevars": "PKG_CFLAGS = `pkg-config --cflags libxml-2.0`\nPKG_LIBS = `pkg-config --libs libxml-2.0`\n",
		"src/n.c":      "#include <libxml/parser.h>\nvoid n(int *n) { *n = xmlStrlen(BAD_CAST \"abc\"); }\n"}})
	b.AddRPackage(mirror.CRAN, textPackage("xmlish", "2.0"))
	b.AddRPackage(mirror.CRAN, textPackage("generics", "0.0.1")) // older than any binary
	b.AddRPackage(mirror.CRAN, textPackage("loose", "1.0", "R6 (>= 2.5)"))
	b.AddRPackage(mirror.CRAN, mirror.Package{Name: "broken", Version: "1.0",
		Files: map[string]string{"src/a.c": "#include <absent.h>\n"}})
	b.AddRPackage("/lab", textPackage("brew", "1.0-10", "loose")) // conda-forge has CRAN's package of this version
	b.AddRPackage(mirror.BioconductorRelease("3.22"), textPackage("BioSource", "1.0"))
	b.AddRPackage(mirror.Bioconductor+"/packages/3.22/data/annotation", textPackage("Bio.db", "1.0"))
	b.AddConda("bioconda", mirror.Package{Name: "bioconductor-data-packages", Version: "1"})
	b.AddConda("bioconda", mirror.Package{Name: "bioconductor-bio.db", Version: "1.0",
		Needs: []string{"bioconductor-data-packages"},
		Files: map[string]string{"bin/.bioconductor-bio.db-post-link.sh": "exit 1"}})
	b.AddConda("bioconda", mirror.Package{Name: "bioconductor-biobinary", Version: "1.0",
		Needs: []string{"bioconductor-bio.db", "r-generics"},
		Files: map[string]string{"lib/R/library/BioBinary/DESCRIPTION": "Package: BioBinary\nVersion: 1.0\n"}})
	b.AddFile("/api/repos/lab/hub/tarball/c0ffee", b.archive("hub"))
	b.serveGit("cloned")

	plan := rPlan("CRAN/xmlish@1.0-1", "CRAN/generics@0.0.1", "CRAN/bitops@1.0-9", "lab/brew@1.0-10", "BioSource",
		"BioBinary?", "absent?", "broken?", "vendored@1.0", "hub@1.0", "tools.git")
	plan.Repositories = []environment.Repository{{Ecosystem: environment.R, Name: "lab", URL: b.URL + "/lab"}}
	plan.Files = map[string][]byte{"vendored.tar.gz": b.archive("vendored")}
	plan.Requirements[8].URL = "vendored.tar.gz"
	plan.Requirements[9].Remote = map[string]string{"RemoteType": "github", "RemoteHost": b.URL + "/api",
		"RemoteUsername": "lab", "RemoteRepo": "hub", "RemoteSha": "c0ffee"}
	plan.Requirements[10].Remote = map[string]string{"RemoteType": "git", "RemoteUrl": b.URL + "/tools.git",
		"RemoteSubdir": "cloned"}
	log, failure := b.build(environment.Build{Plan: plan})
	require.Nil(t, failure, log)
	assert.Regexp(t, `Skipped broken: .*built from source.*absent.h: No such file`, log)

	first := b.frozen()
	sources := make(map[string]string)
	for _, p := range first.Packages {
		sources[p.Name] = p.Source
	}
	for name, want := range map[string]string{"xmlish": "CRAN", "generics": "CRAN", "r-generics": "", "brew": "lab",
		"r-bitops": "conda-forge", "r-r6": "conda-forge", "BioSource": "Bioconductor", "Bio.db": "Bioconductor",
		"bioconductor-biobinary": "bioconda", "bioconductor-bio.db": "", "broken": "", "git": ""} {
		assert.Equal(t, want, sources[name], name)
	}
	assert.Equal(t, []environment.Note{
		{Kind: environment.OtherInterpreter, Subjects: []string{"R 4.5.0", "R " + first.Version}},
		{Kind: environment.SkippedPackage, Subjects: []string{"absent"}},
		{Kind: environment.UnusablePackage, Subjects: []string{"broken"}}}, first.Notes)

	const app = `echo 'source("renv/activate.R"); options(own = "profile")' >.Rprofile; Rscript -e '
		install.packages("brew"); library(MASS); png("a.png"); plot(1, main = "µ"); invisible(dev.off())
		for (p in c("xmlish", "generics", "brew", "loose", "Bio.db", "vendored", "hub", "cloned"))
			cat(asNamespace(p)$text(), "")
		cat(getOption("own"), nchar("µ"), format(.POSIXct(0), "%H", tz = "Europe/Berlin"), file.size("a.png") > 0)'`
	const want = "xmlish 3 generics 0.0.1 brew 1.0-10 loose 1.0 Bio.db 1.0 vendored 1.0 hub 1.0 cloned 1.0 " +
		"profile 1 01 TRUE"
	assert.Contains(t, b.inApp(app), want)

	b.AddRPackage(mirror.CRAN, textPackage("loose", "2.0"))
	plan.Requirements = slices.Delete(plan.Requirements, 7, 8)
	log, failure = b.build(environment.Build{Plan: plan, Previous: first, KeepAll: true})
	require.Nil(t, failure, log)
	assert.NotContains(t, log, "from source")
	assert.Equal(t, first.Packages, b.frozen().Packages)
	assert.Contains(t, b.inApp(app), want)
}

func TestSoak_RBuilderFailures(t *testing.T) {
	b := newRBuilder(t)
	b.AddRPackage(mirror.CRAN, textPackage("future.only", "1.0", "R (>= 9.1)"))
	b.AddRPackage(mirror.CRAN, textPackage("moved", "2.0"))
	explain := func(input environment.Build) string {
		log, failure := b.build(input)
		require.NotNil(t, failure, log)
		return failure.Text().String() + " " + failure.Detail
	}
	assert.Contains(t, explain(environment.Build{Plan: rPlan("CRAN/R6@2.5.99", "typo")}), "the package R6 2.5.99, typo.")
	assert.Contains(t, explain(environment.Build{Plan: rPlan("future.only")}), "future.only 1.0 needs R >=9.1")
	assert.Contains(t, explain(environment.Build{Plan: rPlan("moved?"), KeepAll: true, Previous: &environment.Frozen{
		Packages: []environment.Package{{Ecosystem: environment.R, Name: "moved", Version: "1.0", Source: "CRAN"}}}}),
		"cannot be kept: moved 1.0")
	b.cran = "http://127.0.0.1:1"
	assert.Regexp(t, "127.0.0.1:1 is unreachable.*KIOSC_CRAN_URL.*Looking for moved",
		explain(environment.Build{Plan: rPlan("moved")}))
}
