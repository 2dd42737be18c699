package fleet_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// BenchmarkInstances tells what a thousand own instances of visitors cost the managers, on a hundred simulated hosts.
func BenchmarkInstances(b *testing.B) {
	const apps, each = 10, 100
	hosts = min(hosts, 100)
	f := &fleet{B: b, orders: make(map[string]chan time.Time)}
	f.cluster = testbed.StartCluster(b, testbed.Options{Managers: 3, Shared: true})
	f.project = f.cluster.Project()
	f.join()
	index := func() uint64 {
		s, err := f.cluster.Leader().Status()
		require.NoError(b, err)
		return s.Index
	}
	f.memory("MiB/manager-before")
	before, began := index(), time.Now()
	for i := range apps {
		status, raw := f.cluster.Request(http.MethodPost, "/containers/api/create/"+f.project, map[string]any{
			"title": fmt.Sprint("app ", i), "repository": "simulated", "tag": "1", "container_port": 8080,
			"instances": "per user", "min_instances": each})
		var made testbed.Container
		require.Equal(b, http.StatusCreated, status, string(raw))
		require.NoError(b, json.Unmarshal(raw, &made))
		f.cluster.Act("start", made.UUID)
		f.cluster.Wait(fleetLimit, "its instances run", func() bool {
			running := 0
			for _, n := range f.cluster.Status().Nodes {
				running += n.Active
			}
			return running == (i+1)*each
		})
	}
	b.ReportMetric(apps*each/time.Since(began).Seconds(), "starts/s")
	b.ReportMetric(float64(index()-before)/apps/each, "entries/instance")
	f.memory("MiB/manager-after")
	b.ReportMetric(0, "ns/op")
}
