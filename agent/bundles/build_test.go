package bundles

import (
	"context"
	"crypto/rand"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/oci"
	"kiosc/cluster/transfer"
)

func TestPackageCaches_AreBoundedAndExpire(t *testing.T) {
	m, cluster := newManager(t), strings.ToLower(rand.Text()[:8])
	e, err := engine.Open(t.Context(), engine.Config{ClusterID: cluster, NodeID: cluster, NetworkMode: engine.ModeAuto,
		Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
	m.cache.engine = e // it has not measured its disk, so the total is limited to maxSize
	digest := oci.BlobOf([]byte("image")).Digest
	add := func(project string, size int64, age time.Duration) {
		v := packagesVolume(project, digest)
		out, err := exec.Command("docker", "volume", "create", "--label", "kiosc.cluster="+cluster,
			"kiosc-"+cluster+"-.staging-"+v.Staging).CombinedOutput()
		require.NoError(t, err, "%s", out)
		t.Cleanup(func() { require.NoError(t, e.RemoveStaging(context.Background(), v)) })
		file, err := m.cache.file(project, digest, packagesSuffix)
		require.NoError(t, err)
		require.NoError(t, m.cache.writeText(file, strconv.FormatInt(size, 10)))
		require.NoError(t, os.Chtimes(file, time.Time{}, time.Now().Add(-age)))
	}
	add("recent", maxPackageCache, time.Minute)
	add("deleted", maxPackageCache, time.Hour)
	add("beyond-the-total", maxPackageCache, 2*time.Hour)
	add("large", maxPackageCache+1, 0)
	add("expired", 1, unusedPartLife+time.Hour)
	add("building", 1, unusedPartLife+time.Hour)
	file, _ := m.cache.file("building", digest, packagesSuffix)
	release, _ := m.cache.tryLock(file)
	defer release()
	require.Contains(t, m.cache.Sweep(t.Context()), packagesVolume("recent", digest).Staging)

	var remaining []transfer.CachedBundle
	deleted := transfer.CachedBundle{Project: "deleted", Digest: digest, Packages: true}
	_, err = m.run(transfer.PruneBundles{}, &remaining)
	require.NoError(t, err)
	require.Contains(t, remaining, deleted)
	_, err = m.run(transfer.PruneBundles{Remove: []transfer.CachedBundle{deleted}}, &remaining)
	require.NoError(t, err)
	for project, want := range map[string]bool{"recent": true, "building": true, "deleted": false,
		"beyond-the-total": false, "large": false, "expired": false} {
		exists, err := e.HasVolume(t.Context(), packagesVolume(project, digest))
		require.NoError(t, err)
		require.Equal(t, want, exists, project)
	}
}
