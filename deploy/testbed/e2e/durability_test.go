//go:build e2e

package e2e_test

import (
	"crypto/rand"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	// stuck is the exit code of a node that can't go on until somebody has done something.
	stuck = 3
	// back is how long a manager may take to be ready at another address.
	back = 10 * time.Second
)

// documented are the commands of the first example below a heading of a file in docs, without their comments.
func documented(t testing.TB, file, heading string) (commands []string) {
	t.Helper()
	text, err := os.ReadFile("../../../docs/" + file)
	require.NoError(t, err)
	_, below, ok := strings.Cut(string(text), heading+"\n")
	require.True(t, ok, heading)
	_, below, _ = strings.Cut(below, "```sh\n")
	example, _, _ := strings.Cut(below, "```")
	for line := range strings.Lines(strings.ReplaceAll(example, "\\\n", "")) {
		line, _, _ = strings.Cut(line, "#")
		if line = strings.TrimSpace(line); line != "" {
			commands = append(commands, line)
		}
	}
	return commands
}

// words are a documented command's, with what it has for this cluster in place of the examples.
func words(command string, examples ...string) []string {
	return strings.Fields(strings.NewReplacer(examples...).Replace(command))
}

// durable is a cluster of three managers whose data is lost, damaged and moved.
type durable struct {
	*testbed.Cluster
	confirmed []string // containers
}

// write makes containers through a manager, which has to confirm them.
func (d *durable) write(m *testbed.Manager, count int) {
	d.Helper()
	for range count {
		d.confirmed = append(d.confirmed, m.Create(fmt.Sprint("written ", len(d.confirmed)), nil))
	}
}

// whole requires that every manager has everything that was ever confirmed.
func (d *durable) whole() {
	d.Helper()
	d.WaitReady()
	for _, m := range d.Managers() {
		there := make(map[string]bool)
		for _, c := range m.List() {
			there[c.UUID] = true
		}
		for _, id := range d.confirmed {
			require.True(d, there[id], "%s on %s", id, m.Name)
		}
	}
}

// refuses has a manager start that must not, and returns what it says.
func (d *durable) refuses(m *testbed.Manager) string {
	d.Helper()
	before := len(m.Output())
	m.Start()
	require.Equal(d, stuck, m.Exit(), m.Output()[before:])
	said := m.Output()[before:]
	require.NotContains(d, said, "goroutine ")
	lines := strings.Split(strings.TrimSpace(said), "\n")
	require.True(d, strings.HasPrefix(lines[len(lines)-1], "kiosc: "), said)
	return lines[len(lines)-1]
}

// joinAnew does what docs/backups.md says for a manager whose data is lost.
func (d *durable) joinAnew(m, other *testbed.Manager) {
	d.Helper()
	commands := documented(d.TB, "backups.md", "## Rejoin a manager with lost or damaged data")
	require.Len(d, commands, 3)
	other.Wait(moment, "the others are in contact, without whom none can be removed", func() bool {
		s, err := other.Status()
		return err == nil && !slices.ContainsFunc(d.Others(m), func(o *testbed.Manager) bool {
			return s.Node(o.Name).Health != "ready"
		})
	})
	other.CLI(words(commands[0], "m2", m.Name)[1:]...)
	require.Equal(d, "rm -r /var/lib/kiosc/*", commands[1])
	entries, err := os.ReadDir(m.Dir)
	require.NoError(d, err)
	for _, e := range entries {
		require.NoError(d, os.RemoveAll(filepath.Join(m.Dir, e.Name())))
	}
	token := strings.TrimSpace(other.CLI("join-token", "manager"))
	m.StartWith(words(commands[2], "m1.example.org:7443", other.ClusterAddr(), "kioscjoin-1-manager-…", token, "m2",
		m.Name, " …", "")[2:]...)
	m.WaitReady()
}

func TestDurability(t *testing.T) {
	t.Parallel()
	d := &durable{
		Cluster: testbed.StartCluster(t, testbed.Options{
			Managers: 3,
			Agents:   1,
			Shared:   true,
			Grace:    10 * time.Second,
		}),
	}
	app := d.List()[0].UUID
	d.Act("start", app)
	d.WaitState(moment, app, "running")
	run := func(name string, f func(*testing.T, *durable, string)) {
		step(t, name, func(t *testing.T) {
			f(t, d, app)
			d.whole()
		})
	}
	run("a lost log", lostLog)
	run("a log that is damaged while it is used", damagedLog)
	run("another cluster's key", wrongKey)
	run("a backup is taken and tried out", triedBackup)
	run("one after the other at another address", movedOneByOne)
	run("all at other addresses at once", movedAtOnce)
	run("one comes back after a power cut", aloneAfterPowerCut)
}

// lostLog would have a manager vote for one that has missed confirmed changes.
func lostLog(t *testing.T, d *durable, _ string) {
	leader := d.Leader()
	others := d.Others(leader)
	behind, forgetful := others[0], others[1]
	behind.Stop()
	d.write(leader, 5)
	forgetful.Kill()
	require.NoError(t, os.Truncate(filepath.Join(forgetful.Dir, "raft", "raft.db"), 0))
	leader.Kill()
	behind.Start()
	require.Contains(t, d.refuses(forgetful), "kiosc node rm")
	var status testbed.Status
	d.Wait(moment, "the restarted manager reports its status", func() bool {
		var err error
		status, err = behind.Status()
		return err == nil
	})
	require.False(t, status.Quorum)
	leader.Start()
	leader.WaitReady()
	d.joinAnew(forgetful, leader)
}

func damagedLog(t *testing.T, d *durable, _ string) {
	m, other := d.Manager(3), d.Manager(1)
	log, err := os.OpenFile(filepath.Join(m.Dir, "raft", "raft.db"), os.O_WRONLY, 0)
	require.NoError(t, err)
	defer log.Close()
	noise := make([]byte, 1<<20)
	rand.Read(noise)
	before := len(m.Output())
	_, err = log.WriteAt(noise, 0)
	require.NoError(t, err)
	d.write(other, 3)
	require.Equal(t, stuck, m.Exit())
	require.NotContains(t, m.Output()[before:], "goroutine ")
	require.Contains(t, d.refuses(m), "raft.db is damaged")
	d.joinAnew(m, other)
}

func wrongKey(t *testing.T, d *durable, _ string) {
	m := d.Manager(2)
	m.Stop()
	file := filepath.Join(m.Dir, "cluster.key")
	key, err := os.ReadFile(file)
	require.NoError(t, err)
	other := make([]byte, len(key))
	rand.Read(other)
	require.NoError(t, os.WriteFile(file, other, 0o600))
	require.Contains(t, d.refuses(m), "not this cluster's key")
	require.NoError(t, os.WriteFile(file, key, 0o600))
	m.Start()
}

// triedBackup takes a backup as cron does, and follows docs/backups.md to try it out beside the cluster.
func triedBackup(t *testing.T, d *durable, _ string) {
	m := d.Manager(1)
	program, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", m.PID()))
	require.NoError(t, err)
	dir, passphrase := filepath.Join(t.TempDir(), "backups"), filepath.Join(t.TempDir(), "passphrase")
	require.NoError(t, os.WriteFile(passphrase, []byte("a long passphrase of the test\n"), 0o600))
	require.NoError(t, os.Mkdir(dir, 0o700))
	for _, day := range []string{"01", "02", "03"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, "kiosc-2020-01-"+day+"T031700.backup"), nil, 0o600))
	}
	take := exec.Command("../../examples/kiosc-backup", dir, passphrase, "2")
	take.Env = append(os.Environ(), "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"), "KIOSC_DATA_DIR="+m.Dir)
	out, err := take.CombinedOutput()
	require.NoError(t, err, string(out))
	kept, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Len(t, kept, 2)
	require.Equal(t, "kiosc-2020-01-03T031700.backup", kept[0].Name())

	commands := documented(t, "backups.md", "## Test a restore")
	require.Len(t, commands, 2)
	trial, web, nodes := filepath.Join(t.TempDir(), "trial"), testbed.FreeAddr(t), testbed.FreeAddr(t)
	command := func(n int) *exec.Cmd {
		args := words(commands[n], "kiosc.backup", filepath.Join(dir, kept[1].Name()), "/tmp/trial", trial,
			"127.0.0.1:7499", nodes,
			"127.0.0.1:8099", web, "/etc/kiosc/passphrase", passphrase)
		return exec.CommandContext(t.Context(), program, args[1:]...)
	}
	out, err = command(0).CombinedOutput()
	require.NoError(t, err, string(out))
	restored := command(1)
	require.NoError(t, restored.Start())
	defer restored.Wait()
	defer restored.Process.Kill()
	there := &testbed.Client{TB: t, Addr: web, Token: d.Token}
	there.Wait(moment, "the restored manager serves", there.Ready)
	require.Len(t, there.List(), len(d.List()))
}

// elsewhere starts a manager at another address.
func elsewhere(t *testing.T, m *testbed.Manager) (address string) {
	address = testbed.FreeAddr(t)
	m.StartWith("--cluster-listen", address)
	return address
}

func movedOneByOne(t *testing.T, d *durable, _ string) {
	for i := 1; i <= 3; i++ {
		m := d.Manager(i)
		m.Stop()
		// the longer it is away, the less often the others try to reach it
		time.Sleep(15 * time.Second / time.Duration(i*i))
		address := elsewhere(t, m)
		began := time.Now()
		for _, on := range d.Managers() {
			on.Wait(back-time.Since(began), on.Name+" knows the new address", func() bool {
				s, err := on.Status()
				return err == nil && s.Quorum && s.Node(m.Name).Address == address
			})
		}
		m.Wait(back-time.Since(began), m.Name+" is ready", m.Ready)
		t.Logf("%s was back after %s", m.Name, time.Since(began).Round(time.Millisecond))
	}
}

func movedAtOnce(t *testing.T, d *durable, _ string) {
	var at []string
	for i := 1; i <= 3; i++ {
		d.Manager(i).Stop()
	}
	for i := 1; i <= 3; i++ {
		at = append(at, elsewhere(t, d.Manager(i)))
	}
	commands := documented(t, "hosts.md", "## Change a manager's address")
	require.Len(t, commands, 1)
	command := words(commands[0], "m2.example.org:7443", at[1], "m3.example.org:7443", at[2])
	d.Wait(moment, "the managers find each other", func() bool { // once they are up
		_, err := os.Stat(filepath.Join(d.Manager(1).Dir, "admin.sock"))
		return err == nil && strings.Contains(d.Manager(1).Output(), at[0]) && d.Manager(2).Running()
	})
	require.Contains(t, d.Manager(1).CLI(command[1:]...), "The leader is")
	agent := d.Agent(1)
	agent.Stop()
	agent.StartWith("--join", at[0])
}

// aloneAfterPowerCut has all managers away for longer than the Docker host's lease, so that it serves nobody until it
// is asked by a manager again.
func aloneAfterPowerCut(t *testing.T, d *durable, app string) {
	d.WaitReady()
	d.write(d.Manager(2), 1)
	for i := 1; i <= 3; i++ {
		d.Manager(i).Kill()
	}
	before := strings.Count(d.Agent(1).Output(), "without contact to any manager")
	d.Wait(moment, "the lease runs out", func() bool {
		return strings.Count(d.Agent(1).Output(), "without contact to any manager") > before
	})
	m := d.Manager(2)
	m.Start()
	began := time.Now()
	m.Wait(20*time.Second, "the app is served", func() bool { return answers(m, app) })
	t.Logf("the app is served %s after the start", time.Since(began).Round(time.Millisecond))
	status, reason, stale := direct(m, "/readyz")
	require.Equal(t, http.StatusOK, status, reason)
	require.True(t, stale)
	status, body := m.Request(http.MethodPost, "/containers/api/stop/"+app, nil)
	require.Equal(t, http.StatusServiceUnavailable, status, string(body))
	d.Manager(1).Start()
	d.Manager(3).Start()
}
