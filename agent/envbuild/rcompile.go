package envbuild

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"kiosc/cluster/environment"
)

const (
	rLibrary  = prefix + "/lib/R/library"
	rCompiled = environment.CacheDir + "/r/compiled"
	rMakevars = workDir + "/Makevars"
	// compilerMemory is enough for most C++ files.
	compilerMemory = 1 << 30
	maxErrorLines  = 12
)

// lenientCompilers accept the code of old package versions, which current GCC releases reject by default.
const lenientCompilers = `CFLAGS += -std=gnu11 -Wno-error=implicit-function-declaration -Wno-error=implicit-int \
	-Wno-error=incompatible-pointer-types -Wno-error=int-conversion -fcommon
CXXFLAGS += -include stdint.h
CXX11FLAGS += -include stdint.h
CXX14FLAGS += -include stdint.h
CXX17FLAGS += -include stdint.h
`

var rErrorLine = regexp.MustCompile(`(?i)\berror\b|not found|cannot find|undefined (symbol|reference)|` +
	`is required|there is no package|killed|no space left`)

// compileJobs returns the number of compilers that fit the container's CPU and memory limits.
func compileJobs() int {
	jobs := runtime.GOMAXPROCS(0)
	for _, file := range []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"} {
		text, _ := os.ReadFile(file)
		if limit, err := strconv.Atoi(strings.TrimSpace(string(text))); err == nil {
			jobs = min(jobs, limit/compilerMemory)
		}
	}
	return max(jobs, 1)
}

// rBelow returns the keys of all that a package needs, directly or through source packages and binaries.
func (s *rSelection) rBelow(key string) map[string]bool {
	below := make(map[string]bool)
	var visit func(key string)
	visit = func(key string) {
		var needs []string
		if source := s.chosen[key].source; source != nil {
			needs = slices.Collect(maps.Keys(source.needs()))
		}
		for _, spec := range s.installedBinary(key).Depends {
			if need, ok := rKey(specName(spec)); ok {
				needs = append(needs, need)
			}
		}
		for _, need := range needs {
			if need = strings.ToLower(need); !below[need] {
				below[need] = true
				visit(need)
			}
		}
	}
	visit(key)
	return below
}

func (s *rSelection) installedBinary(key string) record {
	if r, ok := s.conda.installed.find("r-" + key); ok {
		return r
	}
	r, _ := s.conda.installed.find("bioconductor-" + key)
	return r
}

// compileAll installs the source packages, each after its dependencies, and returns the errors by key. After an error,
// it starts no further package if the build is lost.
func (s *rSelection) compileAll(ctx context.Context) map[string]error {
	type result struct {
		key  string
		jobs int
		err  error
	}
	waiting, unfinished := make(map[string]map[string]bool), make(map[string]bool)
	for _, source := range s.sources() {
		key := strings.ToLower(source.name())
		waiting[key], unfinished[key] = s.rBelow(key), true
	}
	failed, results, free := make(map[string]error), make(chan result), compileJobs()
	for running := 0; running > 0 || len(waiting) > 0; running-- {
		ready := slices.DeleteFunc(slices.Sorted(maps.Keys(waiting)), func(key string) bool {
			return slices.ContainsFunc(slices.Collect(maps.Keys(waiting[key])), func(need string) bool {
				return need != key && unfinished[need]
			})
		})
		if len(ready) == 0 && running == 0 { // a cycle, which R reports if it is real
			ready = slices.Sorted(maps.Keys(waiting))[:1]
		}
		for i := 0; i < len(ready) && free > 0; i++ {
			key, jobs := ready[i], max(1, free/(len(ready)-i))
			cause := firstError(failed, waiting[key])
			delete(waiting, key)
			free, running = free-jobs, running+1
			go func() {
				if cause == nil {
					cause = s.installSource(ctx, s.chosen[key].source, jobs)
				}
				results <- result{key, jobs, cause}
			}()
		}
		done := <-results
		free += done.jobs
		delete(unfinished, done.key)
		if done.err != nil {
			if failed[done.key] = done.err; s.required(done.key) {
				clear(waiting)
			}
		}
	}
	return failed
}

func firstError(failed map[string]error, keys map[string]bool) error {
	for _, key := range slices.Sorted(maps.Keys(failed)) {
		if keys[key] {
			return failed[key]
		}
	}
	return nil
}

// required reports whether anything but optional packages needs a package.
func (s *rSelection) required(key string) bool {
	needs := func(root string) bool { return root == key || s.rBelow(root)[key] }
	specs, _ := s.condaSpecs()
	for _, spec := range specs {
		if root, ok := rKey(specName(spec)); ok && needs(root) {
			return true
		}
	}
	return slices.ContainsFunc(s.roots, func(root environment.Requirement) bool {
		return !s.optional(&root) && needs(strings.ToLower(s.actualName(&root)))
	})
}

// cacheKey identifies a source package with what it is compiled against. Most R dependencies do not affect the result,
// but S4 classes and headers do.
func (s *rSelection) cacheKey(source *rSource) string {
	hash := sha256.New()
	fmt.Fprintln(hash, source.sha256, source.subdir, subdir)
	for _, name := range append(s.librariesOf(source), "r-base", "libgcc", "libstdcxx") {
		r, _ := s.conda.installed.find(name)
		fmt.Fprintln(hash, name, r.Version, r.Build)
	}
	for _, key := range slices.Sorted(maps.Keys(s.rBelow(strings.ToLower(source.name())))) {
		if need := s.chosen[key].source; need != nil {
			fmt.Fprintln(hash, need.sha256)
		}
		fmt.Fprintln(hash, key, s.installedBinary(key).Version)
	}
	return fmt.Sprintf("%s-%.16x", source.name(), hash.Sum(nil))
}

func (s *rSelection) installSource(ctx context.Context, source *rSource, jobs int) error {
	cached, target := filepath.Join(rCompiled, s.cacheKey(source)), filepath.Join(rLibrary, source.name())
	if err := os.RemoveAll(target); err != nil {
		return err
	}
	if _, err := os.Stat(cached); err == nil {
		logf("Installing %s from the cache", source)
		return os.CopyFS(target, os.DirFS(cached))
	}
	logf("Building %s from source", source)
	if err := s.compile(ctx, source, jobs); err != nil {
		return err
	}
	partial := cached + ".partial"
	err := errors.Join(os.RemoveAll(partial), os.CopyFS(partial, os.DirFS(target)))
	if err == nil {
		err = os.Rename(partial, cached)
	}
	if err != nil {
		logf("Continuing without %s in the cache: %v", source, errors.Join(err, os.RemoveAll(partial)))
	}
	return nil
}

func (s *rSelection) compile(ctx context.Context, source *rSource, jobs int) error {
	dir := filepath.Join(workDir, "r", source.name())
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	output, err := quietly(s.command(ctx, nil, "tar", "-xf", source.file(), "--no-same-owner", "-C", dir))
	if err != nil {
		return fail(environment.NoRPackage, output, source.String())
	}
	found, _ := filepath.Glob(filepath.Join(dir, "*", source.subdir, "DESCRIPTION"))
	if len(found) == 0 {
		return fail(environment.NoRPackage, "", source.String())
	}
	env := []string{"MAKEFLAGS=-j" + strconv.Itoa(jobs), "R_MAKEVARS_USER=" + rMakevars, "TZ=UTC",
		"PKG_CONFIG_PATH=" + prefix + "/lib/pkgconfig:" + prefix + "/share/pkgconfig"}
	cmd := s.activated(ctx, env, "R", "CMD", "INSTALL", "--library="+rLibrary,
		"--built-timestamp=1970-01-01 00:00:00 UTC", filepath.Dir(found[0]))
	// A package's scripts could record the mirrors' credentials.
	cmd.Env = slices.DeleteFunc(cmd.Env, func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return urlLogin.MatchString(variable) && !strings.HasSuffix(strings.ToLower(name), "_proxy")
	})
	if output, err = quietly(cmd); err != nil {
		logf("%s", output)
		return fail(environment.CompileError, decisiveLines(output), source.String())
	}
	return nil
}

// decisiveLines returns the first errors, which cause the others. R puts a long message on the line after its "Error".
func decisiveLines(output string) string {
	var lines []string
	continued := false
	for line := range strings.Lines(output) {
		isError := rErrorLine.MatchString(line) && !strings.Contains(line, " -W") && !strings.HasPrefix(line, "checking")
		if (isError || continued) && len(lines) < maxErrorLines && len(strings.Join(lines, ""))+len(line) < maxExcerpt {
			lines = append(lines, line)
		}
		continued = isError && strings.HasSuffix(strings.TrimSpace(line), ":")
	}
	if len(lines) == 0 {
		return output
	}
	return strings.Join(lines, "")
}
