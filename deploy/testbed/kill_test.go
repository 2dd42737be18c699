package testbed_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

func TestKillInTheMiddleOfAStart(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	for name, reached := range map[string]func(id string) bool{
		"asked for":   func(string) bool { return true },
		"begun":       func(id string) bool { return k.State(id) != "initial" },
		"made":        func(id string) bool { return len(k.Containers(id)) > 0 },
		"carried out": func(id string) bool { return k.State(id) == "running" },
	} {
		id := k.Create(name, nil)
		k.Act("start", id)
		k.Wait(soon, name, func() bool { return reached(id) })
		k.Kill()
		k.Run()
		k.WaitState(soon, id, "running")
		require.Len(t, k.Containers(id), 1, "started once")
	}
}

func TestKillInTheMiddleOfAStop(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	id := k.Create("stop", nil)
	k.Act("start", id)
	k.WaitState(soon, id, "running")
	k.Act("stop", id)
	k.Kill()
	k.Run()
	k.WaitState(soon, id, "exited")
}

func TestKillInTheMiddleOfAPull(t *testing.T) {
	t.Parallel()
	asked, answer := make(chan struct{}, 100), make(chan struct{})
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/manifests/") {
			asked <- struct{}{}
			select {
			case <-answer:
			case <-r.Context().Done():
			}
			http.Error(w, `{"errors":[{"code":"MANIFEST_UNKNOWN","message":"manifest unknown"}]}`, http.StatusNotFound)
		}
	}))
	defer registry.Close()
	defer func() {
		select {
		case <-answer:
		default:
			close(answer)
		}
	}()
	k := testbed.Start(t)
	id := k.Create("pull", map[string]any{"repository": strings.TrimPrefix(registry.URL, "http://") + "/slow/app"})
	k.Act("start", id)
	<-asked
	k.WaitState(soon, id, "pulling")
	k.Kill()
	k.Run()
	<-asked // pulled again
	require.Equal(t, "pulling", k.State(id))
	close(answer)
	k.WaitState(soon, id, "failed")
	require.True(t, k.LogHas(id, "was not found in its registry"))
}

func TestKillInTheMiddleOfALogBurst(t *testing.T) {
	t.Parallel()
	const lines = 100_000
	k := testbed.Start(t)
	id := k.Create("burst", map[string]any{"command": fmt.Sprint("--lines ", lines)})
	k.Act("start", id)
	k.WaitState(soon, id, "running")
	for range 3 {
		k.Wait(soon, "lines come", func() bool { return k.LogHas(id, "line ") })
		k.Kill()
		k.Run()
		require.Equal(t, "running", k.State(id))
	}
	k.Wait(time.Minute, "the last line is stored", func() bool { return k.LogEnds(id, "demo: serving") })
	var got []string
	for _, line := range k.Log(id) {
		if _, text, ok := strings.Cut(line, "(Docker) line "); ok {
			got = append(got, text)
		}
	}
	require.Len(t, got, lines)
	for i, text := range got {
		require.Equal(t, fmt.Sprint(i+1), text)
	}
	require.True(t, slices.IsSortedFunc(got, func(a, b string) int { return len(a) - len(b) }))
}

// TestKillAManagerWhileItIsRemoved has two managers. One is dead as soon as the other one has written down that it is
// removed, and by then there must be a majority without it.
func TestKillAManagerWhileItIsRemoved(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{Managers: 2, Shared: true})
	stays := c.Leader()
	goes := c.Others(stays)[0]
	removed := make(chan string, 1)
	go func() {
		status, answer := stays.Request(http.MethodDelete, "/kioscadmin/api/nodes/delete/"+goes.Name, nil)
		removed <- fmt.Sprint(status, string(answer))
	}()
	for known := true; known; {
		status, _ := stays.Request(http.MethodGet, "/kioscadmin/api/nodes/retrieve/"+goes.Name, nil)
		known = status == http.StatusOK
	}
	goes.Kill()
	require.Equal(t, "204", <-removed)
	stays.CLI("project", "create", "Written by one", "--owner", "admin")
}
