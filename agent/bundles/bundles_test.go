package bundles

import (
	"archive/tar"
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/oci"
	"kiosc/cluster/transfer"
	"kiosc/cluster/wire"
)

// manager serves parts to a cache without an engine.
type manager struct {
	*testing.T
	cache *Cache
	parts map[string]string

	mu   sync.Mutex
	sent []string
}

func newManager(t *testing.T) *manager {
	return &manager{T: t, cache: New(t.TempDir(), nil, slog.New(slog.DiscardHandler)), parts: make(map[string]string)}
}

func (m *manager) bundle(parts ...string) (b wire.Bundle) {
	for _, part := range parts {
		blob := oci.BlobOf([]byte(part))
		b.Parts, m.parts[blob.Digest] = append(b.Parts, blob), part
	}
	return b
}

func (m *manager) run(job transfer.Job, result any) (sent []string, err error) {
	handlers := make(transfer.Handlers)
	m.cache.Register(handlers)
	own, agent := net.Pipe()
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { handlers.Serve(m.Context(), agent) })
	m.sent = nil
	err = transfer.Call{Job: job, Result: result, Stream: func(_ context.Context, s *transfer.Stream) error {
		digest := make([]byte, 71)
		if _, err := io.ReadFull(s, digest); err != nil {
			return err
		}
		m.mu.Lock()
		m.sent = append(m.sent, m.parts[string(digest)])
		m.mu.Unlock()
		_, err := io.WriteString(s, m.parts[string(digest)])
		return err
	}}.Run(m.Context(), own, nil)
	return m.sent, err
}

func (m *manager) load(project string, b wire.Bundle) (sent []string) {
	m.Helper()
	sent, err := m.run(transfer.LoadBundles{Project: project, Bundles: []wire.Bundle{b}}, nil)
	require.NoError(m, err)
	return sent
}

func (m *manager) read(project string, b wire.Bundle) (string, error) {
	stream, err := m.cache.openParts(m.Context(), project, &b)
	if err != nil {
		return "", err
	}
	defer stream.close()
	content, err := io.ReadAll(io.NewSectionReader(stream, 0, b.Size()))
	return string(content), err
}

func (m *manager) file(project, part string) string {
	file, err := m.cache.file(project, oci.BlobOf([]byte(part)).Digest, partSuffix)
	require.NoError(m, err)
	return file
}

func (m *manager) age(project, part string, age time.Duration) {
	require.NoError(m, os.Chtimes(m.file(project, part), time.Time{}, time.Now().Add(-age)))
}

func TestCache_LoadsOnlyWhatItLacks(t *testing.T) {
	m := newManager(t)
	require.ElementsMatch(t, []string{"data", "one"}, m.load("p", m.bundle("data", "one")))
	next := m.bundle("data", "two")
	require.Equal(t, []string{"two"}, m.load("p", next))
	require.Empty(t, m.load("p", next))
	content, err := m.read("p", next)
	require.NoError(t, err)
	require.Equal(t, "datatwo", content)
	_, err = m.read("other", next)
	require.ErrorIs(t, err, ErrMissing, "projects share nothing")

	require.NoError(t, os.WriteFile(m.file("p", "data"), []byte("dat4"), 0o600))
	_, err = m.read("p", next)
	require.ErrorIs(t, err, ErrMissing)
	require.Equal(t, []string{"data"}, m.load("p", next))
}

func TestCache_RejectsBadContent(t *testing.T) {
	m := newManager(t)
	b := m.bundle("right")
	m.parts[b.Parts[0].Digest] = "wrong"
	_, err := m.run(transfer.LoadBundles{Project: "p", Bundles: []wire.Bundle{b}}, nil)
	require.ErrorContains(t, err, "does not match its digest")
	_, err = m.run(transfer.LoadBundles{Project: "../p", Bundles: []wire.Bundle{b}}, nil)
	require.ErrorContains(t, err, "invalid project")
	require.Empty(t, m.cache.entries())

	_, err = m.cache.reserve(1 << 60)
	require.True(t, engine.IsHostFault(err), "another host may have the space: %v", err)
}

func TestCache_EvictsExpiresAndPrunes(t *testing.T) {
	m := newManager(t)
	m.load("p", m.bundle("expired", "old", "newer", "in use"))
	m.load("deleted", m.bundle("secret"))
	m.age("p", "expired", unusedPartLife+time.Hour)
	m.age("p", "old", 2*time.Hour)
	m.age("p", "newer", time.Hour)
	m.cache.Sweep(t.Context())
	require.NoFileExists(t, m.file("p", "expired"))
	require.EqualValues(t, len("old"), m.cache.evict(1<<20, 1))
	require.EqualValues(t, len("newer"), m.cache.evict(0, 0))

	var remaining []transfer.CachedBundle
	secret := transfer.CachedBundle{Project: "deleted", Digest: oci.BlobOf([]byte("secret")).Digest}
	_, err := m.run(transfer.PruneBundles{Remove: []transfer.CachedBundle{secret}}, &remaining)
	require.NoError(t, err)
	require.Equal(t, []transfer.CachedBundle{{Project: "p", Digest: oci.BlobOf([]byte("in use")).Digest}}, remaining)
	require.NoDirExists(t, filepath.Dir(m.file("deleted", "secret")))
}

func streamOf(t *testing.T, entries ...tar.Header) io.Reader {
	var stream bytes.Buffer
	w := tar.NewWriter(&stream)
	for _, h := range entries {
		require.NoError(t, w.WriteHeader(&h))
	}
	require.NoError(t, w.Flush())
	return &stream
}

func TestRewrite_RejectsPathsThatLeave(t *testing.T) {
	link := tar.Header{Name: "./link", Typeflag: tar.TypeSymlink, Linkname: "/data"}
	for name, entries := range map[string][]tar.Header{
		"parent":                  {{Name: "a/../../file"}},
		"absolute":                {{Name: "/etc/file"}},
		"root as a link":          {{Name: ".", Typeflag: tar.TypeSymlink, Linkname: "/data"}},
		"through a link":          {link, {Name: "link//sub/file"}},
		"directory on a link":     {link, {Name: "link/", Typeflag: tar.TypeDir}},
		"hard link to the parent": {{Name: "a", Typeflag: tar.TypeLink, Linkname: "../file"}},
		"hard link via a link":    {link, {Name: "a", Typeflag: tar.TypeLink, Linkname: "link/file"}},
		"through a link's copy":   {link, {Name: "a", Typeflag: tar.TypeLink, Linkname: "link"}, {Name: "a/file"}},
	} {
		_, err := measure(streamOf(t, entries...))
		require.ErrorContains(t, err, "leads outside", name)
		err = rewrite(io.Discard, streamOf(t, entries...), &wire.Bundle{}, engine.Destination{Dir: "app"})
		require.ErrorContains(t, err, "leads outside", name)
	}
}

func TestRewrite_DropsPrivilegesAndAvoidsMounts(t *testing.T) {
	var out bytes.Buffer
	var skipped []string
	require.NoError(t, rewrite(&out, streamOf(t,
		tar.Header{Name: "null", Typeflag: tar.TypeChar},
		tar.Header{Name: "tool", Mode: 0o6755, Uid: 5, PAXRecords: map[string]string{
			"SCHILY.xattr.security.capability": "x", "SCHILY.xattr.user.note": "kept"}},
		tar.Header{Name: "data/file"},
		tar.Header{Name: "copy", Typeflag: tar.TypeLink, Linkname: "data/file"},
		tar.Header{Name: "deep", Typeflag: tar.TypeSymlink, Linkname: "elsewhere"},
		tar.Header{Name: "database"},
	), &wire.Bundle{}, engine.Destination{Dir: "app", Mounts: []string{"data", "deep/mount"},
		Skipped: func(mount string) { skipped = append(skipped, mount) }}))
	require.Equal(t, []string{"data", "data", "deep/mount"}, skipped)

	var names []string
	for in := tar.NewReader(&out); ; {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		require.NoError(t, err)
		if names = append(names, h.Name); h.Name == "app/tool" {
			require.EqualValues(t, 0o755, h.Mode)
			require.Equal(t, 5, h.Uid)
			require.Equal(t, map[string]string{"SCHILY.xattr.user.note": "kept"}, h.PAXRecords)
		}
	}
	require.Equal(t, []string{"app/", "app/tool", "app/database"}, names)
}

func TestCache_ReturnsOnlyIntactPartsOfTheProject(t *testing.T) {
	m := newManager(t)
	part := strings.Repeat("x", 71) // the length that run reads
	b := m.bundle(part)
	m.load("p", b)
	streams := func(project string) int {
		opened, err := m.run(transfer.SaveBundlePart{Project: project, Part: b.Parts[0]}, nil)
		require.NoError(t, err)
		return len(opened)
	}
	require.Equal(t, 1, streams("p"))
	require.Zero(t, streams("other"))
	require.NoError(t, os.WriteFile(m.file("p", part), []byte(strings.ToUpper(part)), 0o600))
	require.Zero(t, streams("p"))
}
