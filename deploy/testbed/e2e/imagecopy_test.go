//go:build e2e

package e2e_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func (s storeSite) outage(repository string) {
	s.registry.SetFault(repository, testbed.RegistryError(http.StatusServiceUnavailable, "UNAVAILABLE"))
}

// drainTo drains a host while only one other is active.
func (s storeSite) drainTo(from, to string) string {
	s.Helper()
	s.CLI("node", "activate", to)
	return s.CLI("node", "drain", from, "--now")
}

func (s storeSite) requireSameImage(ids ...string) {
	s.Helper()
	for _, id := range ids {
		require.False(s, s.LogHas(id, "The image has changed"), strings.Join(s.Log(id), "\n"))
	}
}

func (s storeSite) removeImage(host, build string) {
	s.Helper()
	ids := strings.Fields(s.Machines.Docker(host, "images", "--quiet", "--filter", "label=build="+build))
	require.NotEmpty(s, ids)
	s.Machines.Docker(host, "rmi", "--force", ids[0])
}

// requireOnlyCopies checks that no load has given an image a name.
func (s storeSite) requireOnlyCopies(host string) {
	s.Helper()
	for name := range strings.FieldsSeq(s.Machines.Docker(host, "images", "--format", "{{.Repository}}")) {
		require.NotContains(s, name, s.registry.Addr)
	}
}

func TestImageCopy_BetweenBothKinds(t *testing.T) {
	t.Parallel()
	s := startStoreSite(t, testbed.Options{Engines: []testbed.Engine{testbed.Containerd, testbed.Classic}})

	// The first start of a local build goes to its host, although the registry has a stranger's image of that name.
	s.push("built", "stranger")
	s.build("d1", "built", "first")
	built := s.app("built", "built", "--max-retries=0")
	s.do("start", built)
	s.requireRuns(built, "d1", "first", "")

	// The registry drops the digest of one app, and a pool is stopped with a pinned build. The pull skips the layer
	// that d1 has from the build, so Docker cannot save this image as it is.
	digest, dropped := s.push("dropped", "old"), s.app("dropped", "dropped", "--constraints=node.name == d1")
	s.do("start", dropped)
	s.CLI("container", "update", dropped, "--constraints=node.name != none", "--wait")
	s.push("dropped", "new")
	s.registry.Delete("dropped", digest)
	s.build("d1", "pool", "pinned")
	pool := s.app("pool", "pool", "--replicas=1", "--pull-policy=never")
	s.do("start", pool)
	s.build("d1", "pool", "later")
	s.do("update-image", pool)
	s.do("rollback", pool)
	s.do("stop", pool)

	s.drainTo("d1", "d2")
	s.requireRuns(built, "d2", "first", "")
	s.requireRuns(dropped, "d2", "old", digest)
	s.requireOnlyCopies("d2")
	require.NotEmpty(t, s.Machines.Docker("d2", "images", "--quiet", "--filter", "label=build=pinned"))

	// Prune keeps the copies of stopped apps. They go back, verified by the manifests that d2 has kept.
	s.CLI("docker", "prune", "d2", "--remove")
	s.removeImage("d1", "pinned")
	s.Machines.Docker("d1", "rmi", "--force", digest)
	s.drainTo("d2", "d1")
	s.requireRuns(dropped, "d1", "old", digest)
	s.do("start", pool)
	s.requireRuns(pool, "d1", "pinned", "")
	s.requireSameImage(built, dropped)

	// A host that cannot pull gets a copy: for a first start, for an update of a local build, and for a rollback.
	s.CLI("node", "activate", "d2")
	s.outage("classic")
	s.build("d2", "classic", "one")
	classic := s.app("classic", "classic", "--constraints=node.name == d1")
	s.do("start", classic)
	s.requireRuns(classic, "d1", "one", "")
	require.True(t, s.LogHas(classic, "was copied from the Docker host d2"))
	s.build("d2", "classic", "two")
	s.do("update-image", classic)
	s.requireRuns(classic, "d1", "two", "")
	s.removeImage("d1", "one")
	s.do("rollback", classic)
	s.requireRuns(classic, "d1", "one", "")

	// Nobody can start a copy by its tag.
	names := s.Machines.Docker("d1", "images", "--format", "{{.Repository}}:{{.Tag}}", "kiosc.invalid/copy")
	repository, tag, _ := strings.Cut(strings.Fields(names)[0], ":")
	status, body := s.Request(http.MethodPost, "/containers/api/create/"+s.Project(),
		map[string]any{"title": "thief", "repository": repository, "tag": tag, "container_port": 8080})
	require.Equal(t, http.StatusBadRequest, status)
	require.Contains(t, string(body), "is not allowed on this site")
}
