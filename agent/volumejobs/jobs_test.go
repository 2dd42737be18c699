package volumejobs_test

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
	"kiosc/agent/volumejobs"
	"kiosc/cluster/transfer"
)

// host runs jobs on the machine's Docker Engine. Moves go between two volumes.
type host struct {
	*testing.T
	cluster  string
	engine   *engine.Engine
	handlers transfer.Handlers
}

// newHost uses Docker's attach stream if stateDir is empty.
func newHost(t *testing.T, stateDir string) *host {
	h := &host{T: t, cluster: strings.ToLower(rand.Text()), handlers: make(transfer.Handlers)}
	var err error
	h.engine, err = engine.Open(t.Context(), engine.Config{ClusterID: h.cluster, NodeID: "node", StateDir: stateDir})
	require.NoError(t, err)
	jobs := volumejobs.New(h.engine)
	jobs.Register(h.handlers)
	t.Cleanup(func() {
		jobs.Close()
		h.engine.Close()
		left := h.list("ps", "-a")
		if volumes := h.list("volume", "ls"); len(volumes) > 0 {
			h.docker(append([]string{"volume", "rm"}, volumes...)...)
		}
		require.Empty(t, left)
	})
	return h
}

func (h *host) docker(args ...string) []string {
	h.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	require.NoError(h, err, "%s", out)
	return strings.Fields(string(out))
}

func (h *host) list(args ...string) []string {
	return h.docker(append(args, "-q", "--filter", "label=kiosc.cluster="+h.cluster)...)
}

// Run implements transfer.Runner.
func (h *host) Run(ctx context.Context, _ string, call transfer.Call) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer l.Close()
	agent, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		return err
	}
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = h.handlers.Serve(h.Context(), agent) })
	manager, err := l.Accept()
	if err != nil {
		return err
	}
	return call.Run(ctx, manager, nil)
}

func (h *host) run(job transfer.Job) error { return h.Run(h.Context(), "", transfer.Call{Job: job}) }

func (h *host) load(v transfer.Volume, archive []byte) error {
	return h.Run(h.Context(), "", transfer.Call{
		Job: transfer.ImportVolume{Volume: v, MaxBytes: 10 << 20},
		Stream: func(_ context.Context, s *transfer.Stream) error {
			_, err := s.Write(archive)
			return err
		},
	})
}

// export returns the files of a volume by name.
func (h *host) export(v transfer.Volume) (files map[string]file, err error) {
	files = make(map[string]file)
	err = h.Run(h.Context(), "", transfer.Call{
		Job: transfer.ExportVolume{Volume: v},
		Stream: func(_ context.Context, s *transfer.Stream) error {
			for r := tar.NewReader(s); ; {
				header, err := r.Next()
				if err != nil {
					return nil // the job's result decides
				}
				content, _ := io.ReadAll(r)
				files[header.Name] = file{header.Uid, header.Mode, header.PAXRecords[capability], string(content)}
			}
		},
	})
	return files, err
}

func (h *host) requireFiles(v transfer.Volume, want map[string]file) {
	h.Helper()
	got, err := h.export(v)
	require.NoError(h, err)
	require.Len(h, got, len(want))
	for name := range want {
		require.True(h, got[name] == want[name], name)
	}
}

func (h *host) pass(from, to transfer.Volume, final bool) error {
	var sent, received transfer.VolumeResult
	err := transfer.Pipe(h.Context(), h,
		transfer.End{Call: transfer.Call{
			Job:    transfer.SendVolume{Volume: from, Move: "1", Final: final},
			Result: &sent,
		}},
		transfer.End{Call: transfer.Call{
			Job:    transfer.ReceiveVolume{Volume: to, Move: "1", Final: final},
			Result: &received,
		}})
	if err == nil && (sent != received || final == (sent.Digest == "")) {
		return errors.New("the results differ")
	}
	return err
}

const capability = "SCHILY.xattr.security.capability"

type file struct {
	uid                 int
	mode                int64
	capability, content string
}

func sample() map[string]file {
	return map[string]file{
		"./":      {uid: 1000, mode: 0o2700},
		"./large": {uid: 1001, mode: 0o6700, content: strings.Repeat(rand.Text(), 200_000)},
		"./ping":  {mode: 0o755, capability: "\x01\x00\x00\x02\x00\x04" + string(make([]byte, 14))},
	}
}

// pack returns an archive. It is marked as an export if it has the top directory.
func pack(t *testing.T, files map[string]file) []byte {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if top, ok := files["./"]; ok {
		require.NoError(t, w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: "./", Uid: top.uid, Gid: 5,
			Mode: top.mode, PAXRecords: map[string]string{"comment": "Kiosc volume"}}))
	}
	for name, f := range files {
		header := &tar.Header{Name: name, Uid: f.uid, Gid: 5, Mode: f.mode, Size: int64(len(f.content))}
		if f.capability != "" {
			header.PAXRecords = map[string]string{capability: f.capability}
		}
		if name != "./" {
			require.NoError(t, w.WriteHeader(header))
			io.WriteString(w, f.content)
		}
	}
	require.NoError(t, w.Close())
	return archive.Bytes()
}

var (
	data    = transfer.Volume{Project: "p", Name: "data"}
	staging = transfer.Volume{Project: "p", Name: "data", Staging: "1"}
)

func TestImport_ReplacesAVolume(t *testing.T) {
	t.Parallel()
	h, files := newHost(t, t.TempDir()), sample()
	_, err := h.export(data)
	require.ErrorContains(t, err, "does not exist")
	require.ErrorContains(t, h.run(transfer.ApplyStaging{Volume: staging}), "does not exist")
	require.ErrorContains(t, h.load(staging, bytes.Repeat([]byte("no archive"), 2<<20)), "not a tar archive")
	require.ErrorContains(t, h.load(staging, pack(t, files)[:1<<20]), "incomplete")
	require.Error(t, h.load(data, pack(t, files)))
	require.Empty(t, h.list("volume", "ls"))

	require.NoError(t, h.load(staging, pack(t, files)))
	require.NoError(t, h.run(transfer.ApplyStaging{Volume: staging}))
	h.requireFiles(data, files)

	require.NoError(t, h.load(staging, pack(t, map[string]file{"notes": {uid: 501, mode: 0o644, content: "laptop"}})))
	require.NoError(t, h.run(transfer.ApplyStaging{Volume: staging}))
	h.requireFiles(data, map[string]file{"./": files["./"], "./notes": {uid: 1000, mode: 0o644, content: "laptop"}})

	require.Error(t, h.run(transfer.RemoveStaging{Volume: data}))
	for range 2 {
		require.NoError(t, h.run(transfer.RemoveStaging{Volume: staging}))
	}
	require.Len(t, h.list("volume", "ls"), 1)
}

func init() {
	helper.Register("app", func(*helper.Conn, []string) error { return nil })
}

func TestMove(t *testing.T) {
	t.Parallel()
	h, files := newHost(t, ""), sample()
	require.ErrorContains(t, h.pass(staging, transfer.Volume{Staging: "unused"}, false), "does not exist")
	require.NoError(t, h.load(staging, pack(t, files)))
	require.NoError(t, h.pass(staging, data, false))
	var helpers []string
	require.Eventually(t, func() bool {
		helpers = h.list("ps")
		return len(helpers) == 2
	}, time.Minute, 50*time.Millisecond)
	require.NoError(t, h.pass(staging, data, false))
	require.Equal(t, helpers, h.list("ps"), "the passes share their helpers")

	// An app that mounts the volume prevents every write, and the final read.
	app := h.docker(append([]string{"run", "-d", "--network=none", "--volumes-from", h.mounting(helpers, "/target"),
		"-e", "LD_LIBRARY_PATH=/lib/kiosc", h.docker("inspect", "-f", "{{.Image}}", helpers[0])[0]},
		helper.Command("app")...)...)[0]
	errs := []error{h.run(transfer.SendVolume{Volume: data, Final: true}), h.run(transfer.ReceiveVolume{Volume: data}),
		h.run(transfer.ApplyStaging{Volume: staging})}
	h.docker("rm", "-f", app)
	for _, err := range errs {
		require.ErrorContains(t, err, "in use by the Docker container")
	}

	// The final pass does not depend on the helpers of earlier ones.
	h.docker("kill", h.mounting(helpers, "/target"))
	files["./new"] = file{mode: 0o600, content: "new"}
	require.NoError(t, h.load(staging, pack(t, files)))
	require.NoError(t, h.pass(staging, data, true))
	h.requireFiles(data, files)

	// A canceled move does not keep its volumes in use.
	require.NoError(t, h.pass(staging, data, false))
	require.NoError(t, h.engine.RemoveVolume(t.Context(), data.Project, data.Name))
}

// mounting returns the container with a mount point.
func (h *host) mounting(containers []string, path string) string {
	for _, id := range containers {
		if h.docker("inspect", "-f", "{{(index .Mounts 0).Destination}}", id)[0] == path {
			return id
		}
	}
	return ""
}
