// Package testbed starts the real kiosc program for tests, kills it, and talks to it as its users do.
//
// It owns the processes, data directories and machines of one test and removes them with everything that they made in
// Docker. It reaches into nothing: what a test learns, it learns from the REST API, the proxy, the command line or
// Docker itself.
//
// Start is one process on the local Docker Engine. StartCluster is several managers and Docker hosts, either as
// processes of this machine or on machines of their own, which can be cut off, slowed down and killed: those are Up's.
package testbed

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/pki"
)

// Password is the admin's.
const Password = "testbed-password"

// noBuilds keeps a site that has this machine's network away from the public package repositories. To build
// environments, a test adds the settings of a mirror.Server.
const noBuilds = "KIOSC_CONDA_URL=off"

// compile is a build with the flags of make build that matter to packages, so that none is compiled twice. Build tags
// matter, too. Without what debuggers need, linking takes half as long.
func compile(output, program string, flags ...string) *exec.Cmd {
	args := append([]string{"build", "-buildvcs=false", "-trimpath", "-ldflags=-s -w", "-o", output}, flags...)
	cmd := exec.Command("go", append(args, program)...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	return cmd
}

// build makes the program once for all tests of a package, unless TESTBED_PROGRAM says where it is already.
var build = sync.OnceValues(func() (string, error) {
	if made := os.Getenv("TESTBED_PROGRAM"); made != "" {
		return made, nil
	}
	return buildAs("kiosc")
})

// Binary returns the path of the kiosc binary.
func Binary(t testing.TB) string {
	t.Helper()
	binary, err := build()
	require.NoError(t, err)
	return binary
}

// buildAs makes the program in a file of that name, which is kept for this checkout of the source: for the next package
// and the next run it is linked again only where something has changed.
func buildAs(name string, flags ...string) (binary string, err error) {
	cache, err := kept()
	if err != nil {
		return "", err
	}
	hosts, err := findHosts()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, fmt.Sprintf("%x", sha256.Sum256([]byte(hosts)))[:12])
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	lock, err := os.OpenFile(filepath.Join(dir, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return "", err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return "", fmt.Errorf("waiting for other tests that build kiosc: %w", err)
	}
	binary = filepath.Join(dir, name)
	if out, err := compile(binary, "kiosc", flags...).CombinedOutput(); err != nil {
		return "", fmt.Errorf("building kiosc: %w\n%s", err, out)
	}
	return binary, nil
}

// kept is the directory for programs that take long to build, among the user's caches.
func kept() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "kiosc-testbed"), err
}

// Kiosc is one data directory with the program that works in it.
type Kiosc struct {
	Client
	Binary, Dir string

	args    []string
	env     []string
	process process
}

// Start starts kiosc dev on a fresh data directory, with settings such as KIOSC_URL=… besides its usual ones.
// Everything is removed when the test ends.
func Start(t testing.TB, env ...string) *Kiosc {
	t.Helper()
	return start(t, env, "dev")
}

// StartManager starts a manager of a new cluster, without any Docker host.
func StartManager(t testing.TB, env ...string) *Kiosc {
	t.Helper()
	return start(t, env, "manager", "--bootstrap", "--cluster-listen", FreeAddr(t))
}

func start(t testing.TB, env []string, args ...string) *Kiosc {
	t.Helper()
	binary, err := build()
	require.NoError(t, err)
	k := &Kiosc{Client: Client{TB: t, Addr: FreeAddr(t), TLS: slices.Contains(env, "KIOSC_TLS_SELF_SIGNED=true")},
		Binary: binary, Dir: t.TempDir(), args: args, env: env}
	k.process = process{t: t, name: "kiosc", out: filepath.Join(t.TempDir(), "out")}
	t.Cleanup(k.clean)
	k.Run()
	k.Token = strings.TrimSpace(k.CLI("token", "create", "--user", "admin"))
	return k
}

// Run starts the program and waits until it can serve.
func (k *Kiosc) Run() {
	k.Helper()
	cmd := exec.Command(k.Binary, append(k.args, "--listen", k.Addr, "--data-dir", k.Dir, "--log-level", "debug")...)
	cmd.Env = append(append(os.Environ(), "KIOSC_ADMIN_PASSWORD="+Password, "KIOSC_DOCKER_ACTION_MIN_DELAY=0",
		noBuilds), k.env...)
	k.process.start(cmd)
	k.process.waitFor(k.Ready)
}

// Restart stops the program and runs it with further settings.
func (k *Kiosc) Restart(env ...string) {
	k.Helper()
	k.Stop()
	k.env = append(k.env, env...)
	k.Run()
}

// LocalAgent is a kiosc agent on the local Docker, as on a Docker host of its own.
type LocalAgent struct {
	k       *Kiosc
	process process
}

// Agent starts one with a join token.
func (k *Kiosc) Agent(token string) *LocalAgent {
	k.Helper()
	a := &LocalAgent{k, process{t: k.TB, name: "the agent", out: filepath.Join(k.TempDir(), "out")}}
	a.process.start(exec.Command(k.Binary, "agent", "--join", k.ClusterAddr(), "--token", token, "--name", "other-host",
		"--data-dir", filepath.Join(k.Dir, "agent")))
	return a
}

// Stop ends it as the service manager does.
func (a *LocalAgent) Stop() {
	a.k.Helper()
	a.process.stop(syscall.SIGTERM)
	if a.k.Failed() {
		fmt.Fprintf(a.k.Output(), "the agent wrote:\n%s\n", a.process.tail())
	}
}

// Memory is what it has now, in bytes.
func (a *LocalAgent) Memory() int64 { a.k.Helper(); return a.process.memory("VmRSS:") }

// Memory is what the program has now, in bytes.
func (k *Kiosc) Memory() int64 { k.Helper(); return k.process.memory("VmRSS:") }

// PeakMemory is the most memory that the program has had since its start, in bytes.
func (k *Kiosc) PeakMemory() int64 { k.Helper(); return k.process.memory("VmHWM:") }

// Proc returns a file of the running program's directory in /proc, such as "io".
func (k *Kiosc) Proc(file string) string { k.Helper(); return k.process.proc(file) }

// ClusterAddr is where agents reach a manager that StartManager has started.
func (k *Kiosc) ClusterAddr() string { return k.args[len(k.args)-1] }

// Kill ends the program as a power failure would.
func (k *Kiosc) Kill() {
	k.Helper()
	require.True(k, k.process.running(), "kiosc is not running")
	k.process.kill()
}

// Stop ends the program as Ctrl-C does, and returns what it wrote.
func (k *Kiosc) Stop() string {
	k.Helper()
	k.process.stop(os.Interrupt)
	return k.process.output()
}

func (k *Kiosc) clean() {
	k.process.kill()
	if k.Failed() {
		fmt.Fprintf(k.Output(), "kiosc wrote:\n%s\n", k.process.tail())
	}
	node := k.node()
	ClearDocker(k.TB, "kiosc.node="+node, "kiosc.helper="+node) // helper containers have no node label
}

// node is the agent's id.
func (k *Kiosc) node() string {
	identity, err := pki.LoadIdentity(filepath.Join(k.Dir, "agent"))
	if err != nil {
		return "none" // it has never joined
	}
	return identity.NodeID
}

// clearLimit is how long Docker may take to finish the requests of a killed process.
const clearLimit = time.Minute

// ClearDocker removes the containers, networks and volumes with any of the labels from the local engine. It retries,
// because Docker may still be creating or removing a container for a process that was killed.
func ClearDocker(t testing.TB, labels ...string) {
	t.Helper()
	var failures []string
	remove := func(kind, list string, flags ...string) {
		for _, label := range labels {
			for _, id := range docker(t, kind, "ls", list, "--filter", "label="+label) {
				args := append([]string{kind, "rm", id}, flags...)
				out, err := exec.Command("docker", args...).CombinedOutput()
				if err != nil && (kind != "network" || !miscounted(id, out)) {
					failures = append(failures, fmt.Sprintf("docker %v: %v: %s", args, err, out))
				}
			}
		}
	}
	wait(t, clearLimit, func() string { return strings.Join(failures, "") }, func() bool {
		failures = nil
		remove("container", "-aq", "--force", "--volumes")
		remove("network", "-q")
		remove("volume", "-q")
		return len(failures) == 0
	})
}

// miscounted reports whether Docker refused to remove a network that has no container. Its endpoint count can stay too
// high after concurrent starts and removals, and only a restart of the daemon corrects it.
func miscounted(network string, refusal []byte) bool {
	if !strings.Contains(string(refusal), "has active endpoints") {
		return false
	}
	out, err := exec.Command("docker", "network", "inspect", "--format", "{{len .Containers}}", network).Output()
	return err == nil && strings.TrimSpace(string(out)) == "0"
}

// docker runs a docker command and returns the words that it prints.
func docker(t testing.TB, args ...string) []string {
	t.Helper()
	out, err := exec.Command("docker", args...).CombinedOutput()
	require.NoError(t, err, "docker %v: %s", args, out)
	return strings.Fields(string(out))
}

// Docker runs a docker command and returns the words that it prints.
func (k *Kiosc) Docker(args ...string) []string {
	k.Helper()
	return docker(k.TB, args...)
}

// Containers are the Docker ids of a container, running or not.
func (k *Kiosc) Containers(id string) []string {
	k.Helper()
	return k.Docker("ps", "-aq", "--no-trunc", "--filter", "label=kiosc.container="+id)
}

// CLI runs a kiosc command against this data directory and returns its standard output.
func (k *Kiosc) CLI(args ...string) string {
	k.Helper()
	cmd := exec.Command(k.Binary, append(args, "--data-dir", k.Dir)...)
	out, err := cmd.Output()
	require.NoError(k, err, "kiosc %v", args)
	return string(out)
}
