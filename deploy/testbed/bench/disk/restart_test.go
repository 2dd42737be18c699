//go:build e2e

package disk_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// BenchmarkRestartAfterImport ends a manager as soon as kiosc import returns, and times the next start until the
// manager is ready. The baseline is the median of three starts from a snapshot of the same data with an empty log.
func BenchmarkRestartAfterImport(b *testing.B) {
	export := writeExport(b, setting(b, "KIOSC_BENCH_PROJECTS", 10000))
	b.Run("stop", func(b *testing.B) { restartAfterImport(b, export, func(k *testbed.Kiosc) { k.Stop() }) })
	b.Run("kill", func(b *testing.B) { restartAfterImport(b, export, (*testbed.Kiosc).Kill) })
}

func restartAfterImport(b *testing.B, export string, end func(*testbed.Kiosc)) {
	for b.Loop() {
		k := testbed.StartManager(b)
		k.CLI("import", export)
		end(k)
		wall, cpu := timeStart(k)
		k.CLI("cluster", "recover", "--advertise", k.ClusterAddr(), "--i-know-the-others-are-lost")
		var walls, cpus [3]float64
		for i := range walls {
			walls[i], cpus[i] = timeStart(k)
		}
		slices.Sort(walls[:])
		slices.Sort(cpus[:])
		b.ReportMetric(wall, "restart-ms")
		b.ReportMetric(walls[1], "snapshot-ms")
		b.ReportMetric(wall/walls[1], "ratio")
		b.ReportMetric(cpu/cpus[1], "cpu-ratio")
	}
	b.ReportMetric(0, "ns/op")
}

// timeStart starts and stops the manager. It returns the milliseconds until it was ready, and its CPU time in ticks.
func timeStart(k *testbed.Kiosc) (wall, cpu float64) {
	began := time.Now()
	k.Run()
	wall = float64(time.Since(began).Milliseconds())
	_, stat, _ := strings.Cut(k.Proc("stat"), ") ")
	for _, field := range strings.Fields(stat)[11:13] { // utime and stime
		ticks, err := strconv.ParseFloat(field, 64)
		require.NoError(k, err)
		cpu += ticks
	}
	k.Stop()
	return wall, cpu
}

type fields = map[string]any

// writeExport creates an export of Kiosc 0.5. There is a user for every five projects, and each project has an owner, a
// guest, a container and two events.
func writeExport(b *testing.B, projects int) (path string) {
	const at = "2025-03-02T08:00:00+00:00"
	var export bytes.Buffer
	add := func(kind string, f fields) { require.NoError(b, json.NewEncoder(&export).Encode(fields{kind: f})) }
	ids := func(count int) (all []string) {
		for range count {
			all = append(all, uuid.NewString())
		}
		return all
	}
	add("kiosc", fields{"site": "benchmark", "format": 1, "exported": at, "containers": "0013", "projectroles": "0039"})
	users, all, category := ids(projects/5+2), ids(projects), uuid.NewString()
	for i, id := range users {
		add("user", fields{"uuid": id, "name": fmt.Sprint("user", i), "email": fmt.Sprintf("user%d@example.org", i),
			"active": true, "created": at, "password": "!"})
	}
	owners := func(i int) []fields { return []fields{{"uuid": uuid.NewString(), "user": users[i%len(users)]}} }
	add("project", fields{"uuid": category, "type": "CATEGORY", "title": "Lab", "owners": owners(0)})
	for i, id := range all {
		add("project", fields{"uuid": id, "type": "PROJECT", "title": fmt.Sprint("Project ", i), "parent": category,
			"owners": owners(i), "description": "A project of the benchmark"})
	}
	for i, id := range all {
		add("role", fields{"uuid": uuid.NewString(), "project": id, "role": "project guest",
			"user": users[(i+1)%len(users)]})
	}
	for _, id := range all {
		add("container", fields{"uuid": uuid.NewString(), "project": id, "title": "App", "repository": "rocker/shiny",
			"tag": "4", "state": "exited", "container_port": 3838, "timeout": 60, "max_retries": 5,
			"inactivity_threshold": 7, "environment": fields{"LEVEL": "info"}, "date_created": at, "date_modified": at})
	}
	for i := range 2 * projects {
		add("event", fields{"uuid": uuid.NewString(), "row": i + 1, "project": all[i/2], "app": "projectroles",
			"name": "project_update", "description": "update project", "status": "OK", "time": at, "user": "user0"})
	}
	add("end", fields{"user": len(users), "project": projects + 1, "container": projects})
	path = filepath.Join(b.TempDir(), "kiosc.jsonl")
	require.NoError(b, os.WriteFile(path, export.Bytes(), 0o600))
	return path
}
