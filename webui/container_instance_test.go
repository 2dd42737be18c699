package webui_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
)

// TestInstancesAreCounted on the pages of an app with two replicas, of which one runs.
func TestInstancesAreCounted(t *testing.T) {
	s := newSite(t)
	id := s.Container("Web")
	c, _ := s.Read(id)
	c.Spec().Replicas = 2
	now := time.Now().UTC()
	s.Do(&state.ContainerUpdated{Container: id, Spec: *c.Spec(), Secrets: c.Container.Secrets,
		Seen: c.Container.ModifiedAt, Time: now})
	s.Do(&state.ActionRequested{Container: id, Action: state.Start, User: "owner", Time: now})
	var one state.Instance
	require.NoError(t, s.Node.Store().View(func(tx *state.Tx) error {
		all, err := tx.PoolOf(id)
		one = all[0]
		return err
	}))
	s.Do(&state.ContainerPlaced{Container: one.ID, Generation: one.Status.Generation, Node: managertest.Host})
	s.Do(&state.ContainerReported{Container: one.ID, Node: managertest.Host, Generation: one.Status.Generation, Seq: 1,
		Done: true, State: state.Running, DockerID: managertest.DockerID, Time: now})

	for address, user := range map[string]string{"/containers/" + s.Project: "guest", "/containers/detail/" + id: "owner",
		"/kioscadmin/overview/containers": "root"} {
		require.Contains(t, s.get(user, address).body, "1 instance<", address)
	}
	list := s.get("contributor", "/containers/instances/"+id).body
	require.Contains(t, list, "Users are distributed across 2 replicas.")
	require.Contains(t, list, one.ID[:8])
	require.Contains(t, s.get("owner", "/containers/detail/"+one.ID).body, "Instance "+one.ID[:8])
}
