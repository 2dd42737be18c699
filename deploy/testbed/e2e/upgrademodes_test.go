//go:build e2e

package e2e_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/state"
	"kiosc/deploy/testbed"
	"kiosc/manager/client"
)

// TestUpgrade_KeepsInstancesOfAllModes upgrades the latest release under load, and then uses its containers.
func TestUpgrade_KeepsInstancesOfAllModes(t *testing.T) {
	t.Parallel()
	upgradeAllModes(t, testbed.LatestRelease)
}

func upgradeAllModes(t *testing.T, release string) {
	u := startUpgrade(t, release)
	ids, history := u.dockerIDs(), u.history()
	require.Len(t, ids, 9)
	processes := u.processes(ids)
	oldBackup := u.backup()

	stop := u.load("managers")
	leader := u.Leader()
	for _, m := range append(u.Others(leader), leader) {
		require.Less(t, u.Status().FeatureLevel, int(state.KnownLevel))
		u.install(m.Node)
	}
	u.waitForKnownLevel()
	u.requireLogs(ids) // the old agents work with the migrated state
	require.Empty(t, stop())

	stop = u.load("agents")
	u.install(u.Agent(1).Node)
	u.install(u.Agent(2).Node)
	for _, failure := range stop() {
		require.Contains(t, failure, ": 502 ", "an app is unreachable while its agent restarts")
	}

	stop = u.load("upgraded")
	u.requireLogs(ids)
	require.Empty(t, stop())

	require.Equal(t, ids, u.dockerIDs())
	require.Equal(t, processes, u.processes(ids))
	require.Equal(t, history, u.history())
	require.Equal(t, "exited", u.State(u.stopped))
	require.Equal(t, "paused", u.State(u.paused))
	t.Logf("%d Docker container IDs and %d revisions are unchanged", len(ids), len(history))
	u.offline("backup", "verify", oldBackup)

	u.changeContainers(ids)
	ids, history = u.dockerIDs(), u.history()
	u.Leader().Restart()
	u.WaitReady()
	require.Equal(t, ids, u.dockerIDs())

	u.restore(u.backup())
	u.restartShared("restart", u.shared)
	restored := u.dockerIDs()
	ids[u.shared] = restored[u.shared]
	require.Equal(t, ids, restored)
	require.Equal(t, history, u.history())
}

// upgrade is a cluster with a container in each instance mode and state.
type upgrade struct {
	*cluster
	t                                            *testing.T
	shared, replicated, perUser, stopped, paused string
	users                                        []*guest
	passphrase                                   string // file
	// stopping is the node that install is replacing.
	stopping atomic.Pointer[testbed.Node]
}

// countingApp serves its short Docker ID, and writes it to numbered log lines. It starts no process per line, which
// would starve the tests that run concurrently.
const countingApp = `python3 -c '
import http.server, itertools, os, signal, socket, threading, time
name = socket.gethostname()
class App(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = f"container {name}\n".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)
    def log_message(self, *args): pass
signal.signal(signal.SIGTERM, lambda *args: os._exit(0))
threading.Thread(target=http.server.ThreadingHTTPServer(("", 8080), App).serve_forever).start()
for n in itertools.count(1):
    os.write(1, f"count {name} {n}\n".encode())
    time.sleep(0.1)
'`

var countedLine = regexp.MustCompile(`count (\w{12}) (\d+)`)

func startUpgrade(t *testing.T, release string) *upgrade {
	options := testbed.Options{Managers: 3, Agents: 2, Shared: true, Program: testbed.Earlier(t, release)}
	options.AgentArgs = []string{"--agent-shutdown-timeout", "2s"} // under constant load, an agent waits that long
	u := &upgrade{cluster: &cluster{testbed.StartCluster(t, options), map[string]string{}}, t: t}
	u.passphrase = filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(u.passphrase, []byte("a long passphrase of the test\n"), 0o600))
	start := func(title string, fields map[string]any) string {
		fields["repository"], fields["command"] = "kiosc-e2e/apps", countingApp
		id := u.Create(title, fields)
		u.CLI("container", "update", id, "--description", "The second revision")
		u.Act("start", id)
		u.WaitState(moment, id, "running")
		return id
	}
	u.shared = start("Shared", map[string]any{
		"volumes":                 map[string]string{"data": "/data"},
		"environment":             map[string]string{"PASSWORD": "sesame"},
		"environment_secret_keys": "PASSWORD",
	})
	u.stopped, u.paused = start("Stopped", map[string]any{}), start("Paused", map[string]any{})
	u.replicated = start("Replicated", map[string]any{"replicas": 3})
	u.perUser = start("Per user", map[string]any{
		"instances": "per user",
		"volumes":   map[string]string{"home-{user}": "/data"},
	})
	for _, name := range []string{"ana", "ben", "eve"} {
		user := &guest{c: u.cluster, app: u.perUser, name: name, password: strings.TrimSpace(u.CLI("user", "add", name))}
		u.CLI("member", "add", "Demo", name, "guest")
		u.open(user)
		docker(t, "exec", user.instance, "touch", "/data/"+name)
		u.users = append(u.users, user)
	}
	u.waitForReplicas(u.replicated, 3, nil)
	docker(t, "exec", u.detail(u.shared).Docker, "touch", "/data/shared")
	u.Act("stop", u.stopped)
	u.Act("pause", u.paused)
	u.WaitState(moment, u.stopped, "exited")
	u.WaitState(moment, u.paused, "paused")
	return u
}

func (u *upgrade) install(n *testbed.Node) {
	u.stopping.Store(n)
	n.Stop()
	n.Install("")
	u.stopping.Store(nil)
	n.Start()
	u.WaitReady()
}

func (u *upgrade) waitForKnownLevel() {
	for _, m := range u.Managers() {
		u.Wait(moment, m.Name+" has the newest feature level", func() bool {
			status, err := m.Status()
			return err == nil && status.FeatureLevel == int(state.KnownLevel)
		})
	}
}

// open waits until the user has a new instance.
func (u *upgrade) open(user *guest) {
	before := user.instance
	u.Wait(moment, user.name+" has a new instance", func() bool {
		var err error
		user.instance, err = user.ask()
		return err == nil && user.instance != before
	})
}

func (u *upgrade) detail(id string) (in instance) {
	u.Get("/containers/api/detail/"+id, &in)
	return in
}

func (u *upgrade) pool(id string) (all []instance) {
	u.Get("/containers/api/instances/"+id, &all)
	return all
}

// waitForReplicas waits until a pool consists of n running instances, none of which is in old.
func (u *upgrade) waitForReplicas(id string, n int, old map[string]string) {
	u.Wait(settling, "all replicas run", func() bool {
		all := u.pool(id)
		return len(all) == n &&
			!slices.ContainsFunc(all, func(in instance) bool { return in.Status != "running" || old[in.UUID] != "" })
	})
}

// dockerIDs returns the Docker container IDs by instance, once REST and Docker agree on them.
func (u *upgrade) dockerIDs() (ids map[string]string) {
	label := "label=kiosc.cluster=" +
		docker(u.t, "inspect", "-f", `{{index .Config.Labels "kiosc.cluster"}}`, u.detail(u.shared).Docker)
	u.WaitWhile(settling, func() string {
		ids = map[string]string{}
		var byREST []string
		for _, c := range u.List() {
			for _, in := range append(u.pool(c.UUID), u.detail(c.UUID)) {
				if in.Docker != "" {
					ids[in.UUID], byREST = in.Docker, append(byREST, in.UUID+"="+in.Docker)
				}
			}
		}
		byDocker := strings.Fields(docker(u.t, "ps", "-a", "--no-trunc", "--filter", label,
			"--format", `{{.Label "kiosc.container"}}={{.ID}}`))
		slices.Sort(byREST)
		if slices.Sort(byDocker); !slices.Equal(byREST, byDocker) {
			return fmt.Sprintf("REST reports %v, and Docker %v", byREST, byDocker)
		}
		return ""
	})
	return ids
}

// processes returns the state and start time of each Docker container.
func (u *upgrade) processes(ids map[string]string) map[string]string {
	all := map[string]string{}
	for _, id := range ids {
		all[id] = docker(u.t, "inspect", "-f", "{{.State.Status}} {{.State.StartedAt}}", id)
	}
	return all
}

// history returns the revisions of all containers, without the images that the migration adds.
func (u *upgrade) history() (all []client.ContainerVersion) {
	for _, c := range u.List() {
		var revisions []client.ContainerVersion
		u.Get("/containers/api/history/"+c.UUID, &revisions)
		for _, r := range revisions {
			r.ImageID, r.ImageDigest = nil, nil
			r.Changes = nil // earlier releases do not report them
			all = append(all, r)
		}
	}
	return all
}

// load sends requests of all users to all running apps until stop, which returns the failures. Like a load balancer, it
// tries the next manager if one does not respond.
func (u *upgrade) load(phase string) (stop func() []string) {
	var sent, retried atomic.Int64
	apps := []string{u.shared, u.replicated, u.perUser}
	end := sync.OnceValue(repeat(u.Managers(), 20*time.Millisecond, func(m *testbed.Manager, n int) string {
		app, user := apps[n%len(apps)], u.users[n/len(apps)%len(u.users)]
		sent.Add(1)
		status, body, err := user.fetch(m, app)
		// A stopping manager of a3110a68 or earlier can cancel the last connection that it has accepted.
		if status == http.StatusBadGateway && u.stopping.Load() == m.Node {
			err = errors.New(body)
		}
		for _, other := range u.Others(m) {
			if err != nil {
				retried.Add(1)
				status, body, err = user.fetch(other, app)
			}
		}
		want := "container "
		if app == u.perUser {
			want += user.instance
		}
		if err != nil || status != http.StatusOK || !strings.HasPrefix(body, want) {
			return fmt.Sprintf("%s at %s: %d %.200q %v", user.name, m.Name, status, body, err)
		}
		return ""
	}))
	u.Cleanup(func() { end() })
	return func() []string {
		u.WaitForCount(moment, "the apps receive requests", 1000, sent.Load)
		failures := end()
		u.Logf("%s: %d requests, %d retries at another manager, %d failures", phase, sent.Load(), retried.Load(),
			len(failures))
		return failures
	}
}

// fetch requests an app's page. Unlike ask, it never starts an instance.
func (v *guest) fetch(m *testbed.Manager, app string) (status int, body string, err error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+m.Addr+"/containers/proxy/"+app+"/", nil)
	if err != nil {
		return 0, "", err
	}
	request.AddCookie(v.session)
	response, err := (&http.Client{Timeout: moment}).Do(request)
	if err != nil {
		return 0, "", err
	}
	defer response.Body.Close()
	raw, err := io.ReadAll(response.Body)
	return response.StatusCode, string(raw), err
}

// requireLogs requires every line that Docker has now in the log of its instance, and in that of its container.
func (u *upgrade) requireLogs(ids map[string]string) {
	written, total := map[string]int{}, 0
	for id, dockerID := range ids {
		written[id] = len(countedLine.FindAllString(docker(u.t, "logs", dockerID), -1))
		require.Positive(u, written[id])
		total += written[id]
	}
	complete := func(log, id string) {
		u.Wait(moment, "the log is complete", func() bool { return u.countLines(log)[ids[id][:12]] >= written[id] })
	}
	for id := range ids {
		complete(id, id)
		require.Len(u, u.countLines(id), 1, "an instance's log has only its own lines")
	}
	for _, id := range []string{u.replicated, u.perUser} {
		for _, in := range u.pool(id) {
			complete(id, in.UUID)
		}
	}
	u.Logf("%d log lines of %d instances exist once and in order", total, len(ids))
}

// countLines counts a log's lines by short Docker ID, and requires consecutive numbers.
func (u *upgrade) countLines(log string) map[string]int {
	count := map[string]int{}
	for _, line := range u.Log(log) {
		if m := countedLine.FindStringSubmatch(line); m != nil {
			count[m[1]]++
			require.Equal(u, strconv.Itoa(count[m[1]]), m[2], line)
		}
	}
	return count
}

// restartShared runs a command that replaces the shared app's Docker container, which must keep its secret and volume.
func (u *upgrade) restartShared(args ...string) {
	before := u.detail(u.shared).Docker
	u.CLI(append([]string{"container"}, args...)...)
	var now instance
	u.Wait(settling, "the shared app has restarted", func() bool {
		now = u.detail(u.shared)
		return now.Status == "running" && now.Docker != before
	})
	require.Equal(u, "sesame", docker(u.t, "exec", now.Docker, "printenv", "PASSWORD"))
	require.Equal(u, "shared", docker(u.t, "exec", now.Docker, "ls", "/data"))
}

func (u *upgrade) changeContainers(old map[string]string) {
	u.CLI("container", "update", u.replicated, "--env", "VERSION=2")
	u.restartShared("update", u.shared, "--env", "VERSION=2")
	require.Equal(u, "2", docker(u.t, "exec", u.detail(u.shared).Docker, "printenv", "VERSION"))

	u.Act("restart", u.perUser)
	for _, user := range u.users {
		u.open(user)
		require.Equal(u, user.name, docker(u.t, "exec", user.instance, "ls", "/data"))
	}

	u.Act("unpause", u.paused)
	u.WaitState(moment, u.paused, "running")
	require.Equal(u, old[u.paused], u.detail(u.paused).Docker)
	u.discard(u.paused)

	u.CLI("container", "update", u.stopped, "--replicas", "2")
	u.Act("start", u.stopped)
	u.waitForReplicas(u.stopped, 2, old)
	u.Request(http.MethodPost, "/kioscadmin/api/tasks/run/check", nil)
	u.Wait(moment, "the former primary instance is removed", func() bool { return len(u.Containers(u.stopped)) == 0 })
	u.discard(u.stopped)

	u.waitForReplicas(u.replicated, 3, old)
	u.Act("stop", u.replicated)
	u.waitForReplicas(u.replicated, 0, nil)
	u.CLI("container", "update", u.replicated, "--replicas", "0")
	u.Act("start", u.replicated)
	u.WaitState(moment, u.replicated, "running")
	require.Equal(u, "2", docker(u.t, "exec", u.detail(u.replicated).Docker, "printenv", "VERSION"))
}

func (u *upgrade) backup() (file string) {
	file = filepath.Join(u.TempDir(), "kiosc.backup")
	u.CLI("backup", file, "--passphrase-file", u.passphrase)
	return file
}

// offline runs a command of the new binary on a backup.
func (u *upgrade) offline(args ...string) {
	out, err := exec.CommandContext(u.Context(), u.Binary(), append(args, "--passphrase-file", u.passphrase)...).
		CombinedOutput()
	require.NoError(u, err, string(out))
}

// restore compares the managers' states, and replaces all managers with one that is restored from a backup.
func (u *upgrade) restore(file string) {
	u.Agent(1).Stop() // their log lines would keep changing the state
	u.Agent(2).Stop()
	u.RequireSameState()
	for _, m := range u.Managers() {
		m.Kill()
		require.NotContains(u, m.Output(), "panic:")
	}
	m := u.Manager(1)
	require.NoError(u, os.RemoveAll(m.Dir))
	u.offline("restore", file, "--data-dir", m.Dir, "--name", m.Name, "--advertise", m.ClusterAddr())
	m.Start()
	m.WaitReady()
	u.Agent(1).Start()
	u.Agent(2).Start()
}
