//go:build e2e

// Package snapshots_test measures the snapshot of a volume on a real Docker host, beside plain restic. It needs root:
//
//	KIOSC_BENCH_GIB=1 go test -tags e2e -run '^$' -bench . -benchtime 3x -timeout 30m ./deploy/testbed/bench/snapshots
package snapshots_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const (
	filesPerGiB = 10_000
	patience    = 30 * time.Minute
)

// BenchmarkSnapshot reports medians. Each round has new random files, so nothing is compressed or deduplicated. Both
// repositories exist beforehand, and are on the same disk.
func BenchmarkSnapshot(b *testing.B) {
	gib, err := strconv.ParseFloat(cmp.Or(os.Getenv("KIOSC_BENCH_GIB"), "1"), 64)
	require.NoError(b, err)
	c := testbed.StartCluster(b, testbed.Options{
		Managers:   1,
		Agents:     1,
		Engines:    []testbed.Engine{cmp.Or(testbed.Engine(os.Getenv("KIOSC_BENCH_ENGINE")), testbed.Classic)},
		ManagerEnv: []string{"KIOSC_SCHEDULED_SNAPSHOTS=false"},
	})
	app := c.Create("App", map[string]any{"volumes": map[string]string{"data": "/data"}})
	c.Act("start", app)
	c.WaitState(patience, app, "running")
	volume, plainDir := c.Machines.Docker("d1", "volume", "ls", "--format", "{{.Mountpoint}}"), b.TempDir()
	path := "/volumes/api/snapshot/" + c.Project() + "/data"
	snapshot := func() {
		status, body, err := c.Try(patience, http.MethodPost, path, client.SnapshotInput{})
		require.NoError(b, err)
		require.Less(b, status, http.StatusMultipleChoices, string(body))
	}
	restic := func(args ...string) (cpuSeconds float64) {
		cmd := exec.Command("restic", args...)
		cmd.Env = []string{"RESTIC_REPOSITORY=" + plainDir + "/repository", "RESTIC_CACHE_DIR=" + plainDir + "/cache",
			"RESTIC_PASSWORD=password"}
		out, err := cmd.CombinedOutput()
		require.NoError(b, err, string(out))
		return (cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds()
	}
	samples := make(map[string][]float64)
	timed := func(unit string, f func()) {
		syscall.Sync()
		began := time.Now()
		f()
		samples[unit] = append(samples[unit], time.Since(began).Seconds())
	}
	restic("init")
	snapshot() // also builds the helper image
	nodes, before := []*testbed.Node{c.Manager(1).Node, c.Agent(1).Node}, make(map[string]float64)
	for _, node := range nodes {
		before[node.Name] = memory(b, node, "VmRSS:")
		// This resets the peak.
		require.NoError(b, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", node.PID()), []byte("5"), 0))
	}
	random := rand.NewChaCha8([32]byte{})
	for b.Loop() {
		fill(b, volume, int(gib*filesPerGiB), random)
		manager, agent := cpuSeconds(b, nodes[0]), cpuSeconds(b, nodes[1])
		for _, kind := range []string{"", "-unchanged"} {
			timed("s/restic"+kind, func() {
				samples["cpu-s/restic"+kind] = append(samples["cpu-s/restic"+kind], restic("backup", "--quiet", volume))
			})
			timed("s/snapshot"+kind, snapshot)
		}
		samples["cpu-s/manager"] = append(samples["cpu-s/manager"], cpuSeconds(b, nodes[0])-manager)
		samples["cpu-s/agent"] = append(samples["cpu-s/agent"], cpuSeconds(b, nodes[1])-agent)
	}
	median := func(unit string) float64 { return slices.Sorted(slices.Values(samples[unit]))[len(samples[unit])/2] }
	for unit := range samples {
		b.ReportMetric(median(unit), unit)
	}
	b.ReportMetric(median("s/snapshot")/median("s/restic"), "snapshot/restic")
	b.ReportMetric(memory(b, nodes[0], "VmHWM:")-before[nodes[0].Name], "MiB-growth/manager")
	b.ReportMetric(memory(b, nodes[1], "VmHWM:")-before[nodes[1].Name], "MiB-growth/agent")
	b.ReportMetric(0, "ns/op")
}

func fill(b *testing.B, dir string, files int, random *rand.ChaCha8) {
	content := make([]byte, (1<<30)/filesPerGiB)
	for i := range files {
		file := fmt.Sprintf("%s/%d/%d", dir, i/100, i%100)
		random.Read(content)
		require.NoError(b, os.MkdirAll(filepath.Dir(file), 0o755))
		require.NoError(b, os.WriteFile(file, content, 0o644))
	}
}

func memory(b *testing.B, node *testbed.Node, field string) (mib float64) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.PID()))
	require.NoError(b, err)
	_, value, _ := strings.Cut(string(status), field)
	_, err = fmt.Sscan(value, &mib)
	require.NoError(b, err)
	return mib / 1024
}

func cpuSeconds(b *testing.B, node *testbed.Node) float64 {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", node.PID()))
	require.NoError(b, err)
	var user, system float64 // in ticks of 10 ms
	_, err = fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:15], " "), &user, &system)
	require.NoError(b, err)
	return (user + system) / 100
}
