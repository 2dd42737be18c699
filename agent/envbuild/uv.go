package envbuild

import (
	"bytes"
	"context"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/environment"
)

// oldestForUV is the oldest interpreter that uv can install packages for.
const oldestForUV = "3.6"

var uv = tool{"uv", map[string]toolFile{
	"linux-64": {"uv-0.11.2-h0f56927_0.conda",
		"3eccb34638bb0b098cd80fda1373e1c36c4558cd46f2c247ad606a3dfeaca042",
		"014b057a27dbb2b98f62db69def6a13673cfc4762eac2e75cfeb72bf96b05293"},
	"linux-aarch64": {"uv-0.11.2-he5ca43f_0.conda",
		"0443ec6d1d34f0ef50cc0775769afaf29aa899e4caea0700f7f047cbe064dd22",
		"76390f60954f8e4bf57d0392dc238ff17bb28fe6a3ed7c09999d83934a4a9a20"},
}}

// uvRun is the input of "uv pip install".
type uvRun struct {
	requirements, constraints, excluded []string
	// kept are the constraints for the versions of Build.Previous.
	kept      []string
	args, env []string
	// tools are the directories of the build tools that have been installed.
	tools []string
}

// complete verifies every declared requirement with uv, which installs those that Conda has not satisfied.
func (p *python) complete(ctx context.Context) error {
	if err := correctVersions(p.distributions(), p.conda.installed); err != nil {
		return err
	}
	before := p.distributions()
	if err := forgetBuildPaths(before); err != nil {
		return err
	}
	run, err := p.describe(before)
	if err != nil {
		return err
	}
	needed := slices.ContainsFunc(p.requirements, func(r *requirement) bool { return r.conda == "" && !r.Constraint })
	if old := compareVersions(p.version, oldestForUV) < 0; old && needed {
		return fail(environment.NoInterpreter, "", "uv for Python "+minorOf(p.version))
	} else if old || len(run.requirements) == 0 {
		return nil
	}
	// Conda has checked the dependencies with its own metadata, which is often corrected.
	if !needed && p.tryUV(ctx, run, "--no-index", "--no-deps") {
		return nil
	}
	if err := p.installWithUV(ctx, run); err != nil {
		return err
	}
	if err := p.freeze(before); err != nil {
		return fmt.Errorf("listing the Python packages: %w", err)
	}
	return p.addSystemLibraries(ctx)
}

func (p *python) describe(dists map[string]distribution) (*uvRun, error) {
	run := new(uvRun)
	for _, r := range p.requirements {
		name := pythonName(r.Name)
		_, known := dists[name]
		if r.conda != "" && !r.Constraint && !known && p.trustsBinary(r) {
			run.excluded = append(run.excluded, name)
			continue
		}
		line, err := p.line(r)
		if err != nil {
			return nil, err
		}
		if r.Constraint {
			run.constraints = append(run.constraints, line)
		} else {
			run.requirements = append(run.requirements, line)
		}
	}
	for name, d := range dists {
		if p.declaredInConda(name) || p.declaredInConda(renamed(name)) {
			run.constraints = append(run.constraints, name+"=="+d.version)
		}
	}
	for _, former := range p.previous(environment.Python) {
		if !slices.ContainsFunc(p.requirements, func(r *requirement) bool {
			return pythonName(r.Name) == former.Name && (r.URL+r.Version != "" || r.conda != "")
		}) && !strings.Contains(former.Source, "/") {
			run.kept = append(run.kept, former.Name+"=="+former.Version)
		}
	}
	return run, nil
}

// trustsBinary decides about a Conda package that has no metadata of the required name, so that uv cannot verify it.
// With the metadata of another name, it is a different project, unless the two names are known to be equivalent.
func (p *python) trustsBinary(r *requirement) bool {
	if r.optional() || renamed(pythonName(r.Name)) != "" {
		return true
	}
	installed, _ := p.conda.installed.find(r.conda)
	stem := strings.Join([]string{installed.Name, installed.Version, installed.Build}, "-")
	files, err := os.ReadFile(filepath.Join(prefix, "conda-meta", stem+".json"))
	return err == nil && !bytes.Contains(files, []byte(".dist-info")) && !bytes.Contains(files, []byte(".egg-info"))
}

// line returns a requirement for uv, and writes the archive that it refers to.
func (p *python) line(r *requirement) (string, error) {
	line, location := r.String(), p.withFormerCommit(r.URL)
	if content, ok := p.Plan.Files[r.URL]; ok {
		file := filepath.Join(workDir, "files", filepath.Clean("/"+r.URL))
		if err := writeFile(file, content, 0o644); err != nil {
			return "", err
		}
		location = (&url.URL{Scheme: "file", Path: file}).String()
	}
	if r.Unnamed {
		line = location
	} else if location != "" {
		line += " @ " + location
	}
	for _, hash := range r.Hashes {
		line += " --hash=" + hash
	}
	return line, nil
}

var gitURL = regexp.MustCompile(`^(git\+\w+://[^/]*/[^@#]*)[^#]*(#.*)?$`)

// withFormerCommit keeps a branch at the commit of the former environment.
func (p *python) withFormerCommit(location string) string {
	for _, former := range p.previous(environment.Python) {
		commit, same := strings.CutPrefix(former.Source, withoutLogins(location)+commitMark)
		if m := gitURL.FindStringSubmatch(location); same && m != nil {
			return m[1] + "@" + commit + m[2]
		}
	}
	return location
}

// installWithUV uses an index only if it must.
func (p *python) installWithUV(ctx context.Context, run *uvRun) error {
	if slices.ContainsFunc(run.requirements, func(line string) bool { return strings.Contains(line, "git+") }) {
		if err := p.addTools(ctx, run, "git"); err != nil {
			return err
		}
	}
	run.args = []string{"--compile-bytecode"}
	fromIndex := func(r *requirement) bool { return r.conda == "" && r.URL == "" && !r.Constraint }
	if !slices.ContainsFunc(p.requirements, fromIndex) && p.tryUV(ctx, run, "--no-index") {
		return nil
	}
	if err := p.installFromNamedIndexes(ctx, run); err != nil {
		return err
	}
	return p.retryUV(ctx, run)
}

// installFromNamedIndexes comes first, because a requirements file cannot bind a package to an index.
func (p *python) installFromNamedIndexes(ctx context.Context, run *uvRun) error {
	for _, index := range p.Plan.Repositories {
		part := *run
		part.requirements, part.args = nil, append([]string{"--no-deps"}, run.args...)
		part.env = append([]string{"UV_INDEX=", "UV_DEFAULT_INDEX=" + index.URL}, run.env...)
		for _, r := range p.requirements {
			if index.Ecosystem == environment.Python && r.Repository != "" && r.Repository == index.Name {
				line, err := p.line(r)
				if err != nil {
					return err
				}
				part.requirements = append(part.requirements, line)
			}
		}
		if len(part.requirements) > 0 {
			if err := p.retryUV(ctx, &part); err != nil {
				return err
			}
			run.tools = part.tools
		}
	}
	return nil
}

// retryUV repeats an installation as long as a tool or another version of a former package can help.
func (p *python) retryUV(ctx context.Context, run *uvRun) error {
	for {
		cmd, err := p.uv(ctx, run, "--index-strategy", "unsafe-first-match")
		if err != nil {
			return err
		}
		output, err := logged(cmd)
		if err == nil {
			return nil
		}
		count := len(run.kept)
		if strings.Contains(output, "No solution found") {
			run.kept = slices.DeleteFunc(run.kept, func(pin string) bool { return mentions(output, specName(pin)) })
		}
		switch {
		case len(run.kept) < count:
			logf("Trying again without the former versions of these packages")
			continue
		case strings.Contains(output, "Git executable not found") && !run.has("git"):
			err = p.addTools(ctx, run, "git")
		case strings.Contains(output, "The build backend returned an error") && !run.has("gcc"):
			logf("Trying again with compilers")
			err = p.addCompilers(ctx, run)
		default:
			return p.diagnose(ctx, output, err)
		}
		if err != nil {
			return err
		}
	}
}

func (r *uvRun) has(tool string) bool {
	return slices.ContainsFunc(r.tools, func(dir string) bool { return filepath.Base(filepath.Dir(dir)) == tool })
}

func (p *python) addTools(ctx context.Context, run *uvRun, specs ...string) error {
	dir, err := p.installTools(ctx, specs...)
	run.tools = append(run.tools, dir+"/bin")
	return err
}

func (p *python) addCompilers(ctx context.Context, run *uvRun) error {
	// The result must not need newer libraries than the environment has.
	version := ""
	if r, ok := p.conda.installed.find("libgcc"); ok {
		version = " <=" + r.Version
	}
	return p.addTools(ctx, run, "gcc"+version, "gxx", "make", "pkg-config")
}

// tryUV reports whether uv succeeds with these arguments.
func (p *python) tryUV(ctx context.Context, run *uvRun, args ...string) bool {
	cmd, err := p.uv(ctx, run, args...)
	if err != nil {
		return false
	}
	output, err := quietly(cmd)
	if err == nil {
		fmt.Print(output)
	}
	return err == nil
}

func (p *python) uv(ctx context.Context, run *uvRun, more ...string) (*exec.Cmd, error) {
	args := slices.Concat([]string{uv.path(), "pip", "install", "--no-config", "--python", prefix + "/bin/python",
		"--cache-dir", filepath.Join(environment.CacheDir, "uv"), "--link-mode", "copy"}, run.args, more)
	for flag, lines := range map[string][]string{
		"requirements": run.requirements,
		"constraints":  slices.Concat(run.constraints, run.kept),
		"excludes":     run.excluded,
	} {
		if len(lines) == 0 {
			continue
		}
		file := filepath.Join(workDir, flag+".txt")
		if err := writeFile(file, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
			return nil, err
		}
		args = append(args, "--"+flag, file)
	}
	for _, r := range p.ownIndexes(environment.FindLinks) {
		args = append(args, "--find-links", r.url)
	}
	env := append([]string{"UV_INDEX=" + urlsOf(p.ownIndexes("")), "UV_DEFAULT_INDEX=" + p.defaultIndex().url,
		"PATH=" + strings.Join(append(slices.Clone(run.tools), os.Getenv("PATH")), ":"),
		"CPATH=" + prefix + "/include", "LIBRARY_PATH=" + prefix + "/lib",
		"PKG_CONFIG_PATH=" + prefix + "/lib/pkgconfig",
		"UV_NO_WRAP=1", "UV_HTTP_RETRIES=1", "UV_HTTP_TIMEOUT=120", "UV_PYTHON_DOWNLOADS=never"}, run.env...)
	return p.activated(ctx, env, args...), nil
}
