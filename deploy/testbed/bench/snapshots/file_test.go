//go:build e2e

package snapshots_test

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// BenchmarkFileFromSnapshot downloads one small file with the CLI, beside "restic dump" on a local repository with a
// warm cache. It reports medians.
func BenchmarkFileFromSnapshot(b *testing.B) {
	gib, err := strconv.ParseFloat(cmp.Or(os.Getenv("KIOSC_BENCH_GIB"), "1"), 64)
	require.NoError(b, err)
	c := testbed.StartCluster(b, testbed.Options{
		Managers:   1,
		Agents:     1,
		ManagerEnv: []string{"KIOSC_SCHEDULED_SNAPSHOTS=false"},
	})
	app := c.Create("App", map[string]any{"volumes": map[string]string{"data": "/data"}})
	c.Act("start", app)
	c.WaitState(patience, app, "running")
	volume, plainDir := c.Machines.Docker("d1", "volume", "ls", "--format", "{{.Mountpoint}}"), b.TempDir()
	fill(b, volume, int(gib*filesPerGiB), rand.NewChaCha8([32]byte{}))
	restic := func(args ...string) string {
		cmd := exec.Command("restic", args...)
		cmd.Env = []string{"RESTIC_REPOSITORY=" + plainDir + "/repository", "RESTIC_CACHE_DIR=" + plainDir + "/cache",
			"RESTIC_PASSWORD=password"}
		out, err := cmd.Output()
		require.NoError(b, err)
		return string(out)
	}
	restic("init")
	restic("backup", "--quiet", volume)
	status, body, err := c.Try(patience, "POST", "/volumes/api/snapshot/"+c.Project()+"/data", client.SnapshotInput{})
	require.NoError(b, err)
	require.Equal(b, 201, status, string(body))
	var snapshot client.VolumeSnapshot
	require.NoError(b, json.Unmarshal(body, &snapshot))

	const file = "9/99"
	want, err := os.ReadFile(volume + "/" + file)
	require.NoError(b, err)
	var dumps, gets []float64
	for b.Loop() {
		began := time.Now()
		dumped := restic("dump", "latest", volume+"/"+file)
		dumps, began = append(dumps, time.Since(began).Seconds()), time.Now()
		got := c.CLI("volume", "get", "Demo", "data", file, "-", "--snapshot", snapshot.ID)
		gets = append(gets, time.Since(began).Seconds())
		require.True(b, dumped == string(want) && got == dumped)
	}
	median := func(samples []float64) float64 { return slices.Sorted(slices.Values(samples))[len(samples)/2] }
	b.ReportMetric(median(dumps), "s/dump")
	b.ReportMetric(median(gets), "s/get")
	b.ReportMetric(median(gets)/median(dumps), "get/dump")
	b.ReportMetric(0, "ns/op")
}
