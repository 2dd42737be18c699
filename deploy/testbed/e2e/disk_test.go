//go:build e2e

package e2e_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
	"kiosc/manager/node/disk"
)

// fill writes a file until only so many bytes are left on the disk of a directory.
func fill(t *testing.T, dir string, left int64) (file string) {
	t.Helper()
	f, err := os.CreateTemp(dir, "filling-*")
	require.NoError(t, err)
	defer f.Close()
	const page = 4 << 10
	var size int64
	for room := free(t, dir) - left; room >= page; room = min(room, free(t, dir)-left) {
		if err := syscall.Fallocate(int(f.Fd()), 0, size, room); err != nil {
			room /= 2 // others write, too
			continue
		}
		size += room
	}
	return f.Name()
}

const nodesPage = "/kioscadmin/overview/nodes"

// TestFullDisk fills the disk of the manager that leads: nearly, and then whole.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	const size = 200 << 20
	c := testbed.StartCluster(t, testbed.Options{Shared: true, Managers: 3, Disks: map[string]string{"p1": "200m"}})
	first, second := c.Manager(1), c.Manager(2)
	require.Equal(t, "p1", c.Leader().Name)
	project := c.Project()
	folders := "/files/api/folder/list-create/" + project
	status := func(m *testbed.Manager) string { return m.CLI("cluster", "status") }

	// Nearly full: every manager says so and takes no files, and people can go on.
	filling := fill(t, first.Dir, size/20)
	second.Wait(moment, "the other manager warns", func() bool {
		return strings.Contains(status(second), "is nearly full: ")
	})
	for _, m := range []*testbed.Manager{first, second} {
		_, err := m.TryUpload(project, "a.txt", []byte("a"))
		require.ErrorContains(t, err, "status 507: ")
		require.ErrorContains(t, err, "low on disk space")
		require.Contains(t, pageAt(m, nodesPage), "is nearly full: ", "people can log in")
	}
	require.Equal(t, "p1", c.Leader().Name)
	require.NoError(t, os.Remove(filling))
	second.Wait(moment, "files are taken again", func() bool {
		_, err := second.TryUpload(project, "a.txt", []byte("a"))
		return err == nil
	})

	// Full: another manager leads, and this one refuses changes at once, with the cause.
	filling = fill(t, first.Dir, 0)
	require.NotEqual(t, "p1", c.LeaderOtherThan(first).Name)
	var said string
	made := 0
	second.Wait(moment, "changes are refused", func() bool {
		made++
		c.Create(fmt.Sprint("app ", made), nil) // which the disk has no room for
		began := time.Now()
		code, body, err := first.Try(moment, http.MethodPost, folders, map[string]any{"name": "x"})
		said = string(body)
		return err == nil && code == http.StatusServiceUnavailable && time.Since(began) < 5*time.Second
	})
	require.Contains(t, said, "This manager's disk is full")
	code, body := first.Request(http.MethodGet, "/readyz", nil)
	require.Equal(t, http.StatusServiceUnavailable, code)
	require.Contains(t, string(body), "This manager's disk is full")
	second.Wait(moment, "the others say so", func() bool { return strings.Contains(status(second), "is full: ") })
	require.Contains(t, first.Output(), "is full: ")
	require.NotEqual(t, "p1", c.Leader().Name)
	require.Contains(t, pageAt(second, nodesPage), "is full: ")
	c.Create("another", nil)

	// It also starts with a full disk, and catches up as soon as there is room.
	first.Stop()
	first.Start()
	first.Wait(moment, "it is back", func() bool {
		code, _, err := first.Try(time.Second, http.MethodGet, "/readyz", nil)
		return err == nil && code == http.StatusServiceUnavailable
	})
	require.NoError(t, os.Remove(filling))
	c.WaitReady()
	second.Wait(moment, "nobody warns any more", func() bool {
		text := status(second)
		return !strings.Contains(text, "disk-space") && !strings.Contains(text, "node-health")
	})
	code, body = first.Request(http.MethodPost, folders, map[string]any{"name": "x"})
	require.Equal(t, http.StatusCreated, code, string(body))
}

// free is how many bytes are free on the disk of a directory.
func free(t *testing.T, dir string) int64 {
	t.Helper()
	room, _, err := disk.Measure(dir)
	require.NoError(t, err)
	return int64(room)
}
