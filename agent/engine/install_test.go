package engine_test

import (
	"context"
	"encoding/json"
	"errors"
	"os/exec"
	"testing"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

func TestHardening_InstallationHasTheSandboxOfAnApp(t *testing.T) {
	t.Parallel()
	e, ctx := open(t, engine.ModeAuto)
	hostConfig := func(name string) (host container.HostConfig) {
		out, err := exec.CommandContext(ctx, "docker", "inspect", "-f", "{{json .HostConfig}}", name).Output()
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(out, &host))
		return host
	}
	limits := spec("sandbox")
	limits.Port, limits.LimitMilliCPUs, limits.LimitMemory, limits.MaxProcesses = 0, 500, 64<<20, 99
	limits.NoFileSoft, limits.NoFileHard, limits.MaxFileSize = 512, 1024, new(int64(32<<20))
	image, _, err := e.EnsureImage(ctx, engine.Wanted{Image: app}, func(engine.PullProgress) {})
	require.NoError(t, err)
	id, err := e.Create(ctx, engine.Making{Container: cluster, Generation: 1, Spec: limits, ImageID: image})
	require.NoError(t, err)
	want := hostConfig(id)

	var got container.HostConfig
	errUnprotected := errors.New("no firewall")
	job := transfer.Install{Command: "true", LockFile: "lock", Limits: limits, Timeout: time.Minute, MaxDisk: 32 << 20}
	_, err = e.Install(ctx, engine.Installation{
		Job:   job,
		Image: engine.Wanted{Image: app, Exact: &wire.ExactImage{ID: image, Pinned: true}},
		Protect: func(_ context.Context, n engine.ProjectNetwork) error {
			got = hostConfig("kiosc-" + n.Project)
			return errUnprotected
		},
	})
	require.ErrorIs(t, err, errUnprotected, "the command does not start without its firewall")
	require.NotEqual(t, want.NetworkMode, got.NetworkMode)
	require.Equal(t, []any{[]string{"no-new-privileges"}, int64(64 << 20)}, []any{got.SecurityOpt, got.Memory})
	got.NetworkMode, got.LogConfig, got.Tmpfs = want.NetworkMode, want.LogConfig, want.Tmpfs
	require.Equal(t, want, got)
}
