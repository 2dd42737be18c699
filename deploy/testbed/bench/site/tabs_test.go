package site_test

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
)

const (
	openTabs = 500
	// firstTabUser is the first user who has a tab open. No change concerns these users.
	firstTabUser = 10
	changeEvery  = 100 * time.Millisecond
	// redrawDelay is longer than a page defers a redraw.
	redrawDelay = 1500 * time.Millisecond
)

// The default includes the heartbeats and the periodic refresh of every tab.
var tabsWindow = flag.Duration("tabs-window", time.Minute, "how long BenchmarkTabs makes changes while tabs are open")

// BenchmarkTabs reports the CPU time of the process per change, at ten changes per second, with no tabs and with 500
// tabs of unrelated users, and their ratio. The second figure includes the cost of keeping the tabs open.
//
//	go test ./deploy/testbed/bench/site -run '^$' -bench Tabs -benchtime 1x
func BenchmarkTabs(b *testing.B) {
	for _, kind := range []struct {
		name   string
		change func(s *site, i int)
	}{{"edit", (*site).edit}, {"mixed", (*site).mixedChange}} {
		b.Run(kind.name, func(b *testing.B) {
			s, made := newSite(b, firstTabUser+openTabs), 0
			cost := func(window time.Duration) (ms float64) {
				runtime.GC()
				start, n := cpuTime(), int(window/changeEvery)
				tick := time.NewTicker(changeEvery)
				defer tick.Stop()
				for range n {
					<-tick.C
					kind.change(s, made)
					made++
				}
				time.Sleep(redrawDelay)
				return (cpuTime() - start).Seconds() * 1000 / float64(n)
			}
			cost(time.Second) // warms up
			without := cost(*tabsWindow / 4)
			open := s.openTabs()
			with := cost(*tabsWindow)
			require.EqualValues(b, openTabs, open.Load(), "a stream has ended")
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(without, "ms@0")
			b.ReportMetric(with, "ms@500")
			b.ReportMetric(with/without, "ratio")
		})
	}
}

// edit changes the description of one of the member's containers through the REST API.
func (s *site) edit(i int) {
	url := "http://" + s.manager.Addr() + "/containers/api/update/" + idOf("container", 1)
	body := strings.NewReader(fmt.Sprintf(`{"description":"Edit %d"}`, i))
	r, err := http.NewRequestWithContext(s.Context(), http.MethodPatch, url, body)
	require.NoError(s, err)
	r.Header.Set("Authorization", "Token "+s.member.token)
	r.Header.Set("Content-Type", "application/json")
	response, err := s.client.Do(r)
	require.NoError(s, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(s, err)
	require.Equal(s, http.StatusOK, response.StatusCode, string(text))
}

// mixedChange makes the other frequent changes in turn.
func (s *site) mixedChange(i int) {
	now, app, host := time.Now().UTC(), idOf("container", 2), idOf("host", 0)
	const kinds = 8
	act := func(action state.Action, to state.State) {
		generation := uint64(i/kinds*2 + 1)
		if action == state.Stop {
			generation++
		}
		s.do(&state.ActionRequested{Container: app, Action: action, User: "member", Time: now},
			&state.ContainerPlaced{Container: app, Generation: generation, Node: host},
			&state.ContainerReported{Container: app, Node: host, Generation: generation, Seq: generation, Done: true,
				State: to, DockerID: "d0c2", ImageID: "sha256:1234", IP: "127.0.0.1", Time: now})
	}
	switch i % kinds {
	case 0:
		act(state.Start, state.Running)
	case 1:
		s.do(&state.AppsAccessed{Accesses: []state.Access{{Container: app, User: "member", First: now, Last: now}}})
	case 2:
		chunk, err := state.PackLog([]state.LogEntry{{Time: now, Process: state.ProcessDocker, Text: "A line"}})
		require.NoError(s, err)
		at := func(n int) state.Cursor { return state.Cursor{Stdout: state.LogPosition{Time: int64(n)}} }
		s.do(&state.LogAppended{Container: app, Node: host, DockerID: "d0c2", From: at(i / kinds), To: at(i/kinds + 1),
			Last: now, Chunk: chunk})
	case 3:
		act(state.Stop, state.Exited)
	case 4:
		s.do(&state.RoleAssigned{Project: idOf("project", 2), User: idOf("user", 3), Role: state.Guest})
	case 5:
		s.do(&state.RoleRemoved{Project: idOf("project", 2), User: idOf("user", 3)})
	case 6:
		s.do(&state.SessionOpened{Session: state.Session{Hash: []byte(idOf("session", i)), User: idOf("user", 3),
			CreatedAt: now, ExpiresAt: now}}) // the next login removes this one
	case 7:
		s.do(&state.NodeRegistered{Node: state.Node{ID: host, Name: "docker-1", Role: state.AgentNode, CPUs: i}})
	}
}

// openTabs opens one event stream for each of 500 users until the end of the benchmark, and counts the open ones.
func (s *site) openTabs() *atomic.Int64 {
	ctx, cancel := context.WithCancel(context.Background())
	var open atomic.Int64
	var readers sync.WaitGroup
	s.Cleanup(func() {
		cancel()
		readers.Wait()
	})
	for i := firstTabUser; i < firstTabUser+openTabs; i++ {
		project, container := idOf("project", i), idOf("container", i)
		paths := []string{
			"/follow/",
			"/follow/apps/",
			"/follow/containerlist/",
			"/follow/project/" + project,
			"/follow/containers/" + project,
			"/containers/ajax/events/" + container,
			"/follow/volumes/project/" + project,
		}
		path := paths[i%len(paths)]
		response, err := s.open(ctx, s.login(idOf("user", i)), path)
		require.NoError(s, err)
		require.Equal(s, http.StatusOK, response.StatusCode, path)
		lines := bufio.NewScanner(response.Body)
		for lines.Scan() && !strings.HasPrefix(lines.Text(), "data:") { // the first drawing is not a change's cost
		}
		open.Add(1)
		readers.Go(func() {
			defer open.Add(-1)
			defer response.Body.Close()
			_, _ = io.Copy(io.Discard, response.Body) // ends with ctx
		})
	}
	return &open
}
