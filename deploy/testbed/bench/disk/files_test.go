//go:build e2e

// Package disk_test measures the disk writes, the disk space and the restart time of a real manager:
//
//	go test -tags e2e -run '^$' -bench . -benchtime 1x ./deploy/testbed/bench/disk
//
// KIOSC_BENCH_MIB is the total size of the uploads (default 1000), KIOSC_BENCH_FILE_KIB the size of one file (1024),
// and KIOSC_BENCH_PROJECTS the number of imported projects (10000). The temporary directory must be on a disk.
package disk_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

const (
	mib = 1 << 20
	// A manager has settled once it has written less than settledBytes for settledTime.
	settledBytes, settledTime = mib, 5 * time.Second
	// A data directory gets reclaimTime to shrink to reclaimedMiB.
	reclaimedMiB, reclaimTime = 100, 90 * time.Second
	patience                  = 2 * time.Minute
)

// BenchmarkSmallFiles uploads files one after the other, and deletes them. It reports:
//
//   - amplification: bytes written per uploaded byte, until the manager has settled. The kernel counts a page when it
//     becomes dirty, so this includes the writeback that is still pending.
//   - full-MiB: the size of the data directory after the uploads.
//   - reclaim-s: the time from the last deletion until it is below 100 MiB, or 90 if that does not happen.
//   - left-MiB: its final size, of which state-MiB, log-MiB and snapshots-MiB are parts.
func BenchmarkSmallFiles(b *testing.B) {
	total, size := setting(b, "KIOSC_BENCH_MIB", 1000)*mib, setting(b, "KIOSC_BENCH_FILE_KIB", 1024)<<10
	for _, log := range []string{"boltdb", "wal"} {
		b.Run(log, func(b *testing.B) {
			for b.Loop() {
				smallFiles(b, log, total/size, size)
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

func smallFiles(b *testing.B, log string, count, size int) {
	k := testbed.StartManager(b, "KIOSC_RAFT_LOG="+log, "KIOSC_MAX_FILES=1TiB")
	measure(b, &k.Client, count, size, manager{k.Dir, k.Proc})
	k.Stop()
}

// BenchmarkThreeManagers is BenchmarkSmallFiles in a cluster on one disk, with a fifth of the data. It reports the
// highest figures among the managers, and the number of elections.
func BenchmarkThreeManagers(b *testing.B) {
	total, size := setting(b, "KIOSC_BENCH_MIB", 1000)*mib/5, setting(b, "KIOSC_BENCH_FILE_KIB", 1024)<<10
	for b.Loop() {
		c := testbed.StartCluster(b, testbed.Options{
			Shared:     true,
			Managers:   3,
			ManagerEnv: []string{"KIOSC_MAX_FILES=1TiB"},
		})
		var managers []manager
		for _, m := range c.Managers() {
			managers = append(managers, manager{m.Dir, m.Proc})
		}
		term := c.Status().Term
		measure(b, &c.Leader().Client, total/size, size, managers...)
		b.ReportMetric(float64(c.Status().Term-term), "elections")
	}
	b.ReportMetric(0, "ns/op")
}

// manager is a running manager's data directory and its files in /proc.
type manager struct {
	dir  string
	proc func(file string) string
}

func measure(b *testing.B, c *testbed.Client, count, size int, managers ...manager) {
	report := func(unit string, of func(manager) float64) {
		highest := 0.0
		for _, m := range managers {
			highest = max(highest, of(m))
		}
		b.ReportMetric(highest, unit)
	}
	project, before := createProject(b, c), map[string]int64{}
	for _, m := range managers {
		before[m.dir] = m.written(b)
	}
	files, content, began := make([]string, count), make([]byte, size), time.Now()
	for i := range files {
		rand.Read(content)
		files[i] = c.Upload(project, fmt.Sprint("file-", i), content)
	}
	b.ReportMetric(float64(count*size)/mib/time.Since(began).Seconds(), "upload-MiB/s")
	settle(c, managers)
	report("amplification", func(m manager) float64 {
		return float64(m.written(b)-before[m.dir]) / float64(count*size)
	})
	report("full-MiB", func(m manager) float64 { return sizeInMiB(b, m.dir) })

	for _, file := range files {
		status, body := c.Request(http.MethodDelete, "/files/api/file/retrieve-update-destroy/"+file, nil)
		require.Equal(b, http.StatusNoContent, status, string(body))
	}
	deleted := time.Now()
	c.Wait(patience, "the space comes back", func() bool {
		return time.Since(deleted) > reclaimTime || !slices.ContainsFunc(managers, func(m manager) bool {
			return sizeInMiB(b, m.dir) > reclaimedMiB
		})
	})
	b.ReportMetric(time.Since(deleted).Seconds(), "reclaim-s")
	settle(c, managers)
	snapshots := func(m manager) float64 { return sizeInMiB(b, m.dir, "raft", "snapshots") }
	report("left-MiB", func(m manager) float64 { return sizeInMiB(b, m.dir) })
	report("state-MiB", func(m manager) float64 { return sizeInMiB(b, m.dir, "state.db") })
	report("log-MiB", func(m manager) float64 { return sizeInMiB(b, m.dir, "raft") - snapshots(m) })
	report("snapshots-MiB", snapshots)
}

func createProject(b *testing.B, k *testbed.Client) string {
	c, err := client.New(client.Config{URL: k.Addr, Token: k.Token})
	require.NoError(b, err)
	category, err := c.CreateProject(b.Context(), client.ProjectInput{Title: client.Set("Lab"), Type: "CATEGORY"})
	require.NoError(b, err)
	project, err := c.CreateProject(b.Context(),
		client.ProjectInput{Title: client.Set("Files"), Type: "PROJECT", Parent: &category.UUID})
	require.NoError(b, err)
	return project.UUID
}

func setting(b *testing.B, name string, standard int) int {
	if os.Getenv(name) == "" {
		return standard
	}
	n, err := strconv.Atoi(os.Getenv(name))
	require.NoError(b, err, name)
	require.Positive(b, n, name)
	return n
}

// written is the number of bytes that the manager has caused to be written to storage.
func (m manager) written(t testing.TB) int64 {
	_, rest, _ := strings.Cut(m.proc("io"), "\nwrite_bytes:")
	n, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
	require.NoError(t, err)
	return n
}

// settle waits for the managers' background work.
func settle(c *testbed.Client, managers []manager) {
	last, since := map[string]int64{}, time.Now()
	c.Wait(patience, "the managers stop writing", func() bool {
		for _, m := range managers {
			snapshotting, _ := filepath.Glob(filepath.Join(m.dir, "raft", "snapshots", "*.tmp"))
			if now := m.written(c.TB); now-last[m.dir] >= settledBytes || len(snapshotting) > 0 {
				last[m.dir], since = now, time.Now()
			}
		}
		return time.Since(since) >= settledTime
	})
}

// sizeInMiB adds up file sizes, including parts that are not allocated yet.
func sizeInMiB(b *testing.B, path ...string) float64 {
	var size int64
	require.NoError(b, filepath.WalkDir(filepath.Join(path...), func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			var info fs.FileInfo
			if info, err = entry.Info(); err == nil {
				size += info.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil // the manager has just removed it
		}
		return err
	}))
	return float64(size) / mib
}
