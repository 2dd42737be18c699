//go:build e2e

package e2e_test

import (
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// often has the leader's tasks look all the time, and retries begin at once. Each further one waits twice as long.
var often = []string{"KIOSC_SYNC_GRACE=1", "KIOSC_TASK_SCHEDULE=sync=1s; stop-expired=1s"}

// TestPeopleSeeThatAnAppCrashesAgainAndAgain follows an app from its first crash to Kiosc's giving up.
func TestPeopleSeeThatAnAppCrashesAgainAndAgain(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, often...)
	b := open(t, "http://"+k.Addr)
	logIn(b)
	id := k.Create("Crashing", map[string]any{"command": "--fail", "max_retries": 2})
	b.visit("/containers/detail/" + id)
	k.Act("start", id)
	b.until("the last retry is announced", `document.body.innerText.includes("retry automatically (1 attempt left)")`)
	b.until("the retries end", `document.body.innerText.includes("stopped retrying after 2 attempts")`)
	b.until("the bell says what it should be", `document.body.innerText.includes("Should be running")`)
	b.until("the log says that it is given up",
		`document.querySelector("#log").innerText.includes("Kiosc gave up after 2 of 2 retries.")`)
	b.shot("crashing")
	var steps []string
	for _, line := range k.Log(id) {
		for _, step := range []string{"(Action) Start", "Syncing last registered container state (running) with " +
			"current Docker state (failed)",
			"immediately after it started.", "Kiosc gave up"} {
			if strings.Contains(line, step) {
				steps = append(steps, step)
			}
		}
	}
	ends, again := "immediately after it started.", "Syncing last registered container state (running) with current Docker "+
		"state (failed)"
	require.Equal(t, []string{"(Action) Start", ends, again, ends, again, ends, "Kiosc gave up"}, steps)
	b.visit("/timeline/" + k.Project())
	for _, text := range []string{"retry 1 of 2: its state is failed instead of running", "retry 2 of 2",
		"stop retrying app Crashing after 2 retries"} {
		b.until("the timeline tells: "+text, `document.body.innerText.includes("`+text+`")`)
	}
	b.shot("crashing-timeline")
}

// TestTheLobbyWaitsForTheHeartbeat has an app whose pages are there long before it says that it is ready.
func TestTheLobbyWaitsForTheHeartbeat(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)
	logIn(b)
	id := k.Create("Loading", map[string]any{"repository": "kiosc-e2e/apps", "heartbeat_url": "/ready", "command": `python3 -c "
import http.server, os
class App(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        loading = self.path == '/ready' and not os.path.exists('/tmp/ready')
        self.send_response(503 if loading else 200)
        self.end_headers()
        self.wfile.write(b'the app is here')
http.server.HTTPServer(('', 8080), App).serve_forever()"`})
	b.visit("/containers/proxy/lobby/" + id)
	k.WaitState(appPatience, id, "running")
	b.until("the lobby waits", `document.body.innerText.includes("Waiting for the app to respond")`)
	k.Wait(appPatience, "the app's pages answer", func() bool {
		status, _, err := k.Try(stepTimeout, "GET", "/containers/proxy/"+id+"/", nil)
		return err == nil && status == 200
	})
	b.shot("lobby-waits")
	require.True(t, eval[bool](b, `location.pathname.includes("/lobby/")`), "the heartbeat says that it isn't ready")
	list := open(t, "http://"+k.Addr)
	logIn(list)
	list.visit("/containers/detail/" + id)
	list.until("the state is shown", `document.body.innerText.includes("not answering")`)

	k.Docker("exec", k.Containers(id)[0], "touch", "/tmp/ready")
	b.until("the lobby goes on to the app", `document.body.innerText === "the app is here"`)
	list.until("the state follows by itself", `!document.body.innerText.includes("not answering")`)
}

// TestTheLobbySaysWhyAnAppDoesNotAnswer has one that listens on another port.
func TestTheLobbySaysWhyAnAppDoesNotAnswer(t *testing.T) {
	t.Parallel()
	testbed.Image(t, "kiosc-test/bytes:elsewhere", "kiosc/deploy/testbed/apps/bytesapp")
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)
	logIn(b)
	id := k.Create("Elsewhere", map[string]any{"repository": "kiosc-test/bytes", "tag": "elsewhere",
		"container_port": 8081})
	b.visit("/containers/proxy/lobby/" + id)
	k.WaitState(appPatience, id, "running")
	b.until("the lobby says why", `document.body.innerText.includes("It listens on port 8080, not 8081.")`)
	b.shot("lobby-says-why")
	requests := eval[int](b, `performance.getEntriesByName(location.origin + "/containers/proxy/`+id+`/").length`)
	require.LessOrEqual(t, requests, 3, "the lobby does not poll a closed port")
}

// TestLobby_WaitsForAnAppThatListensBeforeItCanRespond has one that drops a request and rejects the next two.
func TestLobby_WaitsForAnAppThatListensBeforeItCanRespond(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t)
	b := open(t, "http://"+k.Addr)
	logIn(b)
	id := k.Create("Early", map[string]any{"repository": "kiosc-e2e/apps", "command": `python3 -c "
import http.server
statuses = [0, 502, 503]
class App(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        status = statuses.pop(0) if statuses else 200
        if status:
            self.send_response(status)
            self.end_headers()
            self.wfile.write(b'status %d' % status)
http.server.HTTPServer(('', 8080), App).serve_forever()"`})
	b.visit("/containers/" + k.Project())
	link := `a[data-open][data-lobby$="` + id + `"]`
	eval[string](b, `document.querySelector('`+link+`').target = "_self"`)
	b.do(chromedp.Click(link))
	b.until("the app opens", `location.pathname === "/containers/proxy/`+id+`/" && document.body.innerText`)
	require.Equal(t, "status 200", eval[string](b, `document.body.innerText`))
}

// TestALifetimeEndsAnAppThatIsInUse has somebody in the app when its time is over.
func TestALifetimeEndsAnAppThatIsInUse(t *testing.T) {
	t.Parallel()
	k := testbed.Start(t, often...)
	id := k.Create("Brief", map[string]any{"max_lifetime": 15})
	k.Act("start", id)
	k.WaitState(moment, id, "running")
	began := time.Now()
	k.WaitState(moment, id, "exited")
	require.Greater(t, time.Since(began), 12*time.Second)
	require.True(t, k.LogHas(id, "The app was stopped because it reached its maximum lifetime of 15 s."))
	require.NotEmpty(t, k.Containers(id), "its Docker container is kept")
}
