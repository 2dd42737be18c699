package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/manager/client"
)

func TestDockerList(t *testing.T) {
	f := newFake(t)
	size := int64(2048)
	f.answer("GET /containers/api/docker", []client.DockerHost{
		{
			Name: "d1",
			Images: []client.DockerImage{{
				ID:     "sha256:0123456789abcdef",
				Size:   1 << 20,
				Used:   12,
				UsedBy: []string{"a", "b"},
			}},
			Volumes: []client.DockerVolume{{Name: "data\x1b[1m",
				RemovalOf: client.Removal{Note: "Of another Kiosc."}},
				{Name: "v", Size: &size}},
		},
		{Name: "d2", Error: "The Docker host is not responding."}})
	stdout, _ := f.ok("docker", "ls")
	require.Equal(t, "NODE  KIND    NAME          SIZE          USED BY   NOTE\n"+
		"d1    image   0123456789ab  1 MiB         a, b +10  -\n"+
		"d1    volume  data [1m      size unknown  -         Of another Kiosc.\n"+
		"d1    volume  v             2 KiB         -         -\n"+
		"d2    -       -             -             -         The Docker host is not responding.\n", stdout)
	f.answer("GET /containers/api/docker/d2", client.DockerHost{Name: "d2", Error: "The Docker host is not " +
		"responding."})
	stdout, _ = f.ok("docker", "ls", "d2")
	require.Contains(t, stdout, "d2    -     -     -     -        The Docker host is not responding.\n")
}

func TestPruningADockerHost(t *testing.T) {
	f := newFake(t)
	size := int64(2048)
	image := client.PruneOutcome{Kind: "image", ID: "i", Name: "old:1", Size: &size}
	f.answer("POST /containers/api/docker/d1/remove", client.PruneResult{Results: []client.PruneOutcome{image}})
	stdout, _ := f.ok("docker", "prune", "d1")
	require.Equal(t, "KIND   NAME   SIZE   RESULT\nimage  old:1  2 KiB  would be removed\n", stdout)
	require.JSONEq(t, `{"unused":true,"dry_run":true}`, f.requests()[0].body)

	gone := image
	gone.Removed = true
	f.answer("POST /containers/api/docker/d1/remove", client.PruneResult{
		Results: []client.PruneOutcome{gone, {Kind: "volume", Name: "v", Detail: "In use by a Docker container."}},
	})
	stdout, stderr, code := f.run("docker", "prune", "d1", "--remove")
	require.Equal(t, 1, code)
	require.Contains(t, stdout, "removed\n")
	require.Contains(t, stdout, "REFUSED: In use by a Docker container.")
	require.Contains(t, stderr, "1 of 2 items could not be removed")
	require.JSONEq(t, `{"unused":true,"dry_run":false}`, f.requests()[1].body)
	f.answer("POST /containers/api/docker/d1/remove", client.PruneResult{Results: []client.PruneOutcome{}})
	stdout, _ = f.ok("docker", "prune", "d1", "--remove")
	require.Equal(t, "Nothing to remove.\n", stdout)
}
