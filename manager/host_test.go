package manager_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
)

// api sends a request to the manager's REST API as the admin, which must succeed.
func (n *node) api(token, method, path string, in, out any) {
	n.Helper()
	status, body := n.send(token, method, path, in)
	require.Less(n, status, 300, string(body))
	require.NoError(n, json.Unmarshal(body, out), string(body))
}

// send sends a request to the manager's REST API, and returns what is answered.
func (n *node) send(token, method, path string, in any) (status int, body []byte) {
	n.Helper()
	raw, err := json.Marshal(in)
	require.NoError(n, err)
	request, err := http.NewRequest(method, "http://"+n.m.Addr()+path, bytes.NewReader(raw))
	require.NoError(n, err)
	request.Header.Set("Authorization", "token "+token)
	request.Header.Set("Content-Type", "application/json")
	client := http.Client{Timeout: soon}
	defer client.CloseIdleConnections()
	answer, err := client.Do(request)
	require.NoError(n, err)
	defer answer.Body.Close()
	body, err = io.ReadAll(answer.Body)
	require.NoError(n, err)
	return answer.StatusCode, body
}

func (n *node) token() string {
	n.Helper()
	var out secret
	require.NoError(n, n.ask("POST /kioscadmin/api/tokens/create/admin", map[string]string{"name": "test"}, &out))
	return out.Token
}

// demo is the UUID of the project that each cluster begins with.
func (n *node) demo() string {
	n.Helper()
	var projects []described
	require.NoError(n, n.ask("GET /project/api/list", nil, &projects))
	require.NotEmpty(n, projects)
	return projects[0].UUID
}

// actor is a user as service knows one, with an API token.
func (n *node) actor(user string) auth.Actor {
	n.Helper()
	var token secret
	require.NoError(n, n.ask("POST /kioscadmin/api/tokens/create/"+url.PathEscape(user), struct{}{}, &token))
	a, err := n.m.Service().People.ByToken(token.Token)
	require.NoError(n, err)
	return a
}

type described struct {
	UUID  string `json:"sodar_uuid"`
	State string `json:"state"`
}

// started makes a container and starts it.
func (n *node) started(token string) (id string) {
	n.Helper()
	id = n.begun(token, "app")
	n.running(token, id)
	return id
}

// begun makes a container of a title and asks for its start.
func (n *node) begun(token, title string) (id string) {
	n.Helper()
	var projects []described
	n.api(token, http.MethodGet, "/project/api/list", nil, &projects)
	var made described
	n.api(token, http.MethodPost, "/containers/api/create/"+projects[0].UUID,
		map[string]any{"title": title, "repository": "simulated", "tag": "1", "container_port": 8080}, &made)
	n.api(token, http.MethodPost, "/containers/api/start/"+made.UUID, nil, &struct{}{})
	return made.UUID
}

func (n *node) running(token, id string) {
	n.Helper()
	require.Eventually(n, func() bool {
		var now described
		n.api(token, http.MethodGet, "/containers/api/detail/"+id, nil, &now)
		return now.State == "running"
	}, soon, 20*time.Millisecond)
}

// host runs a simulated Docker host until stop.
func (n *node) host(h *simhost.Host) (stop func()) {
	n.Helper()
	token, err := pki.ParseJoinToken(n.joinToken("agent", false))
	require.NoError(n, err)
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan error, 1)
	go func() { ended <- h.Run(ctx, n.cfg.ClusterListen, token, func() { close(ready) }) }()
	<-ready
	stop = sync.OnceFunc(func() {
		cancel()
		assert.NoError(n, <-ended) // require would have OnceFunc panic, and end the other tests
	})
	n.Cleanup(stop)
	return stop
}

func bootstrapped(t *testing.T, settings ...func(*manager.Config)) *node {
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	for _, set := range settings {
		set(&cfg)
	}
	n := start(t, cfg)
	n.wait("it leads", func(s site.ClusterStatus) bool { return s.Quorum })
	return n
}

// TestAnInventoryWithoutNewsWritesNothing has a host tell again what is known: with many containers, that would be most
// of what the cluster writes.
func TestAnInventoryWithoutNewsWritesNothing(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	token := n.token()
	orders := make(chan *wire.Order, 16)
	// The leader would record, at some later time, that a host without transfers cannot take snapshots.
	h := &simhost.Host{Name: "d1", SupportsBundles: true, Ordered: func(o *wire.Order) { orders <- o }}
	n.host(h)
	id := n.started(token)
	require.Equal(t, id, (<-orders).Container)
	before := n.status().Index
	for range 10 {
		require.NoError(t, h.TakeInventory())
	}
	// What comes after the inventories is handled after them.
	n.api(token, http.MethodPost, "/containers/api/stop/"+id, nil, &struct{}{})
	require.Equal(t, "stop", (<-orders).Action)
	require.Eventually(t, func() bool {
		var now described
		n.api(token, http.MethodGet, "/containers/api/detail/"+id, nil, &now)
		return now.State == "exited"
	}, soon, 20*time.Millisecond)
	require.LessOrEqual(t, n.status().Index-before, uint64(2), "the action and its report, nothing else")
}

// TestAContainerOfALostHostStartsElsewhere cuts a host off for longer than the grace period.
func TestAContainerOfALostHostStartsElsewhere(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t, shortGrace)
	token := n.token()
	placed := make(chan string, 16)
	named := func(name string) *simhost.Host {
		return &simhost.Host{Name: name, Ordered: func(o *wire.Order) { placed <- name }}
	}
	stop := n.host(named("d1"))
	id := n.started(token)
	require.Equal(t, "d1", <-placed)
	n.host(named("d2"))
	stop()
	select {
	case name := <-placed:
		require.Equal(t, "d2", name)
	case <-time.After(soon):
		t.Fatal("it was not started on the other host")
	}
	n.running(token, id)
	n.wait("the host is down", func(s site.ClusterStatus) bool {
		for _, one := range s.Nodes {
			if one.Name == "d1" {
				return one.Health == "down"
			}
		}
		return false
	})
}

// try sends a request and returns its status.
func (n *node) try(token, method, path string) int {
	n.Helper()
	request, err := http.NewRequest(method, "http://"+n.m.Addr()+path, nil)
	require.NoError(n, err)
	request.Header.Set("Authorization", "token "+token)
	client := http.Client{Timeout: soon}
	defer client.CloseIdleConnections()
	answer, err := client.Do(request)
	require.NoError(n, err)
	answer.Body.Close()
	return answer.StatusCode
}

// TestWhatDockerMakesTooLateIsRemoved has a Docker container appear after its container's action has ended without it.
func TestWhatDockerMakesTooLateIsRemoved(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	token := n.token()
	h := &simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}}
	n.host(h)
	id := n.started(token)
	h.Lose(id)
	state := func() string {
		var now described
		n.api(token, http.MethodGet, "/containers/api/detail/"+id, nil, &now)
		return now.State
	}
	require.Eventually(t, func() bool { return h.TakeInventory() == nil && state() == "failed" }, soon,
		20*time.Millisecond)
	h.Have(wire.Observed{Container: id, Generation: 1, Placement: 1, DockerID: "late", State: "created"})
	require.Eventually(t, func() bool { return h.TakeInventory() == nil && !h.Has(id) }, soon, 20*time.Millisecond)
	require.Equal(t, "failed", state())
}
