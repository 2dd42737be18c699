package manager_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

// figuresComeFromTheLeader has a container's figures read at each of three managers, and with the result again once the
// leader has ended and another one leads: the history begins anew with that.
func figuresComeFromTheLeader(t *testing.T, all []*node, token string) (anew func(left []*node, ended time.Time)) {
	t.Helper()
	l, others := leader(all)
	var id atomic.Value
	var began = time.Now()
	h := &simhost.Host{
		Name:    "d1",
		Ordered: func(o *wire.Order) { id.Store(o.Container) },
		Usage: func() []wire.UsageSample {
			c, _ := id.Load().(string)
			used := time.Since(began)
			return []wire.UsageSample{{Container: c, DockerID: "d", CPU: uint64(used), Memory: 1 << 20, MemoryLimit: 1 << 30,
				Received: uint64(used.Seconds() * 1000)}}
		},
	}
	l.lasting(h)
	l.lasting(&simhost.Host{Name: "old", Ordered: func(*wire.Order) { t.Error("an order for the old host") }})
	var host site.NodeStatus
	require.NoError(t, l.ask("POST /kioscadmin/api/nodes/drain/old", struct{}{}, &host))
	c := l.started(token)
	require.NoError(t, l.ask("GET /kioscadmin/api/nodes/retrieve/d1", nil, &host))
	showsTopology(l, c)
	var detail struct{ Project string }
	l.api(token, http.MethodGet, "/containers/api/detail/"+c, nil, &detail)

	known := func(n *node, path string) (r client.UsageReport) {
		require.Eventually(t, func() bool { // without a leader, none are known
			r = client.UsageReport{}
			status, body := n.send(token, http.MethodGet, "/containers/api/stats/"+path, nil)
			return status == http.StatusOK && json.Unmarshal(body, &r) == nil && r.Now != nil && len(r.Points) > 0
		}, soon, 100*time.Millisecond, path)
		return r
	}
	for _, n := range all {
		for _, path := range []string{c, "project/" + detail.Project, "node/" + host.ID} {
			r := known(n, path)
			require.Greater(t, r.Now.CPU, 0.1, path) // of one CPU; figures come unevenly on a busy machine
			require.Less(t, r.Now.CPU, 10.0, path)
			require.Equal(t, 1, r.Containers)
			require.EqualValues(t, 1<<20, r.Now.Memory)
		}
	}
	points := len(known(others[0], c).Points)
	require.Eventually(t, func() bool { return len(known(others[0], c).Points) > points+2 }, soon, 100*time.Millisecond)
	return func(left []*node, ended time.Time) {
		t.Helper()
		for _, n := range left {
			require.GreaterOrEqual(t, known(n, c).Points[0].At, ended.Unix(), "the next leader tells nothing of before")
		}
	}
}

// showsTopology has the page show both hosts, and the container on its own.
func showsTopology(n *node, container string) {
	n.Helper()
	b := newBrowser(n, n)
	b.send("POST", "http://kiosc.test/login/", url.Values{"username": {"admin"}, "password": {password}})
	_, page := b.send("GET", "http://kiosc.test/kioscadmin/overview/topology", nil)
	used, drained, _ := strings.Cut(page, ">old</a>")
	require.Contains(n, used, ">d1</a>")
	require.Contains(n, used, "/containers/detail/"+container)
	require.NotContains(n, drained, "/containers/detail/"+container)
	require.Contains(n, drained, "draining")
}

// lasting runs a simulated Docker host that goes on when a manager ends.
func (n *node) lasting(h *simhost.Host) {
	n.Helper()
	token, err := pki.ParseJoinToken(n.joinToken("agent", false))
	require.NoError(n, err)
	ctx, cancel := context.WithCancel(context.Background())
	ready, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		h.Run(ctx, n.cfg.ClusterListen, token, func() { close(ready) })
	}()
	<-ready
	n.Cleanup(func() {
		cancel()
		<-ended
	})
}
