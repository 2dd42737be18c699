//go:build e2e

// Package environment_test compares the deployment of a tidyverse app with plain micromamba:
//
//	go test -tags e2e -run '^$' -bench . -benchtime 3x -timeout 30m ./deploy/testbed/bench/environment
package environment_test

import (
	"bufio"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/oci"
	"kiosc/deploy/testbed"
	"kiosc/deploy/testbed/mirror"
)

const (
	addedPackage = "ggrepel"
	mebibyte     = 1 << 20
)

var interpreterLine = regexp.MustCompile(`Interpreter: R (\d+\.\d+)`)

type bench struct {
	*testing.B
	mirror  *mirror.Server
	samples map[string][]float64
}

// BenchmarkTidyverse reports medians. Each round has a new site and empty package caches. The first one on a machine
// also fills the mirror, so use at least three. A deployment is timed until the app's process has started.
func BenchmarkTidyverse(b *testing.B) {
	m := &bench{B: b, mirror: mirror.Start(b), samples: make(map[string][]float64)}
	for b.Loop() {
		m.withMicromamba(m.withKiosc())
	}
	median := func(unit string) float64 {
		return slices.Sorted(slices.Values(m.samples[unit]))[len(m.samples[unit])/2]
	}
	for unit := range m.samples {
		b.ReportMetric(median(unit), unit)
	}
	b.ReportMetric(median("first-s")/median("micromamba-cold-s"), "first-ratio")
	b.ReportMetric(median("added-s")/median("micromamba-warm-s"), "added-ratio")
	b.ReportMetric(0, "ns/op")
}

func (m *bench) record(unit string, value float64) { m.samples[unit] = append(m.samples[unit], value) }

func (m *bench) run(cmd *exec.Cmd) {
	m.Helper()
	out, err := cmd.CombinedOutput()
	require.NoError(m, err, "%s: %s", cmd, out)
}

// begin keeps a step from paying for the writes of the one before.
func begin() time.Time {
	syscall.Sync()
	return time.Now()
}

func (m *bench) withMicromamba(version string) {
	root := m.TempDir()
	defer os.RemoveAll(root)
	create := func(name string, more ...string) {
		specs := append([]string{"r-base=" + version, "r-shiny", "r-tidyverse"}, more...)
		cmd := m.mirror.CreateEnvironment(root, name, specs...)
		began := begin()
		m.run(cmd)
		m.record("micromamba-"+name+"-s", time.Since(began).Seconds())
	}
	create("cold")
	create("warm", "r-"+addedPackage)
}

// withKiosc returns the version of R.
func (m *bench) withKiosc() string {
	round := &roundTB{B: m.B}
	defer round.end()
	// The archived base image would count as growth of the store.
	k, dir := testbed.Start(round, append(m.mirror.Settings(), "KIOSC_IMAGE_ARCHIVE=false")...), m.TempDir()
	m.awaitHost(k)
	memory := k.Memory()
	out := m.deploy(k, dir, "first", "tidyverse")
	stored := m.storeSize(k)
	m.record("store-MiB", stored/mebibyte)
	m.deploy(k, dir, "added", "tidyverse", addedPackage)
	m.record("store-growth-%", 100*(m.storeSize(k)/stored-1))
	require.NotContains(m, m.deploy(k, dir, "code-only", "tidyverse", addedPackage), "Installing dependencies")
	m.record("memory-growth-MiB", float64(k.PeakMemory()-memory)/mebibyte) // of the manager and the agent together
	version := interpreterLine.FindStringSubmatch(out)
	require.NotNil(m, version, out)
	return version[1]
}

// awaitHost deploys a static page, so that the agent's startup is not timed.
func (m *bench) awaitHost(k *testbed.Kiosc) {
	dir := m.TempDir()
	require.NoError(m, os.WriteFile(filepath.Join(dir, "index.html"), []byte("page"), 0o644))
	m.run(deployCommand(k, dir, "Page"))
}

func deployCommand(k *testbed.Kiosc, dir, title string) *exec.Cmd {
	cmd := exec.Command(k.Binary, "deploy", dir, "--project", k.Project(), "--title", title, "--wait=20m")
	cmd.Env = append(os.Environ(), "KIOSC_ADDR=http://"+k.Addr, "KIOSC_TOKEN="+k.Token)
	return cmd
}

func (m *bench) deploy(k *testbed.Kiosc, dir, step string, packages ...string) string {
	code := "library(shiny)\n"
	for _, name := range packages {
		code += "library(" + name + ")\n"
	}
	code += fmt.Sprintf("shinyApp(fluidPage(%q), function(input, output) {})\n", step)
	require.NoError(m, os.WriteFile(filepath.Join(dir, "app.R"), []byte(code), 0o644))
	cmd := deployCommand(k, dir, "Benchmark")
	messages, err := cmd.StderrPipe()
	require.NoError(m, err)
	var out strings.Builder
	var started time.Duration
	began := begin()
	require.NoError(m, cmd.Start())
	for lines := bufio.NewScanner(messages); lines.Scan(); {
		fmt.Fprintf(&out, "%6.2f %.100s\n", time.Since(began).Seconds(), lines.Text())
		if started == 0 && strings.Contains(lines.Text(), "Starting succeeded") {
			started = time.Since(began)
		}
	}
	require.NoError(m, cmd.Wait(), out.String())
	require.NotZero(m, started, out.String())
	if m.record(step+"-s", started.Seconds()); testing.Verbose() {
		m.Log(out.String())
	}
	return out.String()
}

// storeSize is that of the blobs in the content store.
func (m *bench) storeSize(k *testbed.Kiosc) (bytes float64) {
	require.NoError(m, filepath.WalkDir(k.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.Contains(path, "/"+oci.Prefix) {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			bytes += float64(info.Size())
		}
		return err
	}))
	return bytes
}

// roundTB removes a site at the end of its round, because each takes several GiB.
type roundTB struct {
	*testing.B
	cleanups []func()
}

func (r *roundTB) Cleanup(f func()) { r.cleanups = append(r.cleanups, f) }

func (r *roundTB) TempDir() string {
	dir := r.B.TempDir()
	r.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

func (r *roundTB) end() {
	for _, f := range slices.Backward(r.cleanups) {
		f()
	}
}
