package webui_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/auth"
	"kiosc/manager/managertest"
	"kiosc/manager/service/site"
)

// fakeTasks are two tasks, one of which has failed.
type fakeTasks struct{ ran []string }

func (f *fakeTasks) Tasks(context.Context) ([]site.TaskStatus, error) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	return []site.TaskStatus{
		{
			Name:     "check",
			About:    "Compares <all>.",
			Schedule: "30s",
			Next:     &at,
			Last: &site.TaskRun{
				At:       at,
				Duration: 15 * time.Millisecond,
				Summary:  "3 of 3 Docker hosts",
				Manager:  "m2",
			},
		},
		{
			Name:     "sync",
			Schedule: "off",
			Last:     &site.TaskRun{At: at, Error: "The other site does not answer.", User: "ana"},
		},
	}, nil
}

func (f *fakeTasks) RunNow(_ context.Context, _ auth.Actor, name string, e state.Event) (site.TaskStatus, error) {
	f.ran = append(f.ran, name+" for "+e.User)
	return site.TaskStatus{Name: name, Last: &site.TaskRun{Summary: "4 of 4 Docker hosts"}}, nil
}

func TestAdministratorsSeeAndRunTasks(t *testing.T) {
	s := newSite(t)
	got := s.get("root", "/kioscadmin/overview/tasks")
	require.Equal(t, http.StatusOK, got.status)
	for _, text := range []string{"3 of 3 Docker hosts", "Compares &lt;all&gt;.", "2026-01-02 03:04:05", "15 ms",
		"on m2", "The other site does not answer.", ", started by ana"} {
		require.Contains(t, got.body, text)
	}
	require.Contains(t, s.get("root", "/").body, "/kioscadmin/overview")

	require.Equal(t, http.StatusForbidden, s.send("root", http.MethodPost, "/kioscadmin/task/check", nil).status,
		"no token")
	got = s.post("root", "/kioscadmin/task/check")
	require.Equal(t, http.StatusFound, got.status)
	require.Equal(t, []string{"check for root"}, s.tasks.ran)
}

func TestTheAdminPageIsForAdministratorsOnly(t *testing.T) {
	s := newSite(t)
	for _, user := range []string{"owner", "guest", "outsider"} {
		require.NotContains(t, s.get(user, "/").body, "/kioscadmin")
		require.Equal(t, http.StatusForbidden, s.get(user, "/kioscadmin/overview/tasks").status)
		require.Equal(t, http.StatusForbidden, s.post(user, "/kioscadmin/task/check").status)
	}
	require.Equal(t, http.StatusFound, s.get("", "/kioscadmin/overview/tasks").status)
	require.Empty(t, s.tasks.ran)
}

func TestAdministratorsSetQuotas(t *testing.T) {
	s := newSite(t)
	address := "/kioscadmin/quota/" + s.Project
	require.Equal(t, http.StatusForbidden, s.get("owner", address).status)
	require.Equal(t, http.StatusForbidden, s.post("owner", address, "running", "9").status)
	require.Contains(t, s.get("root", address).body, "Quota of Mice")
	got := s.post("root", address, "running", "many", "memory", "8 GiB")
	require.Equal(t, http.StatusBadRequest, got.status)
	require.Contains(t, got.body, "Enter a whole number, or none.")
	require.Contains(t, got.body, `value="8 GiB"`)
	require.Equal(t, http.StatusFound, s.post("root", address, "running", "2", "memory", "8 GiB").status)

	page := s.get("guest", "/containers/"+s.Project).body
	require.Contains(t, page, "0 of 2")
	require.Contains(t, page, "0 B of 8 GiB")
	require.NotContains(t, page, "<dt>Small files", "only what has a quota is shown")
	require.Contains(t, s.get("root", "/kioscadmin/overview/quotas").body, "0 of 2")
	require.Equal(t, http.StatusFound, s.post("root", address, "memory", "8 GiB").status, "an empty field ends a quota")
	require.NotContains(t, s.get("guest", "/containers/"+s.Project).body, "0 of 2")

	require.Equal(t, http.StatusFound, s.post("root", "/kioscadmin/quota/site", "running", "0").status)
	c := s.Container("App")
	require.Equal(t, http.StatusFound, s.post("owner", "/containers/start/"+c).status)
	stored, _ := s.Read(c)
	require.False(t, stored.Status().Pending())
	require.Equal(t, http.StatusNotFound, s.get("root", "/kioscadmin/quota/nonsense").status)
}

func TestTheOverviewSaysWhatNeedsAttention(t *testing.T) {
	s := newSite(t)
	body := s.get("root", "/kioscadmin/overview").body
	require.Contains(t, body, `<a href="/containers/create/">Create an app</a>`)
	require.Contains(t, body, `Create a project <span class="badge text-bg-success">done`)
	for i := range 7 {
		s.Report(s.Container(fmt.Sprint("Broken ", i)), state.Failed)
	}
	s.Running("Fine")
	body = s.get("root", "/kioscadmin/overview").body
	for _, text := range []string{"Docker host docker-1: Apps can reach the ports of this host.", "Mice / Broken ",
		"2 more apps failed.", "of 8 running", "The task sync failed: The other site does not answer."} {
		require.Contains(t, body, text)
	}
	require.NotContains(t, body, "No problems found")
	require.Contains(t, body, "First steps")
	require.Equal(t, http.StatusFound, s.post("root", "/account/password", "old_password", password, "new_password",
		"another password", "repeat_password", "another password").status)
	require.NotContains(t, s.get("root", "/kioscadmin/overview").body, "First steps")
	require.Equal(t, http.StatusForbidden, s.get("owner", "/kioscadmin/overview").status)
}

func TestAnEmptySite_LeadsAdministratorsToItsFirstSteps(t *testing.T) {
	s := newSite(t)
	s.Do(&state.ProjectDeleted{ID: s.Project, At: time.Now().UTC()})
	require.Equal(t, "/kioscadmin/overview", s.get("root", "/").header.Get("Location"))
	require.Equal(t, http.StatusOK, s.get("owner", "/").status)
	require.Equal(t, http.StatusOK, s.get("root", "/project/").status)
}

func TestTheListOfAllContainers(t *testing.T) {
	s := newSite(t)
	b, a := s.Container("beta"), s.Container("Alpha")
	s.Report(b, state.Running)
	page := s.get("guest", "/containerlist/").body
	require.Contains(t, page, "beta")
	require.NotContains(t, page, `name="container"`, "a guest has nothing to select for")
	require.Contains(t, s.get("outsider", "/containerlist/").body, "No apps yet")
	before := func(body, first, second string) bool {
		return strings.Index(body, ">"+first+"<") < strings.Index(body, ">"+second+"<")
	}
	require.True(t, before(page, "Alpha", "beta"), "the newest first")
	require.True(t, before(s.get("guest", "/containerlist/?sort=title").body, "Alpha", "beta"))
	got := s.get("guest", "/containerlist/?sort=-title").body
	require.True(t, before(got, "beta", "Alpha"))
	require.Contains(t, got, `aria-sort="descending"`)
	require.True(t, before(s.get("guest", "/containerlist/?sort=-state").body, "beta", "Alpha"))
	require.Equal(t, http.StatusOK, s.get("guest", "/containerlist/?sort=%3Cscript%3E").status)

	page = s.get("root", "/kioscadmin/overview/containers").body
	require.Contains(t, page, `action="/containers/start/`+a+`"`, "with controls")
	require.Equal(t, http.StatusForbidden, s.get("owner", "/kioscadmin/overview/containers").status)
}

func TestAdministratorsSeeAndDrainNodes(t *testing.T) {
	s := newSite(t)
	page := s.get("root", "/kioscadmin/overview/nodes")
	require.Equal(t, http.StatusOK, page.status)
	for _, text := range []string{"m1", "Leader", "docker-1", "1.5 of 4 reserved", "2 of 3 active",
		"Apps can reach the ports of this host.", "/kioscadmin/node/drain/" + hostID} {
		require.Contains(t, page.body, text)
	}
	for _, query := range []string{"unheard-of", "%3Cscript%3E"} {
		require.Equal(t, http.StatusOK, s.get("root", "/kioscadmin/overview/nodes?node="+query).status)
	}
	require.Equal(t, http.StatusForbidden, s.get("owner", "/kioscadmin/overview/nodes").status)
	require.Equal(t, http.StatusForbidden, s.post("owner", "/kioscadmin/node/drain/"+hostID).status)
	host := func() (n state.Node) {
		s.View(func(tx *state.Tx) (err error) {
			n, _, err = tx.Node(hostID)
			return err
		})
		return n
	}
	require.Equal(t, http.StatusFound, s.post("root", "/kioscadmin/node/drain/"+hostID).status)
	require.Equal(t, state.Draining, host().Availability)
	require.WithinDuration(t, time.Now().Add(time.Hour), host().DrainBy, time.Minute)
	require.Equal(t, http.StatusFound, s.post("root", "/kioscadmin/node/activate/"+hostID).status)
	require.Equal(t, state.Active, host().Availability)
}

// hostID is that of docker-1, which is the only one in the state.
const hostID = managertest.Host

// changes of managers are for the command line; no page makes any.
type changes struct{ site.Cluster }

// fakeCluster is a manager and a Docker host.
type fakeCluster struct {
	changes
	done      []string
	id, known string // of the cluster, and of a container
	stock     *wire.Resources
	removed   map[string]wire.PruneResult // what becomes of what isn't simply removed
	lost      bool                        // before anything is removed
	scarce    bool
	hosts     []site.NodeStatus
}

func (f *fakeCluster) Hosts() ([]site.NodeStatus, error) { return f.hosts, nil }

func (f *fakeCluster) Cluster() (site.ClusterStatus, error) {
	return site.ClusterStatus{Quorum: true, Nodes: []site.NodeStatus{
		{ID: "1", Name: "m1", Role: "manager", Health: "ready", Leader: true, Voter: true,
			Settings: map[string]string{"KIOSC_NODE_GRACE": "2m"}},
		{
			ID:           hostID,
			Name:         "docker-1",
			Role:         "agent",
			Health:       "ready",
			Availability: "active",
			Warnings:     []msg.Text{"Apps can reach the ports of this host."},
			CPUs:         4,
			ReservedCPUs: 1.5,
			Active:       2,
			Containers:   3,
			Labels:       map[string]string{"gpu": "true"},
		}}}, nil
}

func (f *fakeCluster) Scarce() bool { return f.scarce }

func (f *fakeCluster) Inspect(node string) (site.NodeStatus, error) {
	if at := slices.IndexFunc(f.hosts, func(n site.NodeStatus) bool { return n.ID == node }); at >= 0 {
		return f.hosts[at], nil
	}
	return site.NodeStatus{ID: node}, nil
}

// Resources is of one host that answers; there is another that doesn't.
func (f *fakeCluster) Resources(_ context.Context, node string, _ bool) (*wire.Resources, error) {
	switch {
	case node == "n2":
		return nil, errors.New("away")
	case f.stock != nil:
		return f.stock, nil
	}
	return &wire.Resources{
		Containers: []wire.DockerContainer{
			{DockerID: "0123456789abcdef", Name: "postgres", Image: "postgres:17", State: "running"},
			{DockerID: "1", Name: "kiosc-known", Image: "nginx", Cluster: f.id, Container: f.known},
			{DockerID: "2", Name: "kiosc-orphan", Image: "nginx", Cluster: f.id, Container: "gone"},
			{DockerID: "3", Name: "kiosc-other", Image: "nginx", Cluster: "another", Container: f.known},
			{DockerID: "4", Name: "kiosc-agent", Image: "kiosc", Self: true},
		},
		Networks: []wire.DockerNetwork{{
			ID:         "9876543210fedcba",
			Name:       "kiosc-net",
			Driver:     "bridge",
			Subnet:     "10.171.0.0/26",
			Gateway:    "10.171.0.1",
			Containers: []string{"a", "b"},
			Ours:       true,
		}},
		Images: []wire.DockerImage{{ID: "sha256:fedcba9876543210", Tags: []string{"nginx:1"}, Size: 50 << 20,
			Used: 3}},
		Volumes: []wire.DockerVolume{{Name: "data", Mountpoint: "/var/lib/docker/volumes/data"}},
	}, nil
}

func (f *fakeCluster) Prune(_ context.Context, _ string, what *wire.PruneRequest,
	told func(wire.PruneResult)) error {
	if f.lost {
		return errors.New("lost")
	}
	ids := slices.Clone(what.Volumes)
	for i, one := range what.Images {
		ids = slices.Insert(ids, i, one.ID)
	}
	for _, id := range ids {
		f.done = append(f.done, "remove "+id)
		out := f.removed[id]
		out.ID = id
		told(out)
	}
	return nil
}

func TestAdministratorsSeeWhatDockerHas(t *testing.T) {
	s := newSite(t)
	s.cluster.known = s.Container("App")
	require.NoError(t, s.Store().View(func(tx *state.Tx) error {
		cluster, _, err := tx.Cluster()
		s.cluster.id = cluster.ID
		return err
	}))
	s.Do(&state.NodeRegistered{Node: state.Node{ID: "n2", Name: "docker-2"}})
	page := s.get("root", "/kioscadmin/overview/not-in-kiosc")
	require.Equal(t, http.StatusOK, page.status)
	require.NotContains(t, page.body, "kiosc-known")
	for _, text := range []string{"postgres:17", "0123456789ab<", "kiosc-orphan", "will be removed automatically",
		"Belongs to another Kiosc cluster", "Kiosc node", "docker-2", "The Docker host is not responding."} {
		require.Contains(t, page.body, text)
	}
	page = s.get("root", "/kioscadmin/overview/docker")
	require.Equal(t, http.StatusOK, page.status)
	for _, text := range []string{"kiosc-net", "10.171.0.0/26", "a, b", "fedcba987654<", "50 MiB",
		"/var/lib/docker/volumes/data", "The Docker host is not responding."} {
		require.Contains(t, page.body, text)
	}
	for _, tab := range []string{"docker", "not-in-kiosc"} {
		require.Equal(t, http.StatusForbidden, s.get("owner", "/kioscadmin/overview/"+tab).status)
	}
}
