package engine_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
	"kiosc/cluster/transfer"
)

func init() {
	helper.Register("test", func(conn *helper.Conn, args []string) error {
		switch args[0] {
		case "store":
			data, err := io.ReadAll(conn)
			return errors.Join(err, os.WriteFile("/volume/file", data, 0o600), conn.Report(len(data)))
		case "killed":
			os.Exit(137)
		case "child killed":
			return errors.New("restic backup failed: (signal: killed)")
		case "transport":
			_, socket := conn.Reader.(*net.UnixConn)
			return fmt.Errorf("socket: %t", socket)
		case "cat":
			interfaces, _ := net.Interfaces()
			for _, i := range interfaces {
				if i.Flags&net.FlagUp != 0 && i.Flags&net.FlagLoopback == 0 {
					return errors.New("the helper has a network")
				}
			}
			cat := exec.Command("cat", "/volume/file")
			cat.Stdout = conn
			return cat.Run()
		}
		fmt.Fprintln(os.Stderr, "last words")
		os.Exit(3)
		return nil
	})
}

func testHelpers(t *testing.T) {
	t.Parallel()
	// A sweep covers the whole cluster, so in the shared one it would remove the volumes and helpers of other tests.
	cfg := config(randomHex(4), "")
	cfg.ClusterID, cfg.StateDir = randomHex(8), t.TempDir()
	t.Cleanup(func() { require.NoError(t, removeCluster(context.Background(), cfg.ClusterID)) })
	e, err := engine.Open(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
	ctx := t.Context()
	cat, err := exec.LookPath("cat")
	require.NoError(t, err)
	staging := transfer.Volume{Project: randomHex(4), Name: "data", Staging: randomHex(4)}
	with := func(v transfer.Volume, write bool, arg string) engine.Helper {
		return engine.Helper{
			Mode:     "test",
			Args:     []string{arg},
			Programs: []string{cat},
			Volumes:  []engine.HelperVolume{{Volume: v, Path: "/volume", Writable: write, Create: write}},
		}
	}
	exists := func(v transfer.Volume) bool {
		ok, err := e.HasVolume(ctx, v)
		require.NoError(t, err)
		return ok
	}

	require.ErrorIs(t, e.RunHelper(ctx, with(staging, false, "cat"), nil), engine.ErrNoVolume)
	require.False(t, exists(staging))

	content, stored := strings.Repeat("0123456789", 300_000), 0
	store := with(staging, true, "store")
	store.Report = func(r helper.Report) error { return r.Decode(&stored) }
	require.NoError(t, e.RunHelper(ctx, store, func(s *engine.HelperStream) error {
		require.NoError(t, e.SweepHelpers(ctx, time.Hour*24))
		require.NoError(t, e.CheckUnmounted(ctx, staging))
		apps, err := e.List(ctx)
		require.NoError(t, err)
		require.Empty(t, apps)
		resources, err := e.Resources(ctx, false)
		require.NoError(t, err)
		for _, c := range resources.Containers {
			require.True(t, c.Self || !strings.HasPrefix(c.Name, "kiosc-helper-"), "a helper is not an orphan")
		}
		for _, v := range resources.Volumes {
			require.NotContains(t, v.Name, staging.Staging)
		}
		_, err = io.WriteString(s, content)
		return err
	}))
	require.Equal(t, len(content), stored)
	inventory, err := e.Volumes(ctx)
	require.NoError(t, err)
	for _, v := range inventory.Volumes {
		require.NotEqual(t, staging.Project, v.Project)
	}

	require.NoError(t, e.RunHelper(ctx, with(staging, false, "cat"), func(s *engine.HelperStream) error {
		read, err := io.ReadAll(s)
		require.True(t, string(read) == content)
		return err
	}))
	require.ErrorContains(t, e.RunHelper(ctx, with(staging, false, "store"), nil), "read-only file system")
	require.ErrorContains(t, e.RunHelper(ctx, with(staging, false, "crash"), nil), "status 3: last words")

	require.ErrorContains(t, e.RunHelper(ctx, with(staging, false, "transport"), nil), "socket: true")
	for _, arg := range []string{"killed", "child killed"} {
		require.ErrorContains(t, e.RunHelper(ctx, with(staging, false, arg), nil),
			"probably because it ran out of memory. Its limit is 1")
	}

	// For Docker, as for an agent in a container, this path does not exist.
	dir, err := os.Open(t.TempDir())
	require.NoError(t, err)
	defer dir.Close()
	hidden := config(randomHex(4), "")
	hidden.ClusterID, hidden.StateDir = cfg.ClusterID, fmt.Sprint("/proc/self/fd/", dir.Fd())
	contained, err := engine.Open(ctx, hidden)
	require.NoError(t, err)
	defer contained.Close()
	require.ErrorContains(t, contained.RunHelper(ctx, with(staging, false, "transport"), nil), "socket: false")
	require.ErrorContains(t, contained.RunHelper(ctx, with(staging, false, "crash"), nil), "status 3: last words")

	// The next process of the node removes the helper, and later the stale volume.
	restarted, err := engine.Open(ctx, cfg)
	require.NoError(t, err)
	defer restarted.Close()
	require.Error(t, e.RunHelper(ctx, with(staging, true, "store"), func(*engine.HelperStream) error {
		require.NoError(t, restarted.SweepHelpers(ctx, 24*time.Hour))
		return nil
	}))
	require.True(t, exists(staging))
	require.NoError(t, e.RemoveStaleStaging(ctx, time.Now().Add(time.Minute)))
	require.False(t, exists(staging))

	regular := transfer.Volume{Project: staging.Project, Name: "data"}
	idle := with(regular, true, "store")
	idle.Evictable = true
	removed := make(chan error, 1)
	require.ErrorContains(t, e.RunHelper(ctx, idle, func(s *engine.HelperStream) error {
		go func() { removed <- e.RemoveVolume(context.Background(), regular.Project, regular.Name) }()
		_, err := io.ReadAll(s)
		return err
	}), "removed")
	require.NoError(t, <-removed)
	require.False(t, exists(regular))
}
