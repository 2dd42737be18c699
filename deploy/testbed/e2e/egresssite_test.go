//go:build e2e

package e2e_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed"
)

const (
	probeProgram, probeImage = "kiosc/deploy/testbed/apps/neighbor", "kiosc-test/neighbor"
	// Tokens double as source ports, so they start above the listeners' ports and stay below the ephemeral range.
	firstToken, lastToken = 10000, 32767
)

// egressSite is a cluster whose Docker hosts have a default route to the machine internet, which forwards nothing.
type egressSite struct {
	*neighborhood
	targets *targets
	project string
	// control runs on the same Docker host, in a project that is always open.
	control *neighbor
}

func startEgressSite(t *testing.T, o testbed.Options) *egressSite {
	o.Managers, o.Spare, o.Nameserver = 1, 1, cmp.Or(o.Nameserver, nameserver4)
	o.Grace = time.Hour // apps stay in place while their agent is down
	o.ManagerEnv = []string{"KIOSC_METRICS_LISTEN=0.0.0.0:" + metricsPort}
	o.AgentArgs = append(o.AgentArgs, "--agent-shutdown-timeout", "1s")
	c := &cluster{testbed.StartCluster(t, o), map[string]string{}}
	s := &egressSite{neighborhood: &neighborhood{cluster: c, tokens: firstToken}, targets: newTargets(c.Machines)}
	s.project = s.Project()
	s.connectInternet(o.Agents)
	s.Machines.Image(probeImage+":1", probeProgram)
	s.host = s.startProcess(dockerHost, testbed.Program(t, probeProgram))
	return s
}

// connectInternet includes return routes to the project networks, so that nothing depends on Docker's NAT rules.
func (s *egressSite) connectInternet(hosts int) {
	addresses := []string{inside4, outside4, nameserver4, dbAddress, cdnAddress, otherAddress}
	script := "echo 0 >/proc/sys/net/ipv4/ip_forward; ip address add fd00:a::2/64 dev eth0 nodad; " +
		"ip route add fd00:b::/64 via fd00:a::1; ip route add 10.171.0.0/16 via " + s.Machines.IP(dockerHost)
	for _, address := range addresses {
		script += "; ip address add " + address + " dev lo"
	}
	for _, address := range []string{inside6, outside6, nameserver6} {
		script += "; ip address add " + address + " dev lo nodad"
	}
	s.shell(internet, script)
	s.shell(dockerHost, "echo 1 >/proc/sys/net/ipv6/conf/all/forwarding; ip address add fd00:a::1/64 dev eth0 nodad; "+
		"ip -6 route add default via fd00:a::2")
	for i := range hosts {
		s.shell(fmt.Sprint("d", i+1), "ip route add default via "+s.Machines.IP(internet))
	}
	s.targets.listen(internet, append(addresses, inside6, outside6, s.Machines.IP(internet))...)
	s.targets.resolve(internet, nameserver4)
	s.targets.resolve(internet, nameserver6)
}

func (s *egressSite) post(path string, body map[string]any) (id string) {
	s.Helper()
	status, raw := s.Request(http.MethodPost, path, body)
	require.Equal(s, http.StatusCreated, status, string(raw))
	var created testbed.Container
	require.NoError(s, json.Unmarshal(raw, &created))
	return created.UUID
}

// launch starts the probe app without waiting for it. Its first packets carry its name; see firstPackets.
func (s *egressSite) launch(project, name string, fields map[string]any) *neighbor {
	s.Helper()
	first, err := json.Marshal([]probe{{"udp", outside4 + ":443", name}, {"dns", name + ".other.test", name}})
	require.NoError(s, err)
	body := map[string]any{
		"title":          name,
		"repository":     probeImage,
		"tag":            "1",
		"container_port": 8080,
		"constraints":    []string{"node.name == " + dockerHost},
		"environment":    map[string]string{"PROBES": string(first)},
	}
	maps.Copy(body, fields)
	app := &neighbor{name: name, container: s.post("/containers/api/create/"+project, body)}
	app.visitor = &guest{c: s.cluster, app: app.container, name: "admin", password: testbed.Password}
	s.Act("start", app.container)
	return app
}

func (s *egressSite) launchControl() {
	project := s.post("/project/api/create", map[string]any{"title": "Control", "type": "PROJECT"})
	s.CLI("project", "update", project, "--egress", "open")
	s.control = s.launch(project, "control", nil)
}

// firstPackets counts the datagrams and the DNS queries that have arrived from the start of an app's process.
func (s *egressSite) firstPackets(app *neighbor) (datagrams, queries int) {
	return s.targets.count(app.name), s.targets.count(app.name + ".other.test")
}

// await waits until the proxy serves each app from a new Docker container, and connects that.
func (s *egressSite) await(apps ...*neighbor) {
	s.Helper()
	for _, app := range apps {
		s.open(app, true)
	}
	s.connect(apps...)
}

// connect gives running apps an IPv6 address and a default route, which Docker does not.
func (s *egressSite) connect(apps ...*neighbor) {
	s.Helper()
	const format = "{{range .NetworkSettings.Networks}}{{.NetworkID}} {{.Gateway}} {{.IPPrefixLen}}{{end}} " +
		"{{.NetworkSettings.SandboxKey}}"
	const script = `echo 0 >/proc/sys/net/ipv6/conf/$1/disable_ipv6; ip address replace fd00:b::$2/$5 dev $1 nodad
		nsenter --net=$4 sh -ec "ip address add fd00:b::$3/$5 dev eth0 nodad; ip route add default via fd00:b::$2"`
	s.locate(apps...)
	for _, app := range apps {
		var network, gateway, namespace string
		var bits int
		_, err := fmt.Sscan(s.Machines.Docker(dockerHost, "inspect", "-f", format, app.dockerID), &network, &gateway,
			&bits, &namespace)
		require.NoError(s, err)
		out, err := s.Machines.Enter(dockerHost, "sh", "-ec", script, "sh", "br-"+network[:12], gateway,
			app.ip.String(), namespace, fmt.Sprint(96+bits)).CombinedOutput()
		require.NoError(s, err, "%s", out)
	}
}

func (s *egressSite) gateway(app *neighbor) netip.Addr {
	const format = "{{range .NetworkSettings.Networks}}{{.Gateway}}{{end}}"
	return netip.MustParseAddr(s.Machines.Docker(dockerHost, "inspect", "-f", format, app.dockerID))
}

func (s *egressSite) setPolicy(policy string) {
	s.Helper()
	s.CLI("project", "update", s.project, "--egress", policy)
}

// reach lists what apps must and must not reach. An entry is a protocol of apps/neighbor, a space and an address, in
// which # stands for the probe's token. The protocol tcp is sent as tcp-from.
type reach struct{ open, blocked []string }

// only returns the reach in which all other entries are blocked.
func only(all []string, open ...string) reach {
	return reach{open, slices.DeleteFunc(slices.Clone(all), func(e string) bool { return slices.Contains(open, e) })}
}

// trial is one probe of an entry.
type trial struct {
	attempt
	// evidence is what the targets record if the probe arrives, and before how often they already had.
	evidence string
	before   int
}

func (t trial) String() string { return t.name + " from " + t.from.name }

func (s *egressSite) newTrial(from *neighbor, entry string, open bool) trial {
	s.tokens++
	require.LessOrEqual(s, s.tokens, lastToken)
	t := trial{attempt: attempt{from: from, name: entry, token: fmt.Sprint(s.tokens), open: open}}
	t.protocol, t.address, _ = strings.Cut(strings.ReplaceAll(entry, "#", t.token), " ")
	t.evidence = t.token
	switch {
	case t.protocol == "tcp":
		t.protocol = "tcp-from"
	case strings.HasPrefix(t.protocol, "dns"):
		t.evidence, _, _ = strings.Cut(t.address, "@")
	}
	t.before = s.targets.count(t.evidence)
	return t
}

// round sends all probes concurrently. It returns the open ones that got a response, and the blocked ones that got a
// response or arrived.
func (s *egressSite) round(r reach, from []*neighbor) (passed, leaked, sent []trial) {
	var attempts []attempt
	for _, app := range from {
		for i, entry := range slices.Concat(r.open, r.blocked) {
			t := s.newTrial(app, entry, i < len(r.open))
			sent, attempts = append(sent, t), append(attempts, t.attempt)
		}
	}
	answered := s.send(attempts)
	for _, t := range sent {
		switch ok := slices.Contains(answered, t.token); {
		case t.open && ok:
			passed = append(passed, t)
		case !t.open && (ok || s.targets.count(t.evidence) > t.before):
			leaked = append(leaked, t)
		}
	}
	return passed, leaked, sent
}

// repeat sends rounds until each open probe has succeeded since the last leak. If strict, a leak fails the test.
func (s *egressSite) repeat(phase string, r reach, from []*neighbor, strict bool) (blocked []trial) {
	s.Helper()
	succeeded := map[string]bool{}
	s.WaitWhile(moment, func() string {
		passed, leaked, sent := s.round(r, from)
		if len(leaked) > 0 {
			problem := fmt.Sprintf("%s, these are not blocked: %q", phase, leaked)
			require.False(s, strict, problem)
			clear(succeeded)
			return problem
		}
		for _, t := range passed {
			succeeded[t.String()] = true
		}
		var missing []trial
		for _, t := range sent {
			if !t.open {
				blocked = append(blocked, t)
			} else if !succeeded[t.String()] {
				missing = append(missing, t)
			}
		}
		if len(missing) > 0 {
			return fmt.Sprintf("%s, these are blocked: %q", phase, missing)
		}
		return ""
	})
	return blocked
}

// holds checks a reach that must already be in effect. The control app then reaches the blocked targets, which also
// shows that they have read all earlier packets.
func (s *egressSite) holds(phase string, r reach, from ...*neighbor) {
	s.Helper()
	s.holdsWith(s.control, phase, r, from...)
}

func (s *egressSite) holdsWith(control *neighbor, phase string, r reach, from ...*neighbor) {
	s.Helper()
	began := time.Now()
	blocked := s.repeat(phase, r, from, true)
	s.repeat(phase+" (control)", reach{open: r.blocked}, []*neighbor{control}, true)
	received := s.call(s.control, "received", nil)
	for _, t := range blocked {
		// The control has looked up the same names, except those with a token.
		if strings.Contains(t.evidence, t.token) {
			require.False(s, s.targets.count(t.evidence) > 0 || slices.Contains(received, t.token), "%s, %s arrived",
				phase, t)
		}
	}
	s.Logf("%s: %d open and %d blocked targets, in %s", phase, len(r.open), len(r.blocked), time.Since(began))
}

// becomes waits until a change has reached the agent, and then checks the reach.
func (s *egressSite) becomes(phase string, r reach, from ...*neighbor) {
	s.Helper()
	s.repeat(phase, r, from, false)
	s.holds(phase, r, from...)
}
