package manager_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/client"
	"kiosc/manager/node/bootstrap"
	"kiosc/manager/service/site"
)

func TestCommandsOnAllContainers(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	svc := n.m.Service()
	actor := n.actor(bootstrap.AdminName)
	views, err := svc.Apps.AllContainers(actor)
	require.NoError(t, err)
	require.Len(t, views, 1, "the demo app")
	sweep := func(action string, remove bool) (all []client.CleanupResult) {
		require.NoError(t, n.ask("POST /kioscadmin/api/containers/"+action, map[string]bool{"remove": remove}, &all))
		return all
	}
	require.Empty(t, sweep("stop-all", false), "nothing runs")
	require.Empty(t, sweep("remove-stopped", true), "one that was never started isn't stopped")
	_, err = svc.Apps.Act(t.Context(), actor, views[0].ID, state.Start)
	require.NoError(t, err)
	require.True(t, sweep("stop-all", false)[0].Done, "it waited for a Docker host")
	require.Empty(t, sweep("stop-all", false), "it can be repeated")
	listed := sweep("remove-stopped", false)
	require.Len(t, listed, 1)
	require.False(t, listed[0].Done)
	require.Equal(t, "exited", listed[0].State)
	require.True(t, sweep("remove-stopped", true)[0].Done)
	views, err = svc.Apps.AllContainers(actor)
	require.NoError(t, err)
	require.Empty(t, views)
}

// TestASweepTellsWhatItWaitsFor has a Docker host away while all is to be stopped.
func TestASweepTellsWhatItWaitsFor(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap, cfg.NodeGrace = true, 10*time.Minute
	n := start(t, cfg)
	n.wait("it leads", func(s site.ClusterStatus) bool { return s.Quorum })
	stop := n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}})
	token := n.token()
	id := n.started(token)
	var swept []client.CleanupResult
	require.NoError(t, n.ask("POST /kioscadmin/api/containers/stop-all", nil, &swept))
	require.Equal(t, []client.CleanupResult{{ID: id, Title: "app", Project: "Demo", State: "running",
		AppStatus: "running", Done: true}},
		swept)

	n.api(token, http.MethodPost, "/containers/api/start/"+id, nil, &struct{}{})
	n.running(token, id)
	stop()
	require.NoError(t, n.ask("POST /kioscadmin/api/containers/stop-all", nil, &swept))
	require.Len(t, swept, 1)
	swept[0].AppStatus = "" // it depends on whether the manager has noticed the disconnection
	require.Equal(t, []client.CleanupResult{{ID: id, Title: "app", Project: "Demo", State: "running",
		Detail: "The action is still in progress. Waiting for its Docker host. d1 is not connected."}}, swept)
	require.NoError(t, n.ask("POST /kioscadmin/api/containers/remove-stopped", map[string]bool{"remove": true}, &swept))
	require.Empty(t, swept, "it isn't stopped")
}
