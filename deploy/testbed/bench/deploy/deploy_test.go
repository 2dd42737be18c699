//go:build e2e

// Package deploy_test measures the time from a one-line change to its first response, with kiosc deploy and with docker
// build, push and run:
//
//	go test -tags e2e -run '^$' -bench . -benchtime 9x ./deploy/testbed/bench/deploy
package deploy_test

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	pollEvery = 10 * time.Millisecond
	patience  = 2 * time.Minute
	// The app has this many files besides the one that changes.
	files, fileSize = 20, 50 << 10
)

type bench struct {
	*testing.B
	kiosc *testbed.Kiosc
	// runtime is the base image, and image the repository of the builds.
	runtime, image    string
	dir, dockerConfig string
	url               string
	samples           map[string][]float64
}

// BenchmarkOneLineChange reports medians. The two methods take turns. Both run the same server, whose own startup takes
// a few milliseconds. The registry is local, and docker run needs no pull.
func BenchmarkOneLineChange(b *testing.B) {
	registry, name := testbed.StartRegistry(b), "kiosc-bench-"+strings.ToLower(rand.Text()[:8])
	m := &bench{B: b, runtime: name, image: registry.Addr + "/" + name, dir: b.TempDir(), dockerConfig: b.TempDir(),
		samples: make(map[string][]float64)}
	testbed.Image(b, m.runtime+":1", "kiosc/deploy/testbed/apps/folder")
	m.kiosc = testbed.Start(b)
	m.docker("login", "-u", testbed.RegistryUser, "-p", testbed.RegistryPassword, registry.Addr)
	m.write("Dockerfile", "FROM "+m.runtime+":1\nWORKDIR /srv/app\nCOPY . .\n")
	m.write("kiosc.yaml", "title: Benchmark\nrepository: "+m.runtime+"\ntag: '1'\npull_policy: never\n"+
		"container_port: 8080\nbundle_path: /srv/app\n")
	for i := range files {
		m.write(fmt.Sprint("file-", i), strings.Repeat(rand.Text(), fileSize/26))
	}
	m.withDocker() // the first rounds upload everything
	m.withKiosc()
	clear(m.samples)
	for b.Loop() {
		m.withDocker()
		m.withKiosc()
	}
	median := func(unit string) float64 {
		return slices.Sorted(slices.Values(m.samples[unit]))[len(m.samples[unit])/2]
	}
	for unit := range m.samples {
		b.ReportMetric(median(unit), unit)
	}
	b.ReportMetric(median("kiosc-ms")/median("docker-ms"), "ratio")
	b.ReportMetric(0, "ns/op")
}

func (m *bench) write(name, content string) {
	require.NoError(m, os.WriteFile(filepath.Join(m.dir, name), []byte(content), 0o644))
}

// change edits the line, and returns its new content.
func (m *bench) change() string {
	line := strings.ToLower(rand.Text())
	m.write("line.txt", line)
	return line
}

func (m *bench) record(unit string, began time.Time) {
	m.samples[unit] = append(m.samples[unit], float64(time.Since(began).Milliseconds()))
}

func (m *bench) docker(args ...string) {
	m.Helper()
	out, err := exec.Command("docker", append([]string{"--config", m.dockerConfig}, args...)...).CombinedOutput()
	require.NoError(m, err, "docker %v: %s", args, out)
}

func (m *bench) withDocker() {
	line, addr := m.change(), testbed.FreeAddr(m)
	image, name := m.image+":"+line, m.runtime+"-"+line
	began := time.Now()
	m.docker("build", "--quiet", "--tag", image, m.dir)
	m.Cleanup(func() { m.docker("rmi", image) }) // until then, it keeps the build cache warm
	m.docker("push", "--quiet", image)
	m.docker("run", "--detach", "--name", name, "--publish", addr+":8080", image)
	defer m.docker("rm", "--force", name)
	m.await("http://"+addr+"/", "", line)
	m.record("docker-ms", began)
}

func (m *bench) withKiosc() {
	cmd := exec.Command(m.kiosc.Binary, "deploy", m.dir, "--project", m.kiosc.Project())
	cmd.Env = append(os.Environ(), "KIOSC_ADDR=http://"+m.kiosc.Addr, "KIOSC_TOKEN="+m.kiosc.Token)
	var out, messages strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &messages
	line := m.change()
	began := time.Now()
	require.NoError(m, cmd.Start())
	if m.url != "" {
		m.await(m.url, m.kiosc.Token, line)
		m.record("kiosc-ms", began)
	}
	require.NoError(m, cmd.Wait(), messages.String())
	m.record("kiosc-exit-ms", began)
	printed, err := url.Parse(strings.TrimSpace(out.String()))
	require.NoError(m, err)
	m.url = "http://" + m.kiosc.Addr + strings.TrimSuffix(printed.Path, "/") + "/"
	m.kiosc.Wait(patience, "the previous revision is gone", func() bool {
		return len(m.kiosc.Docker("ps", "-q", "--filter", "ancestor="+m.runtime+":1")) == 1
	})
}

// await polls until the app serves a line.
func (m *bench) await(base, token, line string) {
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	request, err := http.NewRequest(http.MethodGet, base+"line.txt", nil)
	require.NoError(m, err)
	if token != "" {
		request.Header.Set("Authorization", "token "+token)
	}
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(pollEvery) {
		if response, err := client.Do(request); err == nil {
			body, _ := io.ReadAll(response.Body)
			if response.Body.Close(); string(body) == line {
				return
			}
		}
	}
	m.Fatalf("%s does not serve the change", base)
}
