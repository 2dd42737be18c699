//go:build e2e

package e2e_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// replicaLoad sends GETs, POSTs and WebSocket handshakes to an app through every manager, with a token and with logins.
type replicaLoad struct {
	c       *cluster
	app     string
	client  *http.Client
	senders []http.Header

	mu      sync.Mutex
	results []loadResult
}

type loadResult struct {
	kind  string
	began time.Time
	took  time.Duration
	err   error
}

// newReplicaLoad starts an app with four replicas, and logs in users.
func newReplicaLoad(t *testing.T, c *cluster, users int) *replicaLoad {
	l := &replicaLoad{
		c:       c,
		app:     c.Create("Replicas", map[string]any{"replicas": 4}),
		client:  &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 100}},
		senders: []http.Header{{"Authorization": {"token " + c.Token}}},
	}
	t.Cleanup(l.client.CloseIdleConnections)
	c.Act("start", l.app)
	c.Wait(settling, "all replicas run", func() bool {
		all := instancesOf(&c.Client, l.app)
		return len(all) == 4 && !slices.ContainsFunc(all, func(in instance) bool { return in.Status != "running" })
	})
	for n := range users {
		v := &guest{c: c, app: l.app, name: fmt.Sprint("sticky", n)}
		v.password = strings.TrimSpace(c.CLI("user", "add", v.name))
		c.CLI("member", "add", "Demo", v.name, "guest")
		for v.manager = range c.Managers() {
			c.Wait(moment, "the user can open the app", func() bool { _, err := v.ask(); return err == nil })
		}
		l.senders = append(l.senders, http.Header{"Cookie": {v.session.Name + "=" + v.session.Value}}, l.senders[0])
	}
	return l
}

// during starts a request at every interval while f runs, whether or not earlier ones have finished.
func (l *replicaLoad) during(interval time.Duration, f func()) []loadResult {
	l.results = nil
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var running sync.WaitGroup
	running.Go(func() {
		tick := time.NewTicker(interval)
		defer tick.Stop()
		kinds := []string{"GET", "POST", "GET", "POST", "WebSocket"}
		for n := 0; ctx.Err() == nil; n++ {
			running.Go(func() {
				r := loadResult{kind: kinds[n%len(kinds)], began: time.Now()}
				r.err = l.send(r.kind, l.c.Manager(1+n%3), l.senders[n/(3*len(kinds))%len(l.senders)])
				r.took = time.Since(r.began)
				l.mu.Lock()
				defer l.mu.Unlock()
				l.results = append(l.results, r)
			})
			<-tick.C
		}
	})
	f()
	cancel()
	running.Wait()
	return l.results
}

func (l *replicaLoad) send(kind string, m *testbed.Manager, header http.Header) error {
	ctx, cancel := context.WithTimeout(context.Background(), settling)
	defer cancel()
	url := "http://" + m.Addr + "/containers/proxy/" + l.app
	if kind == "WebSocket" {
		conn, _, err := websocket.Dial(ctx, url+"/ws", &websocket.DialOptions{HTTPHeader: header})
		if err == nil {
			conn.CloseNow()
		}
		return err
	}
	body := map[string]string{"POST": "result"}[kind]
	request, err := http.NewRequestWithContext(ctx, kind, url+"/request?wait=200ms", strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header = header
	response, err := l.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && !strings.Contains(string(text), fmt.Sprintf(`"BodyBytes":%d`, len(body))) {
		err = fmt.Errorf("%s: %.200s", response.Status, text)
	}
	return err
}

// await waits for n more results.
func (l *replicaLoad) await(n int) {
	count := func() int {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.results)
	}
	n += count()
	l.c.Wait(settling, "requests finish", func() bool { return count() >= n })
}

func (l *replicaLoad) restartAgents() {
	for n := 1; n <= 3; n++ {
		l.await(20)
		l.c.Agent(n).Stop()
		l.c.Agent(n).Start()
		l.c.WaitReady()
	}
}

func requireNoFailure(t *testing.T, results []loadResult) {
	t.Helper()
	for _, r := range results {
		require.NoError(t, r.err, "%s at %s", r.kind, r.began)
	}
}

// replicasHideHosts asserts behavior only. TestSoak_Replicas measures the times.
func replicasHideHosts(t *testing.T, c *cluster) {
	const interval = 25 * time.Millisecond
	l := newReplicaLoad(t, c, 2)
	requireNoFailure(t, l.during(interval, l.restartAgents))
	c.Machines.Cut("d1")
	results := l.during(interval, func() { l.await(75) })
	c.Machines.Heal("d1")
	requireNoFailure(t, results)
	c.WaitReady()
	c.discard(l.app)
}
