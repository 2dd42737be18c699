package engine_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"path"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/docker/docker/client"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/datamount"
	"kiosc/cluster/wire"
)

// behindMock opens the real engine through a proxy, for behavior of other Docker versions and kernels. patch gets the
// last element of each path, and returns fields to set in the response. The field "message" makes it an error.
func behindMock(t *testing.T, cfg engine.Config, patch func(endpoint string) map[string]any) *engine.Engine {
	t.Helper()
	real, err := client.NewClientWithOpts(client.FromEnv)
	require.NoError(t, err)
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker" },
		Transport: &http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(ctx context.Context, _, _ string) (net.Conn, error) { return real.Dialer()(ctx) },
		},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fields := patch(path.Base(r.URL.Path))
		if fields == nil {
			proxy.ServeHTTP(w, r)
			return
		}
		status, body := http.StatusInternalServerError, map[string]any{}
		if fields["message"] == nil {
			response := httptest.NewRecorder()
			proxy.ServeHTTP(response, r)
			status = response.Code
			json.Unmarshal(response.Body.Bytes(), &body)
		}
		maps.Copy(body, fields)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		json.NewEncoder(w).Encode(body)
	}))
	t.Cleanup(server.Close)
	cfg.ClusterID, cfg.NodeID, cfg.Host = cluster, t.Name(), "tcp://"+server.Listener.Addr().String()
	e, err := engine.Open(t.Context(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { e.Close() })
	return e
}

func TestStart_NoGPUOnDocker29(t *testing.T) {
	t.Parallel()
	e := behindMock(t, engine.Config{}, func(endpoint string) map[string]any {
		if endpoint != "start" {
			return nil
		}
		return map[string]any{"message": "failed to discover GPU vendor from CDI: no known GPU vendor found"}
	})
	id, err := e.Create(t.Context(), engine.Making{Container: uuid.NewString(), Spec: spec("gpu"), ImageID: app})
	require.NoError(t, err)
	require.ErrorContains(t, e.Start(t.Context(), id), "this Docker host has no GPU that Docker can use")
}

func TestResources_ImageRemovedWhileListing(t *testing.T) {
	t.Parallel()
	var lists atomic.Int32
	e := behindMock(t, engine.Config{}, func(endpoint string) map[string]any {
		if endpoint != "json" || lists.Add(1) != 2 { // containers are listed first
			return nil
		}
		return map[string]any{"message": "rpc error: code = NotFound desc = content digest sha256:ca75: not found"}
	})
	require.NotEmpty(t, resourcesOf(t, e, false).Images)
}

func TestRefresh_FollowsCgroupControllers(t *testing.T) {
	t.Parallel()
	var available atomic.Bool
	e := behindMock(t, engine.Config{}, func(endpoint string) map[string]any {
		if endpoint != "info" {
			return nil
		}
		return map[string]any{"MemoryLimit": available.Load(), "PidsLimit": available.Load(), "CpuCfsQuota": true}
	})
	require.NoError(t, e.Refresh(t.Context()))
	require.Len(t, e.Warnings(), 1)
	require.Contains(t, e.Warnings()[0].String(), "unavailable: memory, pids.")
	available.Store(true)
	require.NoError(t, e.Refresh(t.Context()))
	require.Empty(t, e.Warnings())
}

func TestSpaces_SurviveRefresh(t *testing.T) {
	t.Parallel()
	var root atomic.Value
	root.Store(t.TempDir())
	e := behindMock(t, engine.Config{}, func(endpoint string) map[string]any {
		if endpoint != "info" {
			return nil
		}
		return map[string]any{"DockerRootDir": root.Load()}
	})
	_, err := e.Disks(t.Context())
	require.NoError(t, err)
	moved := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", moved, "tmpfs", 0, "size=1m"))
	defer syscall.Unmount(moved, syscall.MNT_DETACH)
	root.Store(moved)
	require.NoError(t, e.Refresh(t.Context()))
	_, err = e.Spaces()
	require.NoError(t, err, "the disk is still monitored")

	_, err = e.Disks(t.Context())
	require.NoError(t, err)
	spaces, err := e.Spaces()
	require.NoError(t, err)
	require.EqualValues(t, 1<<20, spaces[0].Total, "the new data root is found")
}

func TestDisks_ContainerdRoot(t *testing.T) {
	t.Parallel()
	withRoot := func(root string) *engine.Engine {
		cfg := engine.Config{ContainerdRoot: root, DataSources: []datamount.Source{datamount.Source(root)}}
		return behindMock(t, cfg, func(endpoint string) map[string]any {
			if endpoint != "info" {
				return nil
			}
			return map[string]any{
				"DriverStatus": [][]string{{"driver-type", "io.containerd.snapshotter.v1"}},
				"Containerd":   map[string]any{"Address": "/var/run/docker/containerd/containerd.sock"},
			}
		})
	}
	measure := func(e *engine.Engine, count int) wire.DiskSpace {
		disks, err := e.Disks(t.Context())
		require.NoError(t, err)
		require.Len(t, disks, count)
		return disks[0]
	}
	root := t.TempDir()
	require.NoError(t, syscall.Mount("tmpfs", root, "tmpfs", 0, "size=1m"))
	defer syscall.Unmount(root, syscall.MNT_DETACH)
	e := withRoot(root)
	require.Equal(t, wire.DiskSpace{Free: 1 << 20, Total: 1 << 20}, measure(e, 2))
	_, err := e.Create(t.Context(), engine.Making{Spec: reading(wire.DataMount{Source: datamount.Source(root)})})
	require.ErrorContains(t, err, "cannot be mounted in apps", "it has the files of all containers")

	e = withRoot("")
	measure(e, 1)
	require.Empty(t, e.Warnings(), "a containerd that dockerd starts is in Docker's data root")

	e = withRoot(filepath.Join(root, "typo"))
	measure(e, 1)
	require.Contains(t, fmt.Sprint(e.Warnings()), "Set KIOSC_CONTAINERD_ROOT")
}
