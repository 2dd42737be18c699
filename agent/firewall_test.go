package agent

import (
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
	"kiosc/cluster/wire"
	"kiosc/deploy/testbed"
)

const ownHostMarker = "KIOSC_TEST_ON_OWN_HOST"

// onOwnHost runs the test again in a child process on a new testbed host, and reports whether the caller is that child.
// The host has no default route, so the test's packets and rule changes cannot affect this machine or its network.
func onOwnHost(t *testing.T) bool {
	t.Helper()
	if os.Getenv(ownHostMarker) != "" {
		return true
	}
	binary, err := os.Executable()
	require.NoError(t, err)
	child := testbed.Up(t, 1, 0).Enter("d1", binary, "-test.v", "-test.timeout=5m", "-test.run=^"+t.Name()+"$")
	child.Env = append(child.Env, ownHostMarker+"=1")
	out, err := child.CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name())
	return false
}

// rules lists the packet filter's rules that name a node's chains.
func rules(t *testing.T, node string) (list []string) {
	t.Helper()
	out, err := exec.Command("iptables", "-w", "5", "-t", "mangle", "-S").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "KIOSC-"+node[:10]) {
			list = append(list, strings.TrimSpace(line))
		}
	}
	return list
}

// listen has something of the host's listen at an address of a Docker network's.
func listen(t *testing.T, address string) (port string) {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(address, "0"))
	require.NoError(t, err)
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			conn.Close()
		}
	}()
	_, port, err = net.SplitHostPort(l.Addr().String())
	require.NoError(t, err)
	return port
}

// docker0 is the host's address in Docker's own network.
func docker0(t *testing.T) string {
	t.Helper()
	bridge, err := net.InterfaceByName("docker0")
	require.NoError(t, err)
	addrs, err := bridge.Addrs()
	require.NoError(t, err)
	return addrs[0].(*net.IPNet).IP.String()
}

// denial is an address that a container must not reach.
type denial struct {
	from    fetcher
	address string
}

// areDenied tries all at once, because each is waited for in vain.
func areDenied(t *testing.T, all ...denial) {
	t.Helper()
	answers := make([]fetched, len(all))
	var asking sync.WaitGroup
	for i, one := range all {
		asking.Go(func() { answers[i] = one.from.ask("DIAL", one.address) })
	}
	asking.Wait()
	for i, one := range all {
		require.NotEmpty(t, answers[i].Error, one.address)
	}
}

func TestContainersReachTheirProjectAndNotTheHost(t *testing.T) {
	t.Parallel()
	if !onOwnHost(t) {
		return
	}
	w := newWorld(t)
	b := w.newFakeManager("m")
	cfg := w.config("", b.addr)
	node := cfg.Credentials.Identity().NodeID
	// What is allowed proves that it is the rules that keep the container from the rest.
	bridge := docker0(t)
	open := listen(t, bridge)
	allowed, err := firewall.ParseEndpoint(net.JoinHostPort(bridge, open))
	require.NoError(t, err)
	cfg.Firewall, cfg.Allowed = firewall.New(node), []firewall.Endpoint{allowed}
	a := New(cfg)
	require.Equal(t, lookAtRules, a.firewall.every)
	a.firewall.every = time.Second
	stop := sync.OnceFunc(w.runUntil(a))
	t.Cleanup(stop)
	s := b.session()
	o := s.lead(1)
	o.inventory()
	o.lease(1, time.Hour)
	project, foreign := "p-"+randomHex(4), "p-"+randomHex(4)
	one, same, other := o.fetcher(s, project), o.fetcher(s, project), o.fetcher(s, foreign)
	ip := func(f fetcher) string {
		o, err := a.engine.Inspect(t.Context(), f.dockerID)
		require.NoError(t, err)
		return o.IP
	}
	reach := func(from fetcher, address string) bool { return from.ask("DIAL", address).Status == 200 }

	require.True(t, reach(one, ip(same)+":8080"), "containers of one project reach each other")
	require.True(t, reach(one, "kiosc-"+same.id+"-1:8080"), "also by name")
	file := b.shelf.put([]byte("a,b"), one.id)
	require.Equal(t, 200, one.ask("GET", linkTo(file)).Status, "small files are served")
	require.True(t, reach(one, net.JoinHostPort(bridge, open)), "what is allowed is reached")

	// Other projects and their small files are out of reach. So is the host: at the gateway of the own network, of
	// another project's, and at other addresses of its own.
	denied := []denial{{one, ip(other) + ":8080"}, {one, "kiosc-" + other.id + "-1:8080"}, {other, ip(one) + ":8080"},
		{one, gatewayOf(t, foreign) + ":8080"}}
	for _, address := range []string{gatewayOf(t, project), gatewayOf(t, foreign), bridge} {
		address = net.JoinHostPort(address, listen(t, address))
		conn, err := net.Dial("tcp", address)
		require.NoError(t, err, "the host itself reaches it")
		conn.Close()
		denied = append(denied, denial{one, address})
	}
	areDenied(t, denied...)
	for _, way := range [][2]string{{ip(one), ip(other)}, {ip(other), ip(one)}} { // as while Docker changes its rules
		rule := []string{"DOCKER-USER", "-s", way[0], "-d", way[1], "-j", "ACCEPT"}
		require.NoError(t, exec.Command("iptables", append([]string{"-w", "5", "-I"}, rule...)...).Run())
		t.Cleanup(func() { exec.Command("iptables", append([]string{"-w", "5", "-D"}, rule...)...).Run() })
	}

	// Another project stays blocked if Docker accepts the packets. TestAHostileApp covers other machines.
	areDenied(t, denial{one, ip(other) + ":8080"})

	// Somebody empties the packet filter.
	port := listen(t, gatewayOf(t, project))
	jump := "INPUT -i br-+ -j KIOSC-" + node[:10] + "-IN"
	require.Contains(t, rules(t, node), "-A "+jump)
	const restored = "restored firewall rules that another program had removed"
	require.Zero(t, w.logs.count(restored))
	require.NoError(t, exec.Command("iptables",
		append([]string{"-w", "5", "-t", "mangle", "-D"}, strings.Fields(jump)...)...).Run())
	eventually(t, "the rules to be back", func() bool {
		return strings.Contains(strings.Join(rules(t, node), "\n"), "-A "+jump)
	})
	eventually(t, "the log line", func() bool { return w.logs.count(restored) > 0 })
	areDenied(t, denial{one, net.JoinHostPort(gatewayOf(t, project), port)})

	// They last as long as the containers do, and not as the agent.
	stop()
	for _, f := range []fetcher{one, same, other} {
		require.NotEmpty(t, rules(t, node))
		require.NoError(t, cfg.Engine.Remove(t.Context(), f.dockerID))
	}
	w.run(New(cfg))
	eventually(t, "the rules to be gone", func() bool { return len(rules(t, node)) == 0 })
}

// TestTheRulesOutliveTheAgent sees that they stay for containers that go on, and that the next agent takes away those
// of a node that never came back.
func TestTheRulesOutliveTheAgent(t *testing.T) {
	t.Parallel()
	require.Zero(t, os.Geteuid(), "only root may change the packet filter: run the tests as root")
	w := newWorld(t)
	b := w.newFakeManager("m")
	cfg := w.config("", b.addr)
	node := cfg.Credentials.Identity().NodeID
	cfg.Firewall = firewall.New(node)
	stop := w.runUntil(New(cfg))
	s := b.session()
	o := s.lead(1)
	o.inventory()
	o.lease(1, time.Hour)
	one := o.fetcher(s, "p-"+randomHex(4))
	stop()
	require.NotEmpty(t, rules(t, node))

	require.NoError(t, cfg.Engine.Remove(t.Context(), one.dockerID))
	other := firewall.New("other" + randomHex(4))
	require.NoError(t, other.Apply(t.Context(), firewall.Rules{}))
	require.Empty(t, rules(t, node))
}

// TestAgentWithoutRoot_SaysThatItCannotProtect plays a host whose agent isn't root.
func TestAgentWithoutRoot_SaysThatItCannotProtect(t *testing.T) {
	dir := t.TempDir()
	script := "#!/bin/sh\necho 'iptables: Permission denied (you must be root)' >&2\nexit 4\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "iptables"), []byte(script), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	w := newWorld(t)
	b := w.newFakeManager("m")
	cfg := w.config("", b.addr)
	cfg.Firewall = firewall.New(cfg.Credentials.Identity().NodeID)
	w.start(cfg)
	s := b.session()
	require.Equal(t, "Apps can reach the ports of this host: the agent has no permission to change firewall rules; "+
		"run it as root or with CAP_NET_ADMIN.",
		s.hello.Engine.Exposed)
	require.Equal(t, 1, w.logs.count("the firewall does not block containers from this host's ports"))
	o := s.lead(1)
	o.inventory()
	o.lease(1, time.Hour)
	o.fetcher(s, "p-"+randomHex(4)) // starts all the same
}

func TestFirewall_AStartWaitsUntilDockerListsItsNetwork(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	var failing atomic.Bool
	failing.Store(true)
	direct := &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "docker" },
		Transport: docker.HTTPClient().Transport,
		ErrorLog:  log.New(w.logs, "", 0),
	}
	flaky := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		// The listing that the firewall needs. Creating and starting a container still work.
		filters := r.URL.Query().Get("filters")
		if failing.Load() && strings.Contains(filters, "driver") && strings.Contains(filters, "label") {
			panic(http.ErrAbortHandler)
		}
		direct.ServeHTTP(out, r)
	}))
	t.Cleanup(flaky.Close)
	m := w.newFakeManager("m")
	cfg := w.config("tcp://"+flaky.Listener.Addr().String(), m.addr)
	node := cfg.Credentials.Identity().NodeID
	cfg.Firewall = firewall.New(node)
	w.start(cfg)
	o := m.session().lead(1)
	o.inventory()
	o.lease(1, time.Hour)

	id := randomHex(6)
	o.send(&wire.Order{Term: 1, Container: id, Generation: 1, Placement: 1, Action: "start",
		Spec: wire.Spec{Project: "p-" + randomHex(4), Image: appImage, Command: []string{"fetch", "8080"}}})
	for range 2 { // the first attempt, and a retry
		r := o.report("an attempt to start", func(r *wire.Report) bool {
			return r.Generation == 1 && r.State != "pulling"
		})
		require.Equal(t, "created", r.State, "the app must not run without rules")
	}
	failing.Store(false)
	require.Equal(t, "running", o.done(id, 1).State)
	require.NotEmpty(t, rules(t, node))
}
