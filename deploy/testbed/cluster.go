package testbed

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const (
	// clusterLimit is how long a cluster may take to come together or to agree on a leader.
	clusterLimit = 2 * time.Minute
	cliLimit     = 2 * time.Minute // some wait for the whole cluster

	apiPort, clusterPort = "8080", "7443"

	// dockerFiles is how many files a Docker host's own disk has room for.
	dockerFiles = 20_000
)

// Options say what a cluster consists of.
type Options struct {
	Managers, Agents int
	// Grace is how long a Docker host may be unseen before its containers start elsewhere; the program's default if
	// zero.
	Grace time.Duration
	// Shared starts all nodes as processes of this machine, with the local Docker Engine as that of every agent. It
	// needs neither root nor time; Cluster.Machines is nil then.
	Shared bool
	// Addr is the first manager's web address in a shared cluster, for settings that name it. The default is a free one.
	Addr string
	// Engines are assigned to d1, d2, … in turn, so a single one applies to all. The default is Classic.
	Engines []Engine
	// Spare is the number of plain machines without a manager. They are numbered after the managers'.
	Spare int
	// Nameserver is the only entry in the machines' /etc/resolv.conf. If it is empty, they use this machine's file.
	Nameserver string
	// Labels are the agents' by their names, such as {"d1": {"gpu": "true"}}.
	Labels map[string]map[string]string
	// ManagerArgs and AgentArgs are added to the commands of all managers and of all agents.
	ManagerArgs, AgentArgs []string
	// Certificate is that of the managers' web ports, which speak plain HTTP without one.
	Certificate *Certificate
	// ManagerEnv are settings of all managers, such as KIOSC_URL=….
	ManagerEnv []string
	// Disks are sizes such as 100m of managers' disks, by their names, and of the disks with Docker's data of Docker
	// hosts that aren't shared; the others have this machine's. It needs root.
	Disks map[string]string
	// Program is the file of the program that all nodes begin with, such as Earlier's; empty for that of this source.
	Program string
	// Hardware has each node's clock and disk do what Node.SetClock and Node.SlowDisk say.
	Hardware bool
}

// Cluster is several managers and agents. What it does as a Client it does at the first manager that is ready, as
// behind a load balancer; each manager is a Client too.
//
// Managers are named p1, p2, … and agents d1, d2, …, after the machines on which they run unless these are shared.
type Cluster struct {
	Client
	Machines *Machines

	id       string
	options  Options
	binary   string
	dir      string
	managers []*Manager
	agents   []*Agent
}

// Node is one process of a cluster with its data directory, on which it may be started again.
type Node struct {
	Name, Dir string

	cluster *Cluster
	program string // its file
	process process
	command func() *exec.Cmd
}

// Manager is a manager of a cluster.
type Manager struct {
	Client
	*Node
	clusterAddr string
}

// Agent is a Docker host's.
type Agent struct{ *Node }

// StartCluster starts a cluster and waits until all of it is ready. Everything is removed when the test ends.
func StartCluster(t testing.TB, o Options) *Cluster {
	t.Helper()
	require.Positive(t, o.Managers)
	require.False(t, o.Shared && len(o.Engines) > 0, "a shared cluster uses the local Docker Engine")
	build := build
	if o.Hardware {
		build = buildOnHardware
	}
	binary, err := build()
	require.NoError(t, err)
	c := &Cluster{Client: Client{TB: t, TLS: o.Certificate != nil}, options: o, binary: binary, dir: t.TempDir()}
	c.Client.choose = func() string { return c.ready().Addr }
	if !o.Shared {
		c.Machines = upWith(t, o.Agents, o.Managers+o.Spare, o.Nameserver, o.Engines)
	}
	for name, size := range o.Disks {
		if name[0] == 'd' {
			c.Machines.giveDisk(name, size, dockerFiles)
			continue
		}
		MountDisk(t, filepath.Join(c.dir, name), size)
	}
	t.Cleanup(c.clean) // runs before the machines and the disks go
	for i := range o.Managers {
		c.managers = append(c.managers, c.newManager(fmt.Sprint("p", i+1)))
	}
	first := c.managers[0]
	first.command = c.managerCommand(first, "--bootstrap")
	first.Start()
	first.WaitReady()
	c.Token = strings.TrimSpace(first.CLI("token", "create", "--user", "admin"))
	first.Token = c.Token
	if o.Managers > 1 {
		token := strings.TrimSpace(first.CLI("join-token", "manager"))
		for _, m := range c.managers[1:] {
			m.Token = c.Token
			m.command = c.managerCommand(m, "--join", first.clusterAddr, "--token", token)
			m.Start()
		}
	}
	if o.Agents > 0 {
		token := strings.TrimSpace(first.CLI("join-token", "agent"))
		for i := range o.Agents {
			a := &Agent{c.newNode(fmt.Sprint("d", i+1))}
			a.command = c.agentCommand(a, token)
			c.agents = append(c.agents, a)
			a.Start()
		}
	}
	c.WaitReady()
	return c
}

func (c *Cluster) newNode(name string) *Node {
	dir := filepath.Join(c.dir, name)
	n := &Node{
		Name:    name,
		Dir:     dir,
		cluster: c,
		program: cmp.Or(c.options.Program, c.binary),
		process: process{t: c.TB, name: name, out: dir + ".out"},
	}
	if c.options.Hardware {
		n.SetClock(0)
		n.SlowDisk(0)
	}
	return n
}

func (c *Cluster) newManager(name string) *Manager {
	m := &Manager{Client: Client{TB: c.TB, TLS: c.TLS}, Node: c.newNode(name)}
	if c.options.Shared {
		m.Addr, m.clusterAddr = FreeAddr(c.TB), FreeAddr(c.TB)
		if len(c.managers) == 0 {
			m.Addr = cmp.Or(c.options.Addr, m.Addr)
		}
	} else {
		ip := c.Machines.IP(name)
		m.Addr, m.clusterAddr = net.JoinHostPort(ip, apiPort), net.JoinHostPort(ip, clusterPort)
	}
	return m
}

func (c *Cluster) managerCommand(m *Manager, how ...string) func() *exec.Cmd {
	args := append([]string{"manager", "--name", m.Name, "--listen", m.Addr, "--cluster-listen", m.clusterAddr,
		"--data-dir", m.Dir, "--log-level", "debug"}, how...)
	env := append([]string{"KIOSC_ADMIN_PASSWORD=" + Password, "KIOSC_DOCKER_ACTION_MIN_DELAY=0",
		"KIOSC_SHUTDOWN_DELAY=0s"}, c.options.ManagerEnv...)
	if !c.options.Shared { // they see each other's files, which machines don't
		env = append(env, "KIOSC_HANDOVER=false")
	}
	if certificate := c.options.Certificate; certificate != nil {
		args = append(args, "--tls-cert", certificate.file("cert.pem"), "--tls-key", certificate.file("key.pem"))
	}
	if c.options.Grace > 0 {
		env = append(env, "KIOSC_NODE_GRACE="+c.options.Grace.String())
	}
	return c.on(m.Node, env, append(args, c.options.ManagerArgs...))
}

func (c *Cluster) agentCommand(a *Agent, token string) func() *exec.Cmd {
	var join []string
	for _, m := range c.managers {
		join = append(join, m.clusterAddr)
	}
	args := []string{"agent", "--name", a.Name, "--join", strings.Join(join, ","), "--token", token,
		"--data-dir", a.Dir, "--log-level", "debug"}
	for key, value := range c.options.Labels[a.Name] {
		args = append(args, "--label", key+"="+value)
	}
	if !c.options.Shared {
		args = append(args, "--docker-host", "unix://"+c.Machines.Socket(a.Name))
	}
	return c.on(a.Node, nil, append(args, c.options.AgentArgs...))
}

// Clone starts a copy of an agent, as of a cloned machine: with a copy of its data directory, and this machine's Docker
// Engine.
func (c *Cluster) Clone(a *Agent) *Agent {
	c.Helper()
	clone := &Agent{c.newNode(a.Name + "-clone")}
	out, err := exec.Command("cp", "-a", a.Dir, clone.Dir).CombinedOutput()
	require.NoError(c, err, "%s", out)
	clone.command = func() *exec.Cmd {
		return exec.Command(clone.program, "agent", "--name", clone.Name, "--data-dir", clone.Dir, "--log-level",
			"debug")
	}
	c.Cleanup(clone.Kill)
	clone.Start()
	return clone
}

// on makes the commands that run kiosc on a node's machine.
func (c *Cluster) on(n *Node, env, args []string) func() *exec.Cmd {
	return func() *exec.Cmd {
		cmd := exec.Command(n.program, args...)
		cmd.Env = os.Environ()
		if !c.options.Shared {
			cmd = c.Machines.Command(n.Name, append([]string{n.program}, args...)...)
		}
		if c.options.Shared && n.program == c.binary { // other machines have no route out
			cmd.Env = append(cmd.Env, noBuilds)
		}
		cmd.Env = append(cmd.Env, env...)
		if c.options.Hardware {
			cmd.Env = append(cmd.Env, hardwareEnv+"="+n.hardware())
		}
		return cmd
	}
}

// Manager is the i-th manager, from 1 on: Manager(1) is p1.
func (c *Cluster) Manager(i int) *Manager { return c.managers[i-1] }

// Managers are all managers, from p1 on.
func (c *Cluster) Managers() []*Manager { return slices.Clone(c.managers) }

// Others are all managers but one.
func (c *Cluster) Others(one *Manager) []*Manager {
	return slices.DeleteFunc(c.Managers(), func(m *Manager) bool { return m == one })
}

// Agent is the i-th agent, from 1 on: Agent(1) is d1.
func (c *Cluster) Agent(i int) *Agent { return c.agents[i-1] }

// Start starts the program and doesn't wait until it is ready: a manager is not before there is a quorum.
func (n *Node) Start() {
	n.cluster.Helper()
	n.process.start(n.command())
}

// StartWith is Start with more flags, from here on.
func (n *Node) StartWith(args ...string) {
	n.cluster.Helper()
	command := n.command
	n.command = func() *exec.Cmd {
		cmd := command()
		cmd.Args = append(cmd.Args, args...)
		return cmd
	}
	n.Start()
}

// Stop ends it with SIGTERM and waits for its end.
func (n *Node) Stop() {
	n.cluster.Helper()
	n.process.stop(syscall.SIGTERM)
}

// Kill ends it with SIGKILL. It may have ended already, with its machine.
func (n *Node) Kill() { n.process.kill() }

// Exit waits until it has ended by itself, and returns its exit code.
func (n *Node) Exit() int {
	n.cluster.Helper()
	wait(n.cluster.TB, startTimeout, func() string { return n.Name + " ends by itself" }, func() bool {
		return !n.Running()
	})
	r, _ := n.process.current()
	return r.cmd.ProcessState.ExitCode()
}

// PID is the id of the process that began last.
func (n *Node) PID() int {
	r, _ := n.process.current()
	return r.cmd.Process.Pid
}

// Restart kills it if it runs, and starts it again on its data directory.
func (n *Node) Restart() {
	n.cluster.Helper()
	n.Kill()
	n.Start()
}

// Install gives the node another program, from its next start on; "" for that of this source.
func (n *Node) Install(program string) { n.program = cmp.Or(program, n.cluster.binary) }

// Running tells whether its process is there.
func (n *Node) Running() bool { return n.process.running() }

// Proc returns a file of the running node's directory in /proc, such as "io".
func (n *Node) Proc(file string) string { return n.process.proc(file) }

// Output is all that it has written since its first start.
func (n *Node) Output() string { return n.process.output() }

// ClusterAddr is where other nodes reach the manager.
func (m *Manager) ClusterAddr() string { return m.clusterAddr }

// WaitReady waits until the manager can serve.
func (m *Manager) WaitReady() {
	m.Helper()
	m.process.waitFor(m.Ready)
}

// CLI runs a kiosc command against the manager's data directory and returns its standard output.
func (m *Manager) CLI(args ...string) string {
	m.Helper()
	out, err := m.cli(cliLimit, args...)
	require.NoError(m, err)
	return string(out)
}

func (m *Manager) cli(limit time.Duration, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, m.program, append(args, "--data-dir", m.Dir)...)
	var messages strings.Builder
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return out, fmt.Errorf("kiosc %v on %s: %w: %s", args, m.Name, err, messages.String())
	}
	return out, nil
}

// ready is the first manager that can serve, as soon as there is one.
func (c *Cluster) ready() (m *Manager) {
	c.Helper()
	wait(c.TB, clusterLimit, func() string { return "a manager is ready" }, func() bool {
		for _, m = range c.managers {
			if m.Running() && m.Ready() {
				return true
			}
		}
		return false
	})
	return m
}

// CLI runs a kiosc command at a manager that is ready and returns its standard output.
func (c *Cluster) CLI(args ...string) string {
	c.Helper()
	return c.ready().CLI(args...)
}

// FailingCLI runs a kiosc command that must fail, and returns its error message.
func (c *Cluster) FailingCLI(args ...string) string {
	c.Helper()
	out, err := c.ready().cli(cliLimit, args...)
	require.Error(c, err, "kiosc %v: %s", args, out)
	return err.Error()
}

// Containers are the Docker ids of a container, running or not, by the names of the agents that have any. Engines that
// Machines.Kill has ended are left out.
func (c *Cluster) Containers(id string) map[string][]string { c.Helper(); return c.AllContainers()[id] }

// AllContainers is what Containers says of each container. It asks each engine once.
func (c *Cluster) AllContainers() map[string]map[string][]string {
	c.Helper()
	all := map[string]map[string][]string{}
	add := func(id, agent, docker string) {
		if all[id] == nil {
			all[id] = map[string][]string{}
		}
		all[id][agent] = append(all[id][agent], docker)
	}
	// An installation has both labels too, but its node is empty.
	list := []string{"ps", "-a", "--no-trunc", "--filter", "label=kiosc.container", "--filter", "label=kiosc.node",
		"--format", `{{if .Label "kiosc.node"}}{{.Label "kiosc.container"}} {{.Label "kiosc.node"}} {{.ID}}{{end}}`}
	if c.options.Shared {
		words := docker(c.TB, list...)
		for s := c.Status(); len(words) > 0; words = words[3:] {
			add(words[0], s.name(words[1]), words[2])
		}
		return all
	}
	for _, a := range c.agents {
		if c.Machines.isOff(a.Name) {
			continue
		}
		for words := strings.Fields(c.Machines.Docker(a.Name, list...)); len(words) > 0; words = words[3:] {
			add(words[0], a.Name, words[2])
		}
	}
	return all
}

func (c *Cluster) clean() {
	var nodes []*Node
	for _, a := range c.agents {
		nodes = append(nodes, a.Node)
	}
	for _, m := range c.managers {
		nodes = append(nodes, m.Node)
	}
	for _, n := range nodes {
		n.Kill()
		if c.Failed() {
			fmt.Fprintf(c.Output(), "%s wrote:\n%s\n", n.Name, n.process.tail())
		}
	}
	if c.options.Shared && c.id != "" {
		ClearDocker(c.TB, "kiosc.cluster="+c.id)
	}
}

// MountDisk gives a directory a file system of its own until the test ends.
func MountDisk(t testing.TB, dir, size string) {
	t.Helper()
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, syscall.Mount("tmpfs", dir, "tmpfs", 0, "size="+size))
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(dir, 0)) })
}

// Binary returns the path of the kiosc binary built from this source.
func (c *Cluster) Binary() string { return c.binary }
