package agent

import (
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
)

// dockerWithStuckRemovals returns the address of a Docker Engine that removals do not reach while stuck is set.
func (w *world) dockerWithStuckRemovals(stuck *atomic.Bool) string {
	direct := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker" },
		Transport: docker.HTTPClient().Transport,
		ErrorLog:  log.New(w.logs, "", 0),
	}
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && stuck.Load() {
			<-r.Context().Done()
			return
		}
		direct.ServeHTTP(out, r)
	}))
	w.Cleanup(server.Close)
	return "tcp://" + server.Listener.Addr().String()
}

func TestStart_DoesNotWaitForTheRemovalOfAStoppedDockerContainer(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var stuck atomic.Bool
	m := w.newFakeManager("m")
	cfg := w.config(w.dockerWithStuckRemovals(&stuck), m.addr)
	a := New(cfg)
	stop := sync.OnceFunc(w.runUntil(a))
	t.Cleanup(stop)
	o := m.session().lead(1)
	o.has()
	id, generation := randomHex(6), uint64(0)
	act := func(action string) (dockerID string, lines []string) {
		generation++
		o.order(id, generation, 1, action, "wait")
		done, lines := o.told(id, generation)
		if action == "stop" {
			eventually(t, "the log is sent", func() bool { return a.followers.isSent(done.Observed.DockerID) })
		}
		return done.Observed.DockerID, lines
	}

	act("start")
	first, lines := act("restart")
	removed := slices.Index(lines, "info Deleting succeeded")
	require.Positive(t, removed)
	require.Less(t, removed, slices.Index(lines, "info Starting ..."), "a running one could write to a volume")

	act("stop")
	second, lines := act("start")
	require.NotContains(t, strings.Join(lines, "\n"), "Deleting")
	o.observed("the removal", func(seen wire.Observed) bool { return seen.DockerID == first && seen.State == "" })

	act("stop")
	stuck.Store(true)
	third, _ := act("start")
	o.send(&wire.InventoryRequest{})
	o.has(third) // the leader would take the other one for an orphan

	stop()
	stuck.Store(false)
	a = New(cfg)
	w.run(a)
	o = m.session().lead(2)
	o.has(third, second)
	stopped, _ := act("stop")
	require.Equal(t, third, stopped)
	o.send(&wire.Remove{Term: 2, DockerIDs: []string{second}})
	o.has(third)
}
