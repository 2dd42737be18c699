package engine_test

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/docker/docker/api/types/volume"
	"github.com/stretchr/testify/require"

	"kiosc/agent/bundles"
	"kiosc/agent/engine"
	"kiosc/cluster/oci"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// bundleHost is an engine with a cache, and the manager's side of its transfers.
type bundleHost struct {
	*testing.T
	engine *engine.Engine
	cache  *bundles.Cache
	dir    string
	parts  map[string][]byte
}

func newBundleHost(t *testing.T) *bundleHost {
	h := &bundleHost{T: t, engine: openEngine(t, ""), dir: t.TempDir(), parts: make(map[string][]byte)}
	h.cache = bundles.New(h.dir, h.engine, slog.New(slog.DiscardHandler))
	return h
}

// bundle has a part for each entry. The content of a file is its name.
func (h *bundleHost) bundle(path string, entries ...tar.Header) wire.Bundle {
	b := wire.Bundle{ID: oci.BlobOf([]byte(randomHex(8))).Digest, Path: path}
	for _, entry := range entries {
		var part bytes.Buffer
		w := tar.NewWriter(&part)
		if entry.Linkname == "" && !strings.HasSuffix(entry.Name, "/") {
			entry.Size = int64(len(entry.Name))
		}
		require.NoError(h, w.WriteHeader(&entry))
		_, err := w.Write([]byte(entry.Name[:entry.Size]))
		require.NoError(h, err)
		require.NoError(h, w.Flush())
		blob := oci.BlobOf(part.Bytes())
		b.Parts, h.parts[blob.Digest] = append(b.Parts, blob), part.Bytes()
	}
	return b
}

func (h *bundleHost) run(job transfer.Job) error {
	handlers := make(transfer.Handlers)
	h.cache.Register(handlers)
	manager, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { handlers.Serve(h.Context(), agent) })
	return transfer.Call{Job: job, Stream: func(_ context.Context, s *transfer.Stream) error {
		digest := make([]byte, 71)
		_, err := io.ReadFull(s, digest)
		if err == nil {
			_, err = s.Write(h.parts[string(digest)])
		}
		return err
	}}.Run(h.Context(), manager, nil)
}

func (h *bundleHost) create(image string, spec wire.Spec) (id string, hiding []string) {
	h.Helper()
	require.NoError(h, h.run(transfer.LoadBundles{Project: spec.Project, Bundles: spec.Bundles,
		Dependencies: spec.Dependencies}))
	content, done, err := h.cache.Open(h.Context(), &spec)
	require.NoError(h, err)
	defer done()
	id, err = h.engine.Create(h.Context(), engine.Making{Container: randomHex(6), Generation: 1, Spec: spec,
		ImageID: image, Content: content})
	require.NoError(h, err)
	h.Cleanup(func() { h.engine.Remove(context.Background(), id) })
	hiding, err = h.engine.Fill(h.Context(), id, content)
	require.NoError(h, err)
	return id, hiding
}

func testBundles(t *testing.T) {
	t.Parallel()
	h, project := newBundleHost(t), randomHex(4)
	image := imageWithUser(t, "jovyan", accounts)
	code := h.bundle("/seeded",
		tar.Header{Name: "app.py", Mode: 0o644},
		tar.Header{Name: "data/", Mode: 0o755},
		tar.Header{Name: "data/example", Mode: 0o644},
	)
	code.Code, code.Deployed = true, time.Unix(1700000000, 0)
	frozen := h.bundle("/link", // the image links it to /empty
		tar.Header{Name: "./", Mode: 0o2770, Uid: 7, Gid: 100, ModTime: time.Unix(5, 0)},
		tar.Header{Name: "./tool", Mode: 0o4755, Uid: 7, Gid: 8, ModTime: time.Unix(6, 0)},
		tar.Header{Name: "./up", Typeflag: tar.TypeSymlink, Linkname: "../../../seeded/data"},
	)
	spec := specOf(project, "tree", ".", "/empty")
	spec.ReadOnlyRoot, spec.Bundles = true, []wire.Bundle{code, frozen}
	spec.Volumes = []wire.Volume{{Name: "data", Path: "/seeded/data"}}
	id, hiding := h.create(image, spec)
	require.Equal(t, []string{"/seeded/data"}, hiding)
	out := runToExit(t, h.engine, id)
	require.Regexp(t, `^\. 1000:100 755 \d+ writable
app.py 1000:100 644 1700000000 writable
data 0:0 755 \d+
/empty 7:100 2770 5 writable
/empty/tool 7:8 755 6
/empty/up 0:0 777 \S+
$`, out, "neither the image's file nor the bundle's data/example appears")

	users, err := h.engine.DiskUsers(t.Context())
	require.NoError(t, err)
	require.Len(t, users, 1, "the helper is gone")
	require.InDelta(t, 6*4096, users[0].Copied, 1024)
	require.NoError(t, h.engine.Remove(t.Context(), id))
	for _, dir := range users[0].Anonymous {
		_, err := docker.VolumeInspect(t.Context(), filepath.Base(filepath.Dir(dir)))
		require.Error(t, err, "the copies are removed with the container")
	}
}

func testDependencies(t *testing.T) {
	t.Parallel()
	h, project := newBundleHost(t), randomHex(4)
	image := imageID(t, h.engine)
	code := h.bundle("/srv/app", tar.Header{Name: "app.py", Mode: 0o644})
	code.Code, code.Deployed = true, time.Unix(1700000000, 0)
	packages := h.bundle("/kiosc-deps", tar.Header{Name: "lib.py", Mode: 0o644, Uid: 9, ModTime: time.Unix(6, 0)})
	spec := specOf(project, "tree", ".", "/kiosc-deps")
	spec.Bundles, spec.Dependencies = []wire.Bundle{code}, &packages
	first, _ := h.create(image, spec)
	clear(h.parts) // everything is cached
	second, _ := h.create(image, spec)
	require.Regexp(t, `^\. 0:0 777 1700000000 writable
app.py 0:0 666 1700000000 writable
/kiosc-deps 0:0 755 \d+
/kiosc-deps/lib.py 9:0 644 6
$`, runToExit(t, h.engine, second))

	count := func() (n int) {
		all, err := docker.VolumeList(t.Context(), volume.ListOptions{})
		require.NoError(t, err)
		for _, v := range all.Volumes {
			if strings.Contains(v.Name, project) {
				n++
			}
		}
		return n
	}
	require.Equal(t, 1, count(), "the instances share a volume")
	listed, err := h.engine.Volumes(t.Context())
	require.NoError(t, err)
	for _, v := range listed.Volumes {
		require.NotEqual(t, project, v.Project)
	}

	age := func() {
		files, _ := filepath.Glob(filepath.Join(h.dir, "*", "*"))
		for _, file := range files {
			require.NoError(t, os.Chtimes(file, time.Time{}, time.Now().Add(-48*time.Hour)))
		}
	}
	age()
	require.Len(t, h.cache.Sweep(t.Context()), 1)
	require.Equal(t, 1, count(), "it stays while a Docker container has it")
	require.NoError(t, h.engine.Remove(t.Context(), first))
	require.NoError(t, h.engine.Remove(t.Context(), second))
	age()
	h.cache.Sweep(t.Context())
	require.Zero(t, count())
	_, _, err = h.cache.Open(t.Context(), &spec)
	require.ErrorIs(t, err, bundles.ErrMissing)
}

func TestContent_ConcurrentStartsShareTheFreeSpace(t *testing.T) {
	t.Parallel()
	h := newBundleHost(t)
	_, err := h.engine.Disks(t.Context())
	require.NoError(t, err)
	spaces, err := h.engine.Spaces()
	require.NoError(t, err)
	// The file is one hole, and is never extracted. Package tar refuses to write the real keys.
	size := (spaces[0].Free - min(spaces[0].Total/8, 2<<30)) / 3 * 2
	var header bytes.Buffer
	require.NoError(t, tar.NewWriter(&header).WriteHeader(&tar.Header{Name: "large", PAXRecords: map[string]string{
		"GNU.SPARSE.size": strconv.FormatInt(size, 10), "GNU.SPARSE.numblocks": "1", "GNU.SPARSE.map": "0,0"}}))
	sparse := bytes.ReplaceAll(header.Bytes(), []byte("SPARSE"), []byte("sparse"))
	part := oci.BlobOf(sparse)
	h.parts[part.Digest] = sparse
	spec := wire.Spec{Project: "p", Bundles: []wire.Bundle{{Path: "/data", Parts: []oci.Blob{part}}}}
	require.NoError(t, h.run(transfer.LoadBundles{Project: spec.Project, Bundles: spec.Bundles}))

	_, done, err := h.cache.Open(t.Context(), &spec)
	require.NoError(t, err)
	_, _, err = h.cache.Open(t.Context(), &spec)
	require.True(t, engine.IsHostFault(err), "the second copy does not fit: %v", err)
	done()
	_, done, err = h.cache.Open(t.Context(), &spec)
	require.NoError(t, err)
	done()
}
