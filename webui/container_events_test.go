package webui_test

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/manager/managertest"
	"kiosc/webui"
)

// follower reads an event stream.
type follower struct {
	t    *testing.T
	in   *bufio.Scanner
	stop context.CancelFunc
	id   string
}

func (s *testSite) follow(user, path string, headers ...string) *follower {
	s.T.Helper()
	ctx, stop := context.WithTimeout(context.Background(), managertest.Patience)
	s.T.Cleanup(stop)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+s.Addr+path, nil)
	require.NoError(s.T, err)
	r.AddCookie(&http.Cookie{Name: webui.SessionCookie, Value: s.Sessions[user]})
	for i := 0; i+1 < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	got, err := http.DefaultClient.Do(r)
	require.NoError(s.T, err)
	s.T.Cleanup(func() { got.Body.Close() })
	require.Equal(s.T, http.StatusOK, got.StatusCode)
	require.Equal(s.T, "text/event-stream", got.Header.Get("Content-Type"))
	in := bufio.NewScanner(got.Body)
	in.Buffer(nil, 1<<20)
	return &follower{t: s.T, in: in, stop: stop}
}

// next returns the next event; name is empty at the end of the stream.
func (f *follower) next() (name, data string) {
	for f.in.Scan() {
		switch line := f.in.Text(); {
		case strings.HasPrefix(line, "id: "):
			f.id = line[4:]
		case strings.HasPrefix(line, "event: "):
			name = line[7:]
		case strings.HasPrefix(line, "data: "):
			data = line[6:]
		case line == "" && name != "":
			return name, data
		}
	}
	return "", ""
}

// until reads on to an event whose data contains text.
func (f *follower) until(name, text string) string {
	f.t.Helper()
	for {
		got, data := f.next()
		require.NotEmpty(f.t, got, "the stream ended before %s with %s", name, text)
		if got == name && strings.Contains(data, text) {
			return data
		}
	}
}

func TestEvents(t *testing.T) {
	s := newSite(t)
	c := s.Container("app")
	path := "/containers/ajax/events/" + c
	f := s.follow("contributor", path)
	f.until("state", `"state_shown":"not started"`)
	s.post("contributor", "/containers/start/"+c)
	f.until("log", "(Action) </span>Start")
	f.until("state", `"step":"Pulling image \u003c1/2\u003e","percent":50`)
	s.Report(c, state.Running)
	f.until("state", `"state":"running"`)

	var lines []string
	for i := range 1200 {
		lines = append(lines, fmt.Sprintf("line %d", i))
	}
	s.print(c, 0, lines...)
	place := ""
	for seen := 0; seen < len(lines); {
		var piece []string
		require.NoError(t, json.Unmarshal([]byte(f.until("log", "line")), &piece))
		require.LessOrEqual(t, len(piece), 500)
		require.Contains(t, piece[0], fmt.Sprintf("line %d", seen))
		if seen += len(piece); place == "" {
			place = f.id
		}
	}
	// A broken connection comes back in the middle of a batch, and right behind it.
	again := s.follow("contributor", path, "Last-Event-ID", place)
	require.Contains(t, again.until("log", "line"), `line 500\n`)
	end := s.follow("contributor", path+"?place="+f.id)
	s.print(c, 1, "the last")
	data := end.until("log", "")
	require.Contains(t, data, "the last")
	require.NotContains(t, data, "line 1199")
	f.until("log", "the last")

	fresh := s.Container("never started")
	g := s.follow("guest", "/containers/ajax/events/"+fresh)
	s.post("contributor", "/containers/delete/"+fresh)
	for {
		name, _ := g.next()
		require.NotEqual(t, "log", name, "a guest sees no log")
		require.NotEmpty(t, name)
		if name == "deleted" {
			break
		}
	}
	name, _ := g.next()
	require.Empty(t, name)
}

func TestEventsEnd(t *testing.T) {
	s := newSite(t)
	s.ui.Hurry(50*time.Millisecond, 2)
	c := s.Container("app")
	path := "/containers/ajax/events/" + c
	f := s.follow("guest", path)
	f.until("state", "not started")
	other := s.follow("owner", path)
	other.until("state", "not started")
	full := s.get("owner", path)
	require.Equal(t, 503, full.status)
	require.NotEmpty(t, full.header.Get("Retry-After"))
	require.Contains(t, full.body, "its limit of open pages")

	s.post("guest", "/logout/")
	f.until("ended", "401")
	name, _ := f.next()
	require.Empty(t, name)
	other.stop() // the browser goes
	require.Eventually(t, func() bool { return s.ui.OpenStreams() == 0 }, managertest.Patience, 10*time.Millisecond)
	require.Equal(t, 401, s.get("guest", path).status)
}

// TestEvents_OfInstances follows the log of a container, of which an instance begins while somebody looks.
func TestEvents_OfInstances(t *testing.T) {
	s := newSite(t)
	c := s.Container("app")
	s.print(s.OwnInstance(c, "guest"), 0, "before")
	page := s.get("contributor", "/containers/detail/"+c)
	require.Contains(t, page.body, "(Docker) </span>of guest | before")
	_, place, _ := strings.Cut(page.body, `data-place="`)
	place, _, _ = strings.Cut(place, `"`)
	f := s.follow("contributor", "/containers/ajax/events/"+c+"?place="+place+"&source=docker")
	f.until("state", "")
	own := s.OwnInstance(c, "owner")
	s.print(own, 0, "after")
	require.NotContains(t, f.until("log", "(Docker) </span>of owner | after"), "before")

	alone := s.get("contributor", "/containers/detail/"+own).body
	require.Contains(t, alone, "(Docker) </span>after")
	require.NotContains(t, alone, "before")
}

// together is an event of one of several addresses.
type together struct {
	Of        int
	Event, ID string
	Data      json.RawMessage
}

// TestEvents_OfSeveralPagesInOneStream has windows share a stream. Each page's own address decides who may follow it.
func TestEvents_OfSeveralPagesInOneStream(t *testing.T) {
	s := newSite(t)
	s.ui.Hurry(50*time.Millisecond, 100)
	a, b := s.Container("One"), s.Container("Two")
	ask := url.Values{"of": {"/containers/ajax/events/" + a, "/follow/containers/" + s.Project + "?sort=title",
		"/containers/ajax/events/" + s.Project, "/project/" + s.Project, "/events?of=x",
		"/containers/ajax/events/" + b}}
	f := s.follow("guest", "/events?"+ask.Encode())
	waiting := map[int][]together{} // by address: which of two tells first is not said
	until := func(of int, event, text string) together {
		t.Helper()
		for {
			for len(waiting[of]) > 0 {
				next := waiting[of][0]
				waiting[of] = waiting[of][1:]
				if next.Event == event && strings.Contains(string(next.Data), text) {
					return next
				}
			}
			require.True(t, f.in.Scan(), "the stream ended before %d has %s with %s", of, event, text)
			if data, ok := strings.CutPrefix(f.in.Text(), "data: "); ok {
				var next together
				require.NoError(t, json.Unmarshal([]byte(data), &next))
				waiting[next.Of] = append(waiting[next.Of], next)
			}
		}
	}
	until(2, "refused", "404")
	until(5, "state", "not started")
	s.Report(a, state.Running)
	until(0, "state", `"state":"running"`)
	require.NotEmpty(t, until(1, "change", "running").ID)
	s.post("contributor", "/containers/delete/"+b)
	until(5, "deleted", "")
	s.post("contributor", "/containers/stop/"+a)
	s.Report(a, state.Exited)
	until(0, "state", `"state":"exited"`) // the others go on
	s.post("guest", "/logout/")
	until(0, "ended", "401")
	until(1, "ended", "401")
	require.False(t, f.in.Scan() && strings.HasPrefix(f.in.Text(), "data"), "nothing is left to follow")
	require.Eventually(t, func() bool { return s.ui.OpenStreams() == 0 }, managertest.Patience, 10*time.Millisecond)

	nobody := s.follow("", "/events?"+ask.Encode())
	require.Contains(t, nobody.rest(), `"data":401`)
	require.Equal(t, 429, s.get("guest", "/events?"+strings.Repeat("of=x&", 101)).status)
}

// rest reads to the end of the stream.
func (f *follower) rest() (text string) {
	for f.in.Scan() {
		text += f.in.Text() + "\n"
	}
	return text
}
