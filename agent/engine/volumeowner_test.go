package engine_test

import (
	"archive/tar"
	"bytes"
	"context"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/image"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

// accounts are files of an image. A name that ends in a slash is a directory, and "->" starts a symbolic link.
var accounts = map[string]string{
	"etc/passwd":   "->../store/passwd",
	"store/passwd": "root:x:0:0::/:\n\nbroken\njovyan:x:1000:100::/home/jovyan:/bin/sh\n",
	"etc/group":    "root:x:0:\nlab:x:2000\n",
	"empty/":       "",
	"link":         "->/empty",
	"seeded/file":  "from the image",
}

// imageWithUser derives an image from the app's, which has no shell, and returns its ID.
func imageWithUser(t *testing.T, user string, files map[string]string) string {
	t.Helper()
	var content bytes.Buffer
	archive := tar.NewWriter(&content)
	for name, text := range files {
		header := tar.Header{Name: name, Mode: 0o755}
		if target, ok := strings.CutPrefix(text, "->"); ok {
			header.Typeflag, header.Linkname, text = tar.TypeSymlink, target, ""
		}
		header.Size = int64(len(text))
		require.NoError(t, archive.WriteHeader(&header))
		_, err := archive.Write([]byte(text))
		require.NoError(t, err)
	}
	require.NoError(t, archive.Close())
	ctx := context.WithoutCancel(t.Context())
	base, err := docker.ContainerCreate(ctx, &container.Config{Image: appImage}, nil, nil, nil, "")
	require.NoError(t, err)
	defer docker.ContainerRemove(ctx, base.ID, container.RemoveOptions{})
	require.NoError(t, docker.CopyToContainer(ctx, base.ID, "/", &content, container.CopyToContainerOptions{}))
	made, err := docker.ContainerCommit(ctx, base.ID, container.CommitOptions{
		Reference: "kiosc-test/" + randomHex(8),
		Changes:   []string{"USER " + user, "VOLUME /declared/"},
	})
	require.NoError(t, err)
	t.Cleanup(func() { docker.ImageRemove(ctx, made.ID, image.RemoveOptions{Force: true}) })
	return made.ID
}

func createFrom(t *testing.T, e *engine.Engine, imageID string, spec wire.Spec) string {
	t.Helper()
	id, err := e.Create(t.Context(), engine.Making{Container: randomHex(6), Generation: 1, Spec: spec, ImageID: imageID})
	require.NoError(t, err)
	t.Cleanup(func() { e.Remove(context.Background(), id) })
	return id
}

func chown(t *testing.T, e *engine.Engine, id string, spec wire.Spec) (readOnly []string) {
	t.Helper()
	readOnly, err := e.ChownVolumes(t.Context(), id, spec)
	require.NoError(t, err)
	return readOnly
}

func runToExit(t *testing.T, e *engine.Engine, id string) string {
	t.Helper()
	require.NoError(t, e.Start(t.Context(), id))
	awaitState(t, e, id, "exited")
	return printed(t, id)
}

func testANewVolumeBelongsToTheUser(t *testing.T) {
	t.Parallel()
	e, project := openEngine(t, ""), randomHex(4)
	for _, c := range []struct {
		user, owner string
		files       map[string]string
	}{
		{"1234", "1234:0", nil},
		{"1234:55", "1234:55", nil},
		{"1000", "1000:100", accounts},
		{"jovyan:lab", "1000:2000", accounts},
	} {
		spec := specOf(project, "owner", "/home/jovyan/work", "/home/jovyan/work/nested", "/link", "/seeded", "/declared")
		spec.ReadOnlyRoot = true
		for _, path := range spec.Command[1:] {
			spec.Volumes = append(spec.Volumes, wire.Volume{Name: randomHex(4), Path: path})
		}
		id := createFrom(t, e, imageWithUser(t, c.user, c.files), spec)
		require.Empty(t, chown(t, e, id, spec))
		require.Equal(t, strings.Repeat(c.owner+" 755\n", len(spec.Volumes)), runToExit(t, e, id), c.user)
	}

	spec := specOf(project)
	spec.Volumes = []wire.Volume{{Name: "work", Path: "/work"}}
	id := createFrom(t, e, imageWithUser(t, "stranger", accounts), spec)
	_, err := e.ChownVolumes(t.Context(), id, spec)
	require.ErrorContains(t, err, `/etc/passwd has no entry for "stranger"`)
	paths, err := e.ImageVolumes(t.Context(), id)
	require.NoError(t, err)
	require.Equal(t, []string{"/declared"}, paths)
	all, err := e.List(t.Context())
	require.NoError(t, err)
	require.Len(t, all, 5, "no helper is left")
}

func testAUsedVolumeKeepsItsOwner(t *testing.T) {
	t.Parallel()
	e := openEngine(t, "")
	spec := specOf(randomHex(4), "write", "/used/file", "results")
	spec.Volumes = []wire.Volume{{Name: "used", Path: "/used"}, {Name: "unused", Path: "/unused"}}
	require.Equal(t, "write works\n", runToExit(t, e, createFrom(t, e, imageID(t, e), spec)))

	spec.Command = []string{"owner", "/used", "/used/file", "/unused"}
	readOnly := []string{"/used"}
	for _, user := range []string{"jovyan", "1234"} { // the second must not take the volume from the first
		id := createFrom(t, e, imageWithUser(t, user, accounts), spec)
		require.Equal(t, readOnly, chown(t, e, id, spec), user)
		readOnly = append(readOnly, "/unused")
		require.Equal(t, "0:0 755\n0:0 644\n1000:100 755\n", runToExit(t, e, id))
	}
}

func testAnEmptyVolumeStaysWritable(t *testing.T) {
	t.Parallel()
	e, imageID := openEngine(t, ""), imageWithUser(t, "jovyan", accounts)
	spec := specOf(randomHex(4), "write", "/empty/file", "results")
	spec.Volumes = []wire.Volume{{Name: "work", Path: "/empty"}}
	first := createFrom(t, e, imageID, spec)
	require.Empty(t, chown(t, e, first, spec))
	createFrom(t, e, imageID, spec) // a second replica
	require.Equal(t, "write works\n", runToExit(t, e, first))
}

func testSuspendedAppsCountAsRunning(t *testing.T) {
	t.Parallel()
	e, imageID := openEngine(t, ""), imageWithUser(t, "jovyan", accounts)
	spec := specOf(randomHex(4), "wait")
	spec.Volumes = []wire.Volume{{Name: "work", Path: "/empty"}}
	first := createFrom(t, e, imageID, spec)
	require.Empty(t, chown(t, e, first, spec))
	require.NoError(t, e.Start(t.Context(), first))
	require.NoError(t, e.Freeze(t.Context(), first, engine.ForSuspension))

	networks, err := e.Networks(t.Context())
	require.NoError(t, err)
	require.Len(t, networks, 1)
	assert.True(t, networks[0].Running)

	createFrom(t, e, imageID, spec) // a second replica
	require.NoError(t, e.Thaw(t.Context(), first, engine.ForSuspension))
	archive, _, err := docker.CopyFromContainer(t.Context(), first, "/empty")
	require.NoError(t, err)
	defer archive.Close()
	dir, err := tar.NewReader(archive).Next()
	require.NoError(t, err)
	assert.Equal(t, 1000, dir.Uid)
}

func testAnEmptyVolumeFollowsItsApp(t *testing.T) {
	t.Parallel()
	e := openEngine(t, "")
	spec := specOf(randomHex(4), "owner", "/work")
	spec.Volumes = []wire.Volume{{Name: "work", Path: "/work"}}
	m := engine.Making{Container: randomHex(6), Spec: spec}
	for _, user := range []string{"1000:100", "1234:55"} {
		m.Generation, m.ImageID = m.Generation+1, imageWithUser(t, user, nil)
		id, err := e.Create(t.Context(), m)
		require.NoError(t, err)
		t.Cleanup(func() { e.Remove(context.Background(), id) })
		require.Empty(t, chown(t, e, id, spec))
		require.Equal(t, user+" 755\n", runToExit(t, e, id))
	}
}
