//go:build e2e

// Package wake_test measures how long a user waits for a sleeping app, against docker run of the same image. It needs
// root, Chromium and the image of deploy/testbed/need-apps:
//
//	go test -tags e2e -run '^$' -bench . -benchtime 9x ./deploy/testbed/bench/wake
package wake_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	pollEvery = 10 * time.Millisecond
	patience  = time.Minute
)

// app is an image and the way to run it.
type app struct {
	name, repository string
	port             int
	command          []string
	// init is for a process that ignores SIGTERM as process 1.
	init bool
	// program is the Go program to build the image from, if the image does not exist.
	program string
}

var (
	trivial = app{name: "trivial", port: 8080, program: "kiosc/deploy/testbed/apps/folder"}
	shiny   = app{name: "shiny", repository: "kiosc-e2e/apps", port: 3838, init: true,
		command: []string{"Rscript", "-e", `shiny::runApp("/apps", host = "0.0.0.0", port = 3838)`}}
)

// site is a Kiosc with one app, and a user who is logged in.
type site struct {
	*testing.B
	app     app
	kiosc   *testbed.Kiosc
	id      string // of the container
	browser *browser
	// network is the baseline's.
	network string
	// dockerMs and kioscMs hold one duration per pair.
	dockerMs, kioscMs []float64
}

// newSite creates the app's container with optional fields, but does not start it. env has settings for Kiosc.
func newSite(b *testing.B, a app, fields map[string]any, env ...string) *site {
	if a.program != "" {
		a.repository = uniqueName()
		testbed.Image(b, a.repository+":1", a.program)
	}
	s := &site{B: b, app: a, network: "bridge", kiosc: testbed.Start(b, env...)}
	all := map[string]any{"repository": a.repository, "tag": "1", "container_port": a.port, "init": a.init}
	if len(a.command) > 0 {
		all["command"] = "'" + strings.Join(a.command, "' '") + "'"
	}
	for name, value := range fields {
		all[name] = value
	}
	s.id = s.kiosc.Create(a.name, all)
	s.browser = logIn(b, "http://"+s.kiosc.Addr)
	return s
}

func uniqueName() string { return "kiosc-bench-" + strings.ToLower(rand.Text()[:8]) }

// open clicks the app's link in the list of containers, and returns the time to the first byte of the app's page.
func (s *site) open() time.Duration {
	return s.browser.click("/containers/"+s.kiosc.Project(), `a[data-open][data-lobby$="`+s.id+`"]`,
		"/containers/proxy/"+s.id+"/")
}

// stop leaves the app as an idle timeout does, which requests the same action.
func (s *site) stop() {
	s.kiosc.Act("stop", s.id)
	s.kiosc.WaitState(patience, s.id, "exited")
}

// dockerRun is the baseline: the time from docker run to the first byte of the app's page.
func (s *site) dockerRun() time.Duration {
	name, addr := uniqueName(), testbed.FreeAddr(s)
	args := append([]string{"run", "--detach", "--name", name, "--network", s.network,
		fmt.Sprint("--init=", s.app.init), "--publish", fmt.Sprint(addr, ":", s.app.port), s.app.repository + ":1"},
		s.app.command...)
	client := http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	began := time.Now()
	out, err := exec.Command("docker", args...).CombinedOutput()
	require.NoError(s, err, "docker %v: %s", args, out)
	defer s.kiosc.Docker("rm", "--force", name)
	for ; time.Since(began) < patience; time.Sleep(pollEvery) {
		if response, err := client.Get("http://" + addr + "/"); err == nil {
			took := time.Since(began)
			response.Body.Close()
			require.Equal(s, http.StatusOK, response.StatusCode)
			return took
		}
	}
	s.Fatalf("%s does not respond", addr)
	return 0
}

// compare measures the baseline and Kiosc in turns, after one pair that warms the caches. It reports the median of
// each, and the medians of the pairs' ratios and differences.
func (s *site) compare(withKiosc func() time.Duration) {
	s.dockerRun()
	withKiosc()
	var ratios, differences []float64
	for s.Loop() {
		docker, kiosc := s.dockerRun().Seconds()*1000, withKiosc().Seconds()*1000
		s.dockerMs, s.kioscMs = append(s.dockerMs, docker), append(s.kioscMs, kiosc)
		ratios, differences = append(ratios, kiosc/docker), append(differences, kiosc-docker)
	}
	s.Logf("docker %.0f, kiosc %.0f", s.dockerMs, s.kioscMs)
	s.ReportMetric(median(s.dockerMs), "docker-ms")
	s.ReportMetric(median(s.kioscMs), "kiosc-ms")
	s.ReportMetric(median(ratios), "ratio")
	s.ReportMetric(median(differences), "extra-ms")
	s.ReportMetric(0, "ns/op")
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
