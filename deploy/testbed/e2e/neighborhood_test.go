//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

// neighborhood is a project with an instance of each mode on one Docker host. All run apps/neighbor.
type neighborhood struct {
	*cluster
	shared, replica, ana, ben, seat *neighbor
	apps                            []*neighbor
	host, remote                    *neighbor // processes on the Docker host and on another machine
	file                            string
	tokens                          int
}

type neighbor struct {
	name, url           string
	private             bool
	container, dockerID string
	visitor             *guest
	ip                  netip.Addr
}

const (
	broadcast = "255.255.255.255:8080"
	multicast = "[ff02::1%eth0]:8080"
)

func (n *neighbor) ipv4() string      { return n.ip.String() + ":8080" }
func (n *neighbor) linkLocal() string { return fmt.Sprintf("fe80::%x", n.ip.As4()[3]) }
func (n *neighbor) ipv6() string      { return "[" + n.linkLocal() + "%eth0]:8080" }

// probeKinds are tried between all apps. Routable ones also come from the Docker host and from another machine.
var probeKinds = []struct {
	name, protocol string
	address        func(to *neighbor) string
	routable, ipv6 bool
}{
	{name: "TCP", protocol: "tcp", address: (*neighbor).ipv4, routable: true},
	{name: "UDP", protocol: "udp", address: (*neighbor).ipv4, routable: true},
	{name: "ICMP", protocol: "icmp", address: (*neighbor).ipv4, routable: true},
	{name: "broadcast", protocol: "peer", address: func(*neighbor) string { return broadcast }},
	{name: "IPv6 TCP", protocol: "tcp", address: (*neighbor).ipv6, ipv6: true},
	{name: "IPv6 UDP", protocol: "udp", address: (*neighbor).ipv6, ipv6: true},
	{name: "ICMPv6", protocol: "icmp", address: (*neighbor).ipv6, ipv6: true},
	{name: "IPv6 multicast", protocol: "peer", address: func(*neighbor) string { return multicast }, ipv6: true},
}

// startNeighborhood starts it with a release that does not isolate instances.
func startNeighborhood(t *testing.T, engine testbed.Engine, mode string) *neighborhood {
	const program, image = "kiosc/deploy/testbed/apps/neighbor", "kiosc-test/neighbor"
	n := &neighborhood{cluster: &cluster{testbed.StartCluster(t, testbed.Options{
		Managers:  1,
		Agents:    1,
		Engines:   []testbed.Engine{engine},
		Program:   testbed.Earlier(t, testbed.ReleaseLevel4),
		AgentArgs: []string{"--network-mode", mode, "--agent-shutdown-timeout", "1s"},
	}), map[string]string{}}}
	n.Machines.Image(image+":1", program)
	binary := testbed.Program(t, program)
	n.host, n.remote = n.startProcess(dockerHost, binary), n.startProcess("p1", binary)
	n.shell("p1", "ip route add 10.171.0.0/16 via "+n.Machines.IP(dockerHost))
	n.shell(dockerHost, "iptables -w -I DOCKER-USER -s "+n.Machines.IP("p1")+" -j ACCEPT")
	n.file = n.Upload(n.Project(), "data.csv", []byte("a,b"))

	create := func(title string, fields map[string]any) string {
		fields["repository"] = image
		id := n.Create(title, fields)
		n.Act("start", id)
		return id
	}
	add := func(name, container, user string, private bool) *neighbor {
		app := &neighbor{name: name, container: container, private: private}
		app.visitor = &guest{c: n.cluster, app: container, name: user, password: testbed.Password}
		n.apps = append(n.apps, app)
		return app
	}
	perUser := create("Per user", map[string]any{"instances": "per user"})
	n.shared = add("the shared app", create("Shared", map[string]any{}), "admin", false)
	n.replica = add("the replica", create("Replica", map[string]any{"replicas": 1}), "admin", false)
	n.seat = add("the seat instance", create("Seats", map[string]any{"instances": "seats", "seats": 2}), "admin", true)
	n.ana, n.ben = add("Ana's instance", perUser, "ana", true), add("Ben's instance", perUser, "ben", true)
	for _, user := range []*guest{n.ana.visitor, n.ben.visitor} {
		user.password = strings.TrimSpace(n.CLI("user", "add", user.name))
		n.CLI("member", "add", "Demo", user.name, "guest")
	}
	n.replaceAll()
	return n
}

func (n *neighborhood) startProcess(machine, binary string) *neighbor {
	n.shell(machine, "echo 0 0 >/proc/sys/net/ipv4/ping_group_range")
	cmd := n.Machines.Command(machine, binary, servicePort)
	require.NoError(n, cmd.Start())
	n.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	return &neighbor{name: machine, url: "http://" + net.JoinHostPort(n.Machines.IP(machine), servicePort)}
}

func (n *neighborhood) shell(machine, script string) string {
	n.Helper()
	out, err := n.Machines.Command(machine, "sh", "-ec", script).CombinedOutput()
	require.NoError(n, err, "%s: %s", script, out)
	return string(out)
}

// open waits until the app's visitor reaches it through Kiosc, in the same or in a new Docker container.
func (n *neighborhood) open(app *neighbor, replaced bool) {
	n.Helper()
	n.Wait(settling, app.name+" serves its visitor", func() bool {
		app.visitor.manager = 0 // there is only one
		id, err := app.visitor.ask()
		if err != nil || (id != app.dockerID) != replaced {
			return false
		}
		app.dockerID = id
		return true
	})
}

func (n *neighborhood) visit() {
	for _, app := range n.apps {
		n.open(app, false)
	}
}

// replaceAll waits until every app has a new Docker container.
func (n *neighborhood) replaceAll() {
	for _, app := range n.apps {
		n.open(app, true)
	}
	n.locate(n.apps...)
}

// locate reads the apps' addresses. It also enables IPv6, so that only the firewall can block it.
func (n *neighborhood) locate(apps ...*neighbor) {
	const format = "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}} {{.NetworkSettings.SandboxKey}}"
	for _, app := range apps {
		ip, namespace, _ := strings.Cut(n.Machines.Docker(dockerHost, "inspect", "-f", format, app.dockerID), " ")
		app.ip = netip.MustParseAddr(ip)
		app.url = n.host.url + "/via/" + app.ipv4()
		out, err := n.Machines.Enter(dockerHost, "nsenter", "--net="+namespace, "sh", "-ec",
			"echo 0 >/proc/sys/net/ipv6/conf/eth0/disable_ipv6; ip address add "+app.linkLocal()+"/64 dev eth0 nodad").
			CombinedOutput()
		require.NoError(n, err, "%s", out)
		n.Wait(moment, app.name+" listens", func() bool {
			_, err := app.call("received", nil)
			return err == nil
		})
	}
}

type probe struct{ Protocol, Address, Token string }

// call returns the tokens in the response of an endpoint of apps/neighbor.
func (n *neighbor) call(path string, probes []probe) (tokens []string, err error) {
	method := http.MethodPost
	if path == "received" {
		method = http.MethodGet
	}
	body, _ := json.Marshal(probes)
	request, err := http.NewRequest(method, n.url+"/"+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := (&http.Client{Timeout: moment}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&tokens)
	return tokens, err
}

func (n *neighborhood) call(app *neighbor, path string, probes []probe) []string {
	n.Helper()
	tokens, err := app.call(path, probes)
	require.NoError(n, err, app.name)
	return tokens
}

// attempt is a probe with its expected result.
type attempt struct {
	from, to                       *neighbor
	name, protocol, address, token string
	open                           bool
}

func (a attempt) String() string { return a.name + " from " + a.from.name + " to " + a.to.name }

func everythingOpen(*neighbor) bool   { return true }
func privateClosed(to *neighbor) bool { return !to.private }

// expect checks all kinds of probes from everywhere to every app. open reports whether an app accepts its neighbors.
func (n *neighborhood) expect(phase string, open func(to *neighbor) bool, attempts ...attempt) {
	n.Helper()
	for _, kind := range probeKinds {
		for _, to := range n.apps {
			add := func(from *neighbor, open bool) {
				attempts = append(attempts, attempt{from: from, to: to, name: kind.name, protocol: kind.protocol,
					address: kind.address(to), open: open})
			}
			for _, from := range n.apps {
				// A closed app gets no IPv6 responses, which is unspecified rather than required.
				if from != to && !(kind.ipv6 && open(to) && !open(from)) {
					add(from, open(to))
				}
			}
			if kind.routable {
				add(n.host, true)
				add(n.remote, open(n.ana)) // an isolated network accepts no routed connections
			}
		}
	}
	n.check(phase, attempts...)
}

// check repeats open attempts until they succeed. After that, no other attempt may have arrived or got a response.
func (n *neighborhood) check(phase string, attempts ...attempt) {
	n.Helper()
	began := time.Now()
	for i := range attempts {
		n.tokens++
		attempts[i].token = fmt.Sprint(n.tokens)
	}
	pending := slices.Clone(attempts)
	answered, received := map[string]bool{}, map[*neighbor][]string{}
	arrived := func(a attempt) bool { return slices.Contains(received[a.to], a.token) }
	n.WaitWhile(moment, func() string {
		for _, token := range n.send(pending) {
			answered[token] = true
		}
		for _, app := range n.apps {
			received[app] = n.call(app, "received", nil)
		}
		pending = slices.DeleteFunc(pending, func(a attempt) bool {
			return !a.open || answered[a.token] || a.protocol == "peer" && arrived(a)
		})
		if len(pending) > 0 {
			return fmt.Sprintf("%s, these are blocked: %v", phase, pending)
		}
		return ""
	})
	closed := slices.DeleteFunc(slices.Clone(attempts), func(a attempt) bool { return a.open })
	n.Logf("%s: %d probes, %d to be blocked, in %s", phase, len(attempts), len(closed), time.Since(began))
	if leaks := slices.DeleteFunc(closed, func(a attempt) bool {
		return !answered[a.token] && !arrived(a)
	}); len(leaks) > 0 {
		n.Fatalf("%s, these are not blocked: %v", phase, leaks)
	}
}

// send has all senders probe concurrently, and returns the tokens that got a response.
func (n *neighborhood) send(attempts []attempt) (answered []string) {
	bySender := map[*neighbor][]probe{}
	for _, a := range attempts {
		bySender[a.from] = append(bySender[a.from], probe{a.protocol, a.address, a.token})
	}
	var mu sync.Mutex
	var sending sync.WaitGroup
	for from, probes := range bySender {
		sending.Go(func() {
			tokens, err := from.call("send", probes)
			if err != nil {
				n.Errorf("%s cannot send: %v", from.name, err)
			}
			mu.Lock()
			defer mu.Unlock()
			answered = append(answered, tokens...)
		})
	}
	sending.Wait()
	return answered
}
