package manager_test

import (
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/wire"
	"kiosc/deploy/testbed/simhost"
	"kiosc/manager"
	"kiosc/manager/service/site"
)

// run has a task run, once the leader is ready for it.
func (n *node) run(task string) (out site.TaskStatus) {
	n.Helper()
	require.Eventually(n, func() bool {
		out = site.TaskStatus{}
		return n.ask("POST /kioscadmin/api/tasks/run/"+task, nil, &out) == nil
	}, soon, 50*time.Millisecond, "the task "+task+" runs")
	if out.Last != nil {
		return out
	}
	// On a busy machine a backup's key derivation can outlast the request.
	since := *out.RunningSince
	require.Eventually(n, func() bool {
		var list []site.TaskStatus
		err := n.ask("GET /kioscadmin/api/tasks/list", nil, &list)
		for _, one := range list {
			if one.Name == task {
				out = one
			}
		}
		return err == nil && out.RunningSince == nil && out.Last != nil && !out.Last.At.Before(since)
	}, soon, 50*time.Millisecond, "the task "+task+" finishes")
	return out
}

// anyManagerRunsTasks has the leader run a task at another manager's word, and all show the result.
func anyManagerRunsTasks(t *testing.T, all []*node) {
	l, others := leader(all)
	out := others[0].run("check")
	require.NotNil(t, out.Last)
	require.Empty(t, out.Last.Error)
	require.Equal(t, l.cfg.Name, out.Last.Manager)
	for _, n := range all {
		require.Eventually(t, func() bool {
			var list []site.TaskStatus
			require.NoError(t, n.ask("GET /kioscadmin/api/tasks/list", nil, &list))
			for _, task := range list {
				require.Contains(t, manager.TaskNames, task.Name)
			}
			return list[0].Name == "check" && list[0].Last != nil && list[0].Last.Manager == l.cfg.Name
		}, soon, 50*time.Millisecond)
	}
	require.ErrorContains(t, others[0].ask("POST /kioscadmin/api/tasks/run/unheard-of", nil, &out), "404")
	page, err := os.ReadFile("../docs/site.md")
	require.NoError(t, err)
	var list []site.TaskStatus
	require.NoError(t, l.ask("GET /kioscadmin/api/tasks/list", nil, &list))
	for _, task := range list {
		require.Contains(t, string(page), "\n| `"+task.Name+"` | `"+task.Schedule+"` |")
	}

	// The page of a manager that doesn't lead does the same.
	b := newBrowser(t, others[1])
	answer, body := b.send("POST", "http://kiosc.test/login/",
		url.Values{"username": {"admin"}, "password": {password}})
	require.Equal(t, http.StatusFound, answer.StatusCode, body)
	answer, body = b.send("GET", "http://kiosc.test/kioscadmin/overview/tasks", nil)
	require.Equal(t, http.StatusOK, answer.StatusCode, body)
	require.Contains(t, body, "0 of 0 Docker hosts")
	require.Contains(t, body, " on "+l.cfg.Name)
}

// TestNothingEndsForItsAgeWhileClocksDiffer has the only other manager say that it is an hour later.
func TestNothingEndsForItsAgeWhileClocksDiffer(t *testing.T) {
	t.Parallel()
	cfg := config(t, "m1")
	cfg.Bootstrap = true
	n := start(t, cfg)
	for _, task := range []string{"drop-uploads", "prune-timeline", "prune-statistics", "stop-expired",
		"stop-inactive"} {
		require.Empty(t, n.run(task).Last.Error, task)
		require.Eventually(t, func() bool { // a word of long ago doesn't count
			n.m.Told("m2", &wire.PeerStatus{Time: time.Now().Add(time.Hour)})
			return strings.Contains(n.run(task).Last.Error.String(), "the managers' clocks differ")
		}, soon, 50*time.Millisecond, task)
		n.m.Told("m2", &wire.PeerStatus{Time: time.Now()})
	}
}

// orphanToRemove has a leader tell a Docker host to remove a Docker container, which that doesn't do yet. The result
// has it removed for the next leader: the timeline tells of it once.
func orphanToRemove(t *testing.T, l *node, key string) (removed func(next *node)) {
	t.Helper()
	var keeps atomic.Bool
	keeps.Store(true)
	told := make(chan struct{}, 1) // to remove it
	h := &simhost.Host{Name: "d2", Keeps: func() bool {
		select {
		case told <- struct{}{}:
		default:
		}
		return keeps.Load()
	}}
	h.Have(wire.Observed{Container: "c-of-yore", Generation: 3, DockerID: "0123456789abcdef", State: "running"})
	l.lasting(h)
	events := func(n *node) (events []struct{ Description string }) {
		n.api(key, http.MethodGet, "/timeline/api/list/site?event_name=orphan_removed", nil, &events)
		return events
	}
	select {
	case <-told: // and it was noted before
	case <-time.After(soon):
		require.Fail(t, "the host isn't told to remove the orphan")
	}
	require.Empty(t, events(l), "it isn't removed yet")
	return func(next *node) {
		t.Helper()
		require.Empty(t, events(next))
		keeps.Store(false)
		next.run("orphans") // which asks once more, although the host has not removed it several times
		require.Eventually(t, func() bool { h.TakeInventory(); return len(events(next)) > 0 }, soon,
			50*time.Millisecond)
		next.run("orphans")
		once := events(next)
		require.Len(t, once, 1)
		require.Equal(t, "remove the orphaned Docker container {docker} of app {container} from the Docker "+
			"host {node}", once[0].Description)
	}
}
