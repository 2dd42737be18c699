package envbuild

import (
	"context"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"

	"kiosc/cluster/environment"
)

// conda is the state of the Conda part of a build.
type conda struct {
	// channels start with conda-forge.
	channels []*channel
	// downloadError is the last error of the relay.
	downloadError atomic.Pointer[error]
	installed     solution
	// replaced has the normalized names of the packages that uv provides instead.
	replaced []string
}

// record is a package that the solver has selected.
type record struct {
	Name, Version, Build, URL, SHA256, MD5 string
	Depends                                []string
	Size                                   int64
}

// solution is a consistent set of packages, in the order of installation.
type solution []record

func (s solution) find(name string) (record, bool) {
	if i := slices.IndexFunc(s, func(r record) bool { return r.Name == name }); i >= 0 {
		return s[i], true
	}
	return record{}, false
}

// micromamba prepares a command that reads no configuration but the given one.
func (b *builder) micromamba(ctx context.Context, pins []string, args ...string) (*exec.Cmd, error) {
	const file = workDir + "/mambarc.yaml"
	err := writeJSON(file, map[string]any{
		"pinned_packages":                append([]string{}, pins...),
		"pkgs_dirs":                      []string{filepath.Join(environment.CacheDir, "conda")},
		"always_copy":                    true,  // the cache must not change with the environment
		"mamba_repodata_parsing":         false, // libsolv's parser needs a third less memory
		"use_lockfiles":                  false,
		"local_repodata_ttl":             0, // the builder has seen the current index
		"remote_max_retries":             2,
		"remote_backoff_factor":          1,
		"show_anaconda_channel_warnings": false,
		"ssl_verify":                     certificateFile,
	})
	b.conda.downloadError.Store(nil)
	debug.FreeOSMemory() // both processes share the app's memory limit
	args = slices.Concat([]string{micromamba.path()}, args, []string{"--yes", "--rc-file", file})
	env := []string{"MAMBA_ROOT_PREFIX=" + workDir + "/root", "MAMBA_NO_LOW_SPEED_LIMIT=1"}
	return b.command(ctx, env, args...), err
}

// install adds the packages of a solution that the environment does not have yet.
func (b *builder) install(ctx context.Context, s solution) error {
	added := slices.DeleteFunc(slices.Clone(s), func(r record) bool {
		_, ok := b.conda.installed.find(r.Name)
		return ok || slices.Contains(b.conda.replaced, pythonName(r.Name))
	})
	if len(added) == 0 {
		return nil
	}
	if err := b.link(ctx, prefix, added); err != nil {
		return err
	}
	b.conda.installed = append(b.conda.installed, added...)
	return b.writeRunFile()
}

// installTools installs packages that only the build needs outside the environment, and returns their prefix.
func (b *builder) installTools(ctx context.Context, specs ...string) (string, error) {
	s, err := b.solveWith(ctx, specs, nil)
	if err != nil {
		return "", b.explain(ctx, err)
	}
	dir := filepath.Join(workDir, "tools", specName(specs[0]))
	return dir, b.link(ctx, dir, s)
}

// link installs exactly these packages, for which micromamba needs no index.
func (b *builder) link(ctx context.Context, dir string, s solution) error {
	lines, names := []string{"@EXPLICIT"}, []string{}
	for _, r := range s {
		sum := r.SHA256
		if sum == "" {
			sum = r.MD5
		}
		lines, names = append(lines, r.URL+"#"+sum), append(names, r.Name+" "+r.Version)
	}
	slices.Sort(names)
	logf("Installing %d Conda packages: %s", len(s), strings.Join(names, ", "))
	const list = workDir + "/explicit.txt"
	if err := writeFile(list, []byte(strings.Join(lines, "\n")+"\n"), 0o644); err != nil {
		return err
	}
	// With this file, micromamba accepts a directory that exists. It is emptied again because it records the time.
	history := filepath.Join(dir, "conda-meta", "history")
	if err := writeFile(history, nil, 0o644); err != nil {
		return err
	}
	cmd, err := b.micromamba(ctx, nil, "install", "--quiet", "--prefix", dir, "--file", list)
	if err != nil {
		return err
	}
	if output, err := logged(cmd); err != nil {
		return b.linkError(output, err)
	}
	return writeFile(history, nil, 0o644)
}

func (b *builder) linkError(output string, err error) error {
	if cause := b.conda.downloadError.Load(); cause != nil {
		return *cause
	}
	if strings.Contains(output, "doesn't match expectation") || strings.Contains(output, "incorrect downloads") {
		return b.conda.channels[0].fail(environment.ToolChecksum, output)
	}
	return err
}

// channelOf returns the name of the channel that a package comes from.
func (b *builder) channelOf(r record) string {
	for _, c := range b.conda.channels {
		if strings.HasPrefix(r.URL, c.relayURL()+"/") || strings.HasPrefix(r.URL, withoutLogins(c.url)+"/") {
			return c.name
		}
	}
	return withoutLogins(r.URL)
}
