package manager_test

import (
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager/client"
)

// proxyLines are what a container's log has of its proxy, without dates, from a level on.
func (n *node) proxyLines(token, id, level string) (lines []string) {
	n.Helper()
	var page struct{ Lines []string }
	n.api(token, http.MethodGet, "/containers/api/logs/"+id+"?last=100&source=proxy&level="+level, nil, &page)
	for _, line := range page.Lines {
		lines = append(lines, line[len("[2006-01-02 15:04:05 "):])
	}
	return lines
}

const unreachable = "ERROR admin] (Proxy) Access to the app failed: its Docker host d1 is unreachable."

// TestALogTellsWhoGotNoAnswer has a Docker host that takes orders and no visitors.
func TestALogTellsWhoGotNoAnswer(t *testing.T) {
	t.Parallel()
	n := bootstrapped(t)
	token := n.token()
	n.host(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}})
	id := n.started(token)
	path := "/containers/proxy/" + id + "/"
	require.NoError(t, n.ask("POST /kioscadmin/api/users/create",
		client.AccountInput{Name: "ben", Password: new(password)}, &client.Account{}))
	var bens secret
	require.NoError(t, n.ask("POST /kioscadmin/api/tokens/create/ben", map[string]string{"name": "test"}, &bens))

	before := n.status().Index
	for range 50 {
		require.Equal(t, http.StatusBadGateway, n.try(token, http.MethodGet, path))
	}
	for range 3 {
		require.Equal(t, http.StatusNotFound, n.try(bens.Token, http.MethodGet, path))
		require.Equal(t, http.StatusUnauthorized, n.try("kiosc_wrong", http.MethodGet, path))
	}
	require.Eventually(t, func() bool { return len(n.proxyLines(token, id, "error")) > 0 }, soon, 50*time.Millisecond)
	require.Equal(t, []string{unreachable}, n.proxyLines(token, id, "error"),
		"one for all, and none of who may not open it")
	require.Less(t, n.status().Index-before, uint64(50), "the Raft log isn't flooded")
	all := n.proxyLines(token, id, "debug")
	require.Len(t, all, 2)
	require.Equal(t, unreachable, all[0])
	require.True(t, strings.HasPrefix(all[1], "DEBUG admin] (Proxy) the container's node is unreachable: waiting "+
		"for the Docker host"), all[1])

	b := newBrowser(t, n)
	answer, body := b.send("POST", siteURL+"/login/",
		map[string][]string{"username": {"admin"}, "password": {password}})
	require.Equal(t, http.StatusFound, answer.StatusCode, body)
	answer, body = b.send("GET", siteURL+"/containers/detail/"+id, nil)
	require.Equal(t, http.StatusOK, answer.StatusCode)
	require.Contains(t, body, "ERROR admin] (Proxy) </span>Access to the app failed")

	n.api(token, http.MethodPost, "/containers/api/stop/"+id, nil, &struct{}{})
	require.Eventually(t, func() bool { return n.try(token, http.MethodGet, path) == http.StatusServiceUnavailable },
		soon, 20*time.Millisecond)
}

// unreachableApp is an app on a Docker host that takes orders and no visitors.
type unreachableApp struct {
	*node
	token, id string
}

func (n *node) unreachableApp() unreachableApp {
	n.Helper()
	n.lasting(&simhost.Host{Name: "d1", Ordered: func(*wire.Order) {}})
	token := n.token()
	return unreachableApp{n, token, n.started(token)}
}

// failsAtOnce has visitors of a manager that has lost the others.
func (a unreachableApp) failsAtOnce() {
	a.Helper()
	for range 3 {
		began := time.Now()
		require.Equal(a, http.StatusBadGateway, a.try(a.token, http.MethodGet, "/containers/proxy/"+a.id+"/"))
		require.Less(a, time.Since(began), 5*time.Second, "nobody waits for a leader")
	}
	require.Empty(a, a.proxyLines(a.token, a.id, "info"))
}

// hasItsFailuresNoted waits for that, once there is a leader again.
func (a unreachableApp) hasItsFailuresNoted() {
	a.Helper()
	require.Eventually(a, func() bool {
		return slices.Equal([]string{unreachable}, a.proxyLines(a.token, a.id, "info"))
	}, soon, 100*time.Millisecond)
}
