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

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// journalApp is an app with the volume data, to which a client appends a line every 100 ms.
type journalApp struct {
	*testbed.Cluster
	id string

	mu           sync.Mutex
	acknowledged []string
}

const journalImage = "kiosc-test/journal"

// startJournalApp starts the app on d1, which is the only host that has its image.
func startJournalApp(t *testing.T, c *testbed.Cluster) *journalApp {
	c.Machines.Image(journalImage+":1", "kiosc/deploy/testbed/apps/appender")
	c.Machines.Docker("d2", "rmi", journalImage+":1")
	a := &journalApp{Cluster: c, id: c.Create("Journal", map[string]any{"repository": journalImage,
		"volumes": map[string]string{"data": "/data"}})}
	c.CLI("node", "drain", "d2")
	c.Act("start", a.id)
	a.mustSend(http.MethodGet, "")
	c.CLI("node", "activate", "d2")

	ctx, cancel := context.WithCancel(t.Context())
	var appending sync.WaitGroup
	t.Cleanup(func() {
		cancel()
		appending.Wait()
	})
	appending.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			<-tick.C
			line := fmt.Sprint("line ", n)
			if _, err := a.send(n, http.MethodPost, "append", line); err == nil {
				a.mu.Lock()
				a.acknowledged = append(a.acknowledged, line)
				a.mu.Unlock()
			}
		}
	})
	return a
}

// send requests a path of the app, through the manager whose turn it is.
func (a *journalApp) send(turn int, method, path, body string) (string, error) {
	managers := a.Managers()
	url := "http://" + managers[turn%len(managers)].Addr + "/containers/proxy/" + a.id + "/" + path
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	request.Header.Set("Authorization", "token "+a.Token)
	response, err := (&http.Client{Timeout: 10 * time.Second}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil && (response.StatusCode != http.StatusOK || response.Header.Get("X-Appender") == "") {
		err = fmt.Errorf("%s: %.300s", response.Status, text)
	}
	return string(text), err
}

func (a *journalApp) mustSend(method, path string) (text string) {
	a.Helper()
	turn := 0
	a.WaitWhile(settling, func() string {
		var err error
		turn++
		if text, err = a.send(turn, method, path, ""); err != nil {
			return fmt.Sprintf("the app does not respond: %v", err)
		}
		return ""
	})
	return text
}

func (a *journalApp) lines() []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.acknowledged)
}

// hostsWith returns the Docker hosts that have a volume with this name.
func (a *journalApp) hostsWith(volume string) (hosts []string) {
	for _, host := range []string{"d1", "d2"} {
		if a.Machines.Docker(host, "volume", "ls", "-q", "--filter", "label=kiosc.volume="+volume) != "" {
			hosts = append(hosts, host)
		}
	}
	return hosts
}

// audit checks that the app accepts new lines, has all acknowledged ones, and that one copy remains. It returns its host.
func (a *journalApp) audit(sum string) string {
	a.Helper()
	before := len(a.lines())
	a.Wait(settling, "the app accepts lines", func() bool { return len(a.lines()) > before })
	acknowledged := a.lines()
	stored := strings.Split(a.mustSend(http.MethodGet, "lines"), "\n")
	require.Empty(a, slices.DeleteFunc(acknowledged, func(line string) bool { return slices.Contains(stored, line) }),
		"acknowledged lines are missing")
	require.Equal(a, sum, a.mustSend(http.MethodGet, "sum"))
	var hosts []string
	a.Wait(moment, "one copy remains", func() bool {
		hosts = a.hostsWith("data")
		return len(hosts) == 1
	})
	require.Contains(a, a.Containers(a.id), hosts[0])
	return hosts[0]
}

func TestMoves_DrainLosesNoAcknowledgedLine(t *testing.T) {
	t.Parallel()
	c := testbed.StartCluster(t, testbed.Options{Managers: 1, Agents: 2,
		Engines: []testbed.Engine{testbed.Classic, testbed.Containerd}})
	a := startJournalApp(t, c)
	sum := a.mustSend(http.MethodPost, "fill?kib=4096")

	t.Log("a drain moves the running app with its volume and its local image")
	c.CLI("node", "drain", "d1", "--now")
	require.Equal(t, "d2", a.audit(sum))

	t.Log("it also moves the volume of a stopped app")
	idle := c.Create("Idle", map[string]any{"repository": journalImage, "volumes": map[string]string{"idle": "/data"}})
	c.Act("start", idle)
	c.WaitState(moment, idle, "running")
	c.CLI("container", "stop", idle, "--wait")
	c.CLI("node", "activate", "d1")
	c.CLI("node", "drain", "d2", "--now")
	require.Equal(t, "d1", a.audit(sum))
	c.Wait(moment, "the idle volume has moved", func() bool { return slices.Equal(a.hostsWith("idle"), []string{"d1"}) })
	require.Equal(t, "exited", c.State(idle))

	t.Log("an app that mounts volumes of two hosts brings them together")
	c.CLI("node", "activate", "d2")
	c.CLI("volume", "move", "Demo", "idle", "d2")
	both := c.Create("Both", map[string]any{"repository": journalImage,
		"volumes": map[string]string{"data": "/data", "idle": "/idle"}})
	c.Act("start", both)
	c.WaitState(settling, both, "running")
	host := a.audit(sum)
	c.Wait(moment, "both volumes are on one host", func() bool { return slices.Equal(a.hostsWith("idle"), []string{host}) })

	t.Log("volumes follow a placement constraint, unless it contradicts that of another app")
	other := map[string]string{"d1": "d2", "d2": "d1"}[host]
	c.CLI("container", "update", both, "--constraints", "node.name=="+other, "--wait")
	require.Equal(t, other, a.audit(sum))
	require.Contains(t, c.FailingCLI("container", "update", idle, "--constraints", "node.name=="+host),
		"must run on the same Docker host")
}
