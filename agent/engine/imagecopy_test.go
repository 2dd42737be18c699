package engine_test

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"runtime"
	"testing"

	"github.com/docker/docker/api/types/image"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

func tarOf(t *testing.T, namesAndContents ...string) string {
	var archive bytes.Buffer
	out := tar.NewWriter(&archive)
	for i := 0; i < len(namesAndContents); i += 2 {
		name, content := namesAndContents[i], namesAndContents[i+1]
		require.NoError(t, out.WriteHeader(&tar.Header{Name: name, Mode: 0o644, Size: int64(len(content))}))
		_, err := io.WriteString(out, content)
		require.NoError(t, err)
	}
	require.NoError(t, out.Close())
	return archive.String()
}

func testLoadedImagesAreVerified(t *testing.T) {
	ctx := t.Context()
	e, err := engine.Open(ctx, engine.Config{ClusterID: clusterID, NodeID: "copies", StateDir: t.TempDir(),
		Logger: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	defer e.Close()
	hash := func(text string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(text))) }
	name, layer := "kiosc-test/"+randomHex(8)+":1", tarOf(t, "file", randomHex(8))
	configFor := func(architecture string) string {
		return fmt.Sprintf(`{"architecture":%q,"os":"linux","config":{},"rootfs":{"type":"layers","diff_ids":[%q]}}`,
			architecture, hash(layer))
	}
	config := configFor(runtime.GOARCH)
	original := fmt.Sprintf(`{"config":{"digest":%q}}`, hash(config))
	entry := fmt.Sprintf(`{"Config":"config","RepoTags":[%q],"Layers":["layer"]}`, name)
	archive := func(config, layer, images string, more ...string) string {
		return tarOf(t, append(more, "config", config, "layer", layer, "manifest.json", "["+images+"]")...)
	}
	want := engine.Wanted{Project: "p1", Image: name, PullPolicy: "never",
		Exact: &wire.ExactImage{ID: hash(original), Digest: hash(original)}}
	tag := wire.CopyTag("p1", hash(original))
	good := archive(config, layer, entry, "original", original)

	for reason, bad := range map[string]string{
		"cannot be verified":       archive(config+" ", layer, entry, "original", original),
		"CPU architecture riscv64": archive(configFor("riscv64"), layer, entry),
		"incomplete or not valid":  archive(config, layer, entry+","+entry, "original", original),
		"unexpected EOF":           good[:len(good)/2+100],
		"loading the image":        archive(config, tarOf(t, "file", "forged"), entry, "original", original),
	} {
		require.ErrorContains(t, e.LoadImage(ctx, want, bytes.NewBufferString(bad), false), reason)
		found, err := e.LocalImage(ctx, want)
		require.NoError(t, err)
		require.Zero(t, found, reason)
	}

	require.NoError(t, e.LoadImage(ctx, want, bytes.NewBufferString(good), false))
	defer docker.ImageRemove(ctx, tag, image.RemoveOptions{})
	id, _, err := e.EnsureImage(ctx, want, nil)
	require.NoError(t, err)
	recorded, digest := e.Identify(ctx, want, id)
	require.Equal(t, []string{hash(original), hash(original)}, []string{recorded, digest})
	loaded, err := docker.ImageInspect(ctx, id)
	require.NoError(t, err)
	require.Equal(t, []string{tag}, loaded.RepoTags, "the archive's own tag is ignored")

	other := want
	other.Project = "p2"
	_, _, err = e.EnsureImage(ctx, other, nil)
	require.ErrorContains(t, err, "is not on this Docker host")

	var saved bytes.Buffer
	require.NoError(t, e.SaveImage(ctx, want, &saved))
	require.NoError(t, e.LoadImage(ctx, want, &saved, false), "a copy of the copy can be verified, too")
}
