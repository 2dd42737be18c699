package agent

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

func TestStart_WaitsForARequiredVolume(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	manager := w.newFakeManager("a")
	cfg := w.config("", manager.addr)
	w.start(cfg)
	leader := manager.session().lead(5)
	leader.has()
	id, other := randomHex(6), randomHex(6)
	data := wire.VolumeRef{Project: "p-" + id, Name: "data"}
	start := func(id string, required bool) {
		leader.send(&wire.Order{Term: 5, Container: id, Generation: 1, Placement: 1, Action: "start", Spec: wire.Spec{
			Project: data.Project,
			Image:   appImage,
			Command: []string{"site", "8080"},
			Port:    8080,
			Timeout: time.Minute,
			Volumes: []wire.Volume{{Name: data.Name, Path: "/data", Exists: required, Required: required}},
		}})
	}
	t.Cleanup(func() { require.NoError(t, cfg.Engine.RemoveVolume(context.Background(), data.Project, data.Name)) })
	start(id, true)
	waiting := leader.report("the start ends or waits", func(r *wire.Report) bool { return r.Done || r.Missing != nil })
	require.Equal(t, []wire.VolumeRef{data}, waiting.Missing)
	require.False(t, waiting.Done)
	created, err := cfg.Engine.HasVolume(t.Context(), transfer.Volume{Project: data.Project, Name: data.Name})
	require.NoError(t, err)
	require.False(t, created)

	for _, id := range []string{other, id} { // the first start creates the volume, as a restore would
		start(id, id != other)
		done := leader.done(id, 1)
		t.Cleanup(func() { require.NoError(t, cfg.Engine.Remove(context.Background(), done.Observed.DockerID)) })
		require.Equal(t, "running", done.State)
	}
}
