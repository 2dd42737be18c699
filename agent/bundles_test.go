package agent

import (
	"archive/tar"
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/oci"
	"kiosc/cluster/wire"
)

func TestStart_NeverRunsWithoutItsBundle(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	m := w.newFakeManager("a")
	cfg := w.config("", m.addr)
	w.start(cfg)
	leader := m.session().lead(1)
	leader.inventory()

	var content bytes.Buffer
	require.NoError(t, tar.NewWriter(&content).WriteHeader(&tar.Header{Name: "app.py"}))
	part, id := oci.BlobOf(content.Bytes()), randomHex(6)
	order := &wire.Order{Term: 1, Container: id, Generation: 1, Placement: 1, Action: "start", Spec: wire.Spec{
		Project: "p-" + id,
		Image:   appImage,
		Command: []string{"wait"},
		Timeout: time.Minute,
		Bundles: []wire.Bundle{{Path: "/srv/app", Parts: []oci.Blob{part}, Code: true}},
	}}
	// An agent has crashed before it could copy the files.
	empty, err := cfg.Engine.Create(t.Context(), engine.Making{Container: id, Generation: 1, Placement: 1,
		Spec: order.Spec, ImageID: appImage})
	require.NoError(t, err)

	leader.send(order)
	leader.report("a request for the bundle", func(r *wire.Report) bool { return r.NeedsBundles })
	dir := filepath.Join(cfg.Dir, "bundles", order.Spec.Project)
	require.NoError(t, os.MkdirAll(dir, 0o700))
	require.NoError(t, os.WriteFile(filepath.Join(dir, strings.TrimPrefix(part.Digest, "sha256:")+".part"),
		content.Bytes(), 0o600))
	leader.send(order)
	started := leader.done(id, 1)
	require.Equal(t, "running", started.State)
	require.NotEqual(t, empty, started.Observed.DockerID)
	defer cfg.Engine.Remove(t.Context(), started.Observed.DockerID)
	_, err = docker.ContainerStatPath(t.Context(), started.Observed.DockerID, "/srv/app/app.py")
	require.NoError(t, err)

	require.NoError(t, os.RemoveAll(dir))
	order.Generation, order.Action, order.Spec.BundleFailure = 2, "restart", "the store is down"
	leader.send(order)
	failed := leader.done(id, 2)
	require.True(t, failed.Kept)
	require.Equal(t, "the store is down", failed.FailureMsg.String())
}
