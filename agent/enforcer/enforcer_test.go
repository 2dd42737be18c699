package enforcer

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/wire"
)

func TestName_OpensItsAddressAtItsPort(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	require.True(t, h.reaches(server+":443"))
	h.set("*.example.test:443")
	h.Observe(&wire.Observed{Container: "instance", DockerID: "id", IP: appAddr})
	require.False(t, h.reaches(server+":443"))
	require.Equal(t, dns.RcodeSuccess, h.lookup(nameOf(server)))
	require.True(t, h.reaches(server+":443"))
	_, err := h.dial(server + ":80")
	require.ErrorIs(t, err, syscall.ECONNREFUSED)
	require.Equal(t, dns.RcodeSuccess, h.lookup(nameOf(manager)))
	require.False(t, h.reaches(manager+":443"))
	require.Equal(t, dns.RcodeNameError, h.lookup("secret.evil.test"))
	require.Equal(t, dns.RcodeNameError, h.lookup("secret.evil.test.corp.test"))

	var blocked []egress.Destination
	require.Eventually(t, func() bool {
		for _, b := range h.TakeBlocked() {
			if b.Instance == "instance" {
				blocked = append(blocked, b.Destination)
			}
		}
		return len(blocked) >= 4
	}, moment, tick)
	require.Subset(t, blocked, []egress.Destination{
		{Host: nameOf(server), Protocol: egress.TCP, Port: 80},
		{Host: nameOf(manager), Protocol: egress.TCP, Port: 443, Protected: true},
		{Host: "secret.evil.test", Protocol: egress.DNS},
	})
	require.Len(t, blocked, 4)

	h.set("open")
	require.True(t, h.reaches(manager+":80"))
	require.NotContains(t, h.shell("ip rule; ip -6 rule; ip route show table all"), "prohibit")
	require.Zero(t, h.restored.Load())
}

func TestResolver_ForwardsOnlyNameAndType(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set("*.example.test, 10.0.0.0/8")
	for _, transport := range []string{"udp4", "tcp4"} {
		query := new(dns.Msg).SetQuestion("10-2-0-7.eXaMpLe.test.", dns.TypeA).SetEdns0(4096, true)
		query.IsEdns0().Option = []dns.EDNS0{&dns.EDNS0_LOCAL{Code: dns.EDNS0LOCALSTART, Data: []byte("secret")}}
		answer := h.ask(transport, query).Answer
		require.Len(t, answer, 1)
		require.EqualValues(t, maxTTL, answer[0].Header().Ttl)
		for _, name := range []string{"secret.test.", "example.test.", `secret\.example.test.`,
			"a.example.test.secret."} {
			response := h.ask(transport, new(dns.Msg).SetQuestion(name, dns.TypeTXT))
			require.Equal(t, dns.RcodeNameError, response.Rcode, name)
		}
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	require.Len(t, h.queries, 2)
	for _, query := range h.queries {
		require.Equal(t, nameOf(server)+".", query.Question[0].Name)
		require.Empty(t, query.IsEdns0().Option)
	}
}

func TestTightening_ResetsOnlyForbiddenConnections(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set(nameOf(server) + ", " + other)
	h.lookup(nameOf(server))
	kept, err := h.dial(server + ":443")
	require.NoError(t, err)
	for _, address := range []string{server + ":80", other + ":443"} {
		h.set(nameOf(server) + ", " + other)
		conn, err := h.dial(address)
		require.NoError(t, err)
		require.NoError(t, echo(conn))
		h.set(nameOf(server) + ":443")
		require.ErrorIs(t, echo(conn), syscall.ECONNRESET, address)
	}
	h.stop()
	require.NoError(t, echo(kept))
	h.start()
	require.NoError(t, echo(kept))
	require.Zero(t, h.restored.Load())
}

func flushRuleset(t *testing.T) {
	conn := new(nftables.Conn)
	conn.FlushRuleset()
	require.NoError(t, conn.Flush())
}

func TestRemovedRules_OpenNothingAndAreRestored(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set(server)
	removals := []func(){
		func() { flushRuleset(t) },
		func() { h.shell("ip rule del priority 10") },
		func() { h.shell("ip -6 rule del priority 10") },
	}
	for i, remove := range removals {
		h.stop()
		remove()
		require.False(t, h.reaches(other+":443"))
		require.True(t, h.reaches(server+":443"))
		h.start()
		require.EqualValues(t, 2*i+1, h.restored.Load())
		remove()
		require.Eventually(t, func() bool { return int(h.restored.Load()) == 2*i+2 }, moment, tick)
	}
	h.stop()
	removals[0]()
	removals[1]()
	require.True(t, h.reaches(other+":443"), "the control")
}

func TestPrecedingRoute_FailsTheStart(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.ReportHost(nil, false)
	require.Equal(t, wire.EgressStatus{Verified: true}, h.Status())
	h.shell("ip rule add priority 5 lookup main")
	h.SetPolicy("p", egress.Policy{Restricted: true})
	require.ErrorIs(t, h.Sync([]Network{network}, netip.Addr.IsLoopback, "p"), firewall.ErrIneffective)
	require.False(t, h.Status().Verified)
	require.False(t, h.reaches(server+":443"))
	h.shell("ip rule del priority 5")
	require.Eventually(t, func() bool { return h.Status().Verified }, moment, tick)
}

func TestLostFile_KeepsTheNetworkClosed(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set(server)
	h.stop()
	require.NoError(t, os.WriteFile(filepath.Join(h.dir, policyFile), []byte("{"), 0o600))
	h.start()
	require.False(t, h.reaches(other+":443"))
	require.False(t, h.reaches(server+":443"))
	h.set(server)
	require.True(t, h.reaches(server+":443"))

	h.shell("ip link del " + bridge)
	require.NoError(t, h.Sync(nil, netip.Addr.IsLoopback, ""))
	require.Eventually(t, func() bool {
		left, err := firewall.EgressBridges()
		return err == nil && len(left) == 0
	}, moment, tick)
}

func TestLeases_ExpireUnlessInUse(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set("*.example.test")
	h.lookup(nameOf(server))
	h.lookup(nameOf(other))
	conn, err := h.dial(server + ":443")
	require.NoError(t, err)
	g := h.guard(bridge)
	g.mu.Lock()
	g.leases[0].Until, g.leases[1].Until, g.reviewed = time.Now(), time.Now(), time.Time{}
	g.mu.Unlock()
	require.Eventually(t, func() bool { return !strings.Contains(h.shell("ip route show table all"), other) },
		moment, tick)
	require.False(t, h.reaches(other+":443"))
	require.NoError(t, echo(conn))
}

func TestLargestPolicy_WithTooManyLeases(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	var rules []string
	for i := range egress.MaxRules {
		rules = append(rules, fmt.Sprintf("*.example.test:%d", 443+i))
	}
	h.set(strings.Join(rules, ","))
	g := h.guard(bridge)
	for i := range maxLeases + maxLeases/4 {
		addr := netip.AddrFrom4([4]byte{10, 2, byte(1 + i>>8), byte(i)})
		g.lease(nameOf(addr.String()), []netip.Addr{addr}, time.Now())
	}
	h.apply()
	require.Equal(t, dns.RcodeSuccess, h.lookup(nameOf(server)))
	require.True(t, h.reaches(server+":443"))
	require.True(t, h.reaches("10.2.5.1:443"))
	require.False(t, h.reaches("10.2.1.1:443"), "the oldest leases are dropped")
}

func TestBlocked_OfAnInstanceThatExitsImmediately(t *testing.T) {
	e := New(Config{Dir: t.TempDir()})
	from := netip.MustParseAddr(appAddr)
	e.Observe(&wire.Observed{Container: "earlier", DockerID: "1", IP: appAddr})
	e.Observe(&wire.Observed{Container: "earlier", DockerID: "1"})
	e.Starting("p", "brief")
	e.Starting("q", "unrelated")
	for i := range 1000 {
		e.blocked.add("p", from, egress.Destination{Host: server, Protocol: egress.TCP, Port: uint16(1 + i%100)})
	}
	blocked := e.TakeBlocked()
	require.Len(t, blocked, maxPerSource)
	require.Equal(t, wire.Blocked{Instance: "brief", Count: 10,
		Destination: egress.Destination{Host: server, Protocol: egress.TCP, Port: 1}}, blocked[0])
	require.Empty(t, e.TakeBlocked())
}

func TestBlocked_OneProjectLeavesRoomForOthers(t *testing.T) {
	e := New(Config{Dir: t.TempDir()})
	e.Starting("quiet", "instance")
	for i := range 60 * maxPerSource {
		from := netip.AddrFrom4([4]byte{10, 1, 1, byte(i / maxPerSource)})
		e.blocked.add("noisy", from, egress.Destination{Host: server, Protocol: egress.TCP, Port: uint16(1 + i)})
	}
	e.blocked.add("quiet", netip.MustParseAddr(appAddr), egress.Destination{Host: "a.test", Protocol: egress.DNS})
	require.Len(t, e.TakeBlocked(), 1)
}

func TestReusedSubnet_HasAResolverAtItsFirstStart(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set("none")
	next := network
	next.Bridge, next.Project = "br-ba9876543210", "q"
	h.shell("ip link del " + bridge + "; ip link add " + next.Bridge + " up type bridge; ip addr add 10.1.0.1/26 dev " +
		next.Bridge)
	h.SetPolicy("q", egress.Policy{Restricted: true})
	require.NoError(t, h.Sync([]Network{next}, netip.Addr.IsLoopback, "q"))
	require.True(t, h.Resolves(next.Bridge))
}

func TestLookups_DoNotDisableTheRoutingCheck(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set("*.example.test")
	for _, probe := range []string{"192.0.0.8", "203.0.113.255", "240.0.0.1"} {
		h.lookup(nameOf(probe))
	}
	h.shell("ip rule del priority 10")
	h.apply()
	require.EqualValues(t, 1, h.restored.Load())
}

func TestDisabledIPv6_IsNoObstacle(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.stop()
	h.shell("echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6")
	h.start()
	h.set(server + ", 2001:db8::/32")
	require.True(t, h.reaches(server+":443"))
	require.False(t, h.reaches(other+":443"))
}

func TestInterruptedWrite_IsNoDamage(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	f, rules := firewall.New("node"), firewall.Rules{Networks: []firewall.Network{network.Network}}
	require.NoError(t, f.Apply(t.Context(), rules))
	// As if the start were canceled after the kernel has taken the rules.
	wrapper := filepath.Join(h.dir, "iptables-restore")
	script := "#!/bin/sh\n" + strings.TrimSpace(h.shell("command -v iptables-restore")) + " \"$@\"\nexit 1\n"
	require.NoError(t, os.WriteFile(wrapper, []byte(script), 0o700))
	require.NoError(t, os.Setenv("PATH", h.dir+":"+os.Getenv("PATH")))
	rules.Nodes = []netip.Addr{netip.MustParseAddr(manager)}
	require.Error(t, f.Apply(t.Context(), rules))
	require.NoError(t, os.Remove(wrapper))
	require.NoError(t, f.Apply(t.Context(), rules))
	require.False(t, f.Restored())
}

func TestPrecedingRule_DisqualifiesTheHost(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.shell("ip route del default") // the lookup of a probe then passes every other rule
	h.ReportHost(nil, false)
	h.set("none")
	for rule, named := range map[string]string{
		"rule %s priority 5 lookup main":                      `"5: from all lookup main" (see ip rule)`,
		"rule %s priority 9 to 10.2.0.0/16 lookup 52":         `"9: from all to 10.2.0.0/16 lookup 52"`,
		"-6 rule %s priority 5 to fd00::/8 lookup 1000":       `"5: from all to fd00::/8 lookup 1000" (see ip -6 rule)`,
		"rule %s priority 10 to 10.2.0.0/16 lookup main":      `"10: from all to`,
		"rule %s priority 5 from 10.0.0.0/8 lookup main":      `"5: from 10.0.0.0/8 lookup main"`,
		"rule %s priority 5 not iif lo lookup main":           `"5: not from all iif lo`,
		"rule %s priority 5 not from 10.1.0.0/30 lookup main": `"5: not from 10.1.0.0/30`,
		"rule %s priority 5 iif " + bridge + " lookup main":   "iif " + bridge,
		"rule %s priority 5 fwmark 7 lookup main":             "fwmark 0x7",
		"rule %s priority 5 ipproto tcp dport 22 lookup main": `"5: from all`,
		"rule %s priority 5 to 10.2.0.0/16 goto 32766":        "goto 32766",
	} {
		h.shell("ip " + fmt.Sprintf(rule, "add"))
		require.ErrorContains(t, h.Sync([]Network{network}, netip.Addr.IsLoopback, "p"), named, rule)
		require.False(t, h.Status().Verified, rule)
		h.shell("ip " + fmt.Sprintf(rule, "del"))
		h.apply()
		require.True(t, h.Status().Verified, rule)
	}

	// An agent that starts without any network reports a rule for its future ones.
	h.shell("ip rule add priority 5 from 10.171.3.0/24 lookup main")
	e := New(Config{Dir: t.TempDir(), Firewall: firewall.New("other"), Pool: netip.MustParsePrefix("10.171.0.0/16"),
		Warn: h.cfg.Warn, Logger: h.cfg.Logger})
	defer e.stop()
	e.ReportHost(nil, false)
	require.NoError(t, e.Sync(nil, netip.Addr.IsLoopback, ""))
	require.Contains(t, e.Status().Problem.String(), `"5: from 10.171.3.0/24 lookup main"`)
}

func TestHarmlessRules_LeaveTheHostVerified(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	for _, rule := range []string{"iif lo lookup main", "iif remote lookup main", "oif remote lookup main",
		"from 10.3.0.1 lookup main", "not from 10.0.0.0/8 lookup main", "uidrange 1000-2000 lookup main", "l3mdev",
		"lookup local", "to 10.9.0.0/16 prohibit", "to 10.9.0.0/16 blackhole", "nop", "goto 10"} {
		h.shell("ip rule add priority 5 " + rule)
	}
	h.shell("ip -6 rule add priority 5 from 2001:db8::/32 lookup main; ip rule add priority 11 lookup main")
	h.ReportHost(nil, false)
	h.set(server)
	require.True(t, h.Status().Verified)
	h.stop()
	flushRuleset(t)
	require.True(t, h.reaches(server+":443"))
	require.False(t, h.reaches(other+":443"), "the routes alone still block")
}

func TestBlocked_OtherDockerNetworksAreProtected(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.stop()
	h.shell("ip link add br-other up type bridge; ip addr add 10.4.0.1/24 dev br-other")
	bridged, err := firewall.BridgedSubnets()
	require.NoError(t, err)
	cfg := h.cfg
	cfg.Pool = netip.MustParsePrefix("10.1.0.0/16")
	e := New(cfg)
	defer e.stop()
	e.SetPolicy("p", egress.Policy{Restricted: true})
	e.Observe(&wire.Observed{Container: "instance", DockerID: "id", IP: appAddr})
	require.NoError(t, e.Sync([]Network{network}, firewall.Rules{Bridged: bridged}.Protects, "p"))

	want := map[string]bool{"10.4.0.2": true, "10.1.7.2": true, server: false}
	for addr := range want {
		require.False(t, h.reaches(addr+":80"))
	}
	got := make(map[string]bool)
	require.Eventually(t, func() bool {
		for _, b := range e.TakeBlocked() {
			got[b.Destination.Host] = b.Destination.Protected
		}
		return len(got) == len(want)
	}, moment, tick)
	require.Equal(t, want, got)
}
