package manager_test

import (
	"net/http"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/service/site"
)

// simulatedDocker has two images and two volumes that nobody uses, and is lost when one named lost is to be removed.
type simulatedDocker struct {
	mu    sync.Mutex
	stock wire.Resources
	asked []string
	lost  string
}

func (d *simulatedDocker) list(bool) *wire.Resources {
	d.mu.Lock()
	defer d.mu.Unlock()
	stock := d.stock
	return &stock
}

func (d *simulatedDocker) remove(id string) (wire.PruneResult, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.asked = append(d.asked, id)
	if id == "busy" {
		return wire.PruneResult{ID: id, Refused: "It is used by a Docker container."}, true
	}
	return wire.PruneResult{ID: id, Gone: id == "gone"}, id != d.lost
}

func (d *simulatedDocker) took() []string {
	d.mu.Lock()
	defer d.mu.Unlock()
	asked := d.asked
	d.asked = nil
	return asked
}

func TestUnusedThingsOfADockerHostAreRemoved(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	token := n.token()
	size := int64(3 << 20)
	d := &simulatedDocker{stock: wire.Resources{
		Images: []wire.DockerImage{{ID: "i1", Tags: []string{"old:1"}, Size: 5 << 20},
			{ID: "i2", Tags: []string{"simulated:1"}, Size: 1}},
		Volumes: []wire.DockerVolume{{Name: "v1", Anonymous: true, Size: &size}, {Name: "busy", Anonymous: true},
			{Name: "notes"}},
	}}
	n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}, Resources: d.list, Removed: d.remove})
	n.host(&simhost.Host{Name: "m1", Ordered: func(*wire.Order) {}}) // of an older version, and called as the manager
	n.started(token)

	var hosts []site.DockerHost
	n.api(token, http.MethodGet, "/containers/api/docker", nil, &hosts)
	require.Len(t, hosts, 2)
	require.Equal(t, "The Docker host is not responding.", hosts[1].Error.String())
	require.Equal(t, &size, hosts[0].Volumes[0].Size)
	require.True(t, hosts[0].Images[0].Prunable)
	require.Contains(t, hosts[0].Images[1].Note.String(), "needs this image to start")

	prune := func(remove bool) (out site.DockerRemoval) {
		require.NoError(t, n.ask("POST /containers/api/docker/d1/remove",
			map[string]bool{"unused": true, "dry_run": !remove}, &out))
		return out
	}
	plan := prune(false)
	require.Equal(t, hosts[0].ID, plan.Node)
	require.Len(t, plan.Results, 3)
	require.Empty(t, d.took(), "it was only asked what would be")
	results := make(map[string]site.DockerRemoved)
	for _, one := range prune(true).Results {
		results[one.ID] = one
	}
	require.Equal(t, []string{"i1", "busy", "v1"}, d.took(), "what a container or somebody needs is left")
	require.True(t, results["i1"].Removed)
	require.True(t, results["v1"].Removed)
	require.Equal(t, "It is used by a Docker container.", results["busy"].Detail.String())

	var told []struct {
		Name   string `json:"event_name"`
		Status []struct {
			Type string `json:"status_type"`
		} `json:"status_changes"`
	}
	n.api(token, http.MethodGet, "/timeline/api/list/site", nil, &told)
	var lines []string
	for _, e := range told {
		for _, status := range e.Status {
			lines = append(lines, e.Name+" "+status.Type)
		}
	}
	require.Subset(t, lines, []string{"docker_remove SUBMIT", "docker_remove OK", "docker_remove FAILED"})

	// A host that is lost in the middle: what it has told counts, the rest isn't known.
	d.mu.Lock()
	d.lost = "v1"
	d.mu.Unlock()
	var out site.DockerRemoval
	n.api(token, http.MethodPost, "/containers/api/docker/"+hosts[0].ID+"/remove",
		map[string]any{"images": []string{"i1"}, "volumes": []string{"v1", "never"}}, &out)
	require.Len(t, out.Results, 3)
	require.True(t, out.Results[0].Removed)
	require.Equal(t, "never", out.Results[1].ID)
	require.True(t, out.Results[1].Removed, "what isn't there is as good as removed")
	require.False(t, out.Results[2].Removed)
	require.Contains(t, out.Results[2].Detail.String(), "did not report a result")

	require.ErrorContains(t, n.ask("POST /containers/api/docker/m1/remove",
		map[string]bool{"unused": true, "dry_run": false}, &out), "Cannot remove anything from m1.")
	require.ErrorContains(t, n.ask("POST /containers/api/docker/m2/remove",
		map[string]bool{"unused": true, "dry_run": true}, &out), "Node m2 not found.")
	var one site.DockerHost
	require.NoError(t, n.ask("GET /containers/api/docker/d1", nil, &one))
	require.Equal(t, hosts[0], one)
	require.Equal(t, http.StatusBadRequest,
		n.try(token, http.MethodPost, "/containers/api/docker/"+hosts[0].ID+"/remove"))
}
