package enforcer

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/stretchr/testify/require"

	"kiosc/agent/firewall"
	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

const allowedPort, forbiddenPort = ":4000", ":4001"

// flood sends datagrams from the app to each address without a pause. The result ends it, and returns how many have
// arrived at each.
func (h *host) flood(addresses ...string) (arrived func() map[string]int) {
	var running sync.WaitGroup
	var mu sync.Mutex
	var done atomic.Bool
	counts := make(map[string]int)
	var sender net.PacketConn
	var err error
	h.in("app", func() { sender, err = net.ListenPacket("udp4", ":0") })
	require.NoError(h, err)
	sockets := []net.PacketConn{sender}
	for _, address := range addresses {
		var l net.PacketConn
		listen := func() { l, err = net.ListenPacket("udp4", address) }
		if strings.HasPrefix(address, "10.2.") {
			h.in("remote", listen)
		} else {
			listen()
		}
		require.NoError(h, err)
		sockets = append(sockets, l)
		running.Go(func() {
			for _, _, err := l.ReadFrom(make([]byte, 1)); err == nil; _, _, err = l.ReadFrom(make([]byte, 1)) {
				mu.Lock()
				counts[address]++
				mu.Unlock()
			}
		})
	}
	running.Go(func() {
		for ; !done.Load(); time.Sleep(100 * time.Microsecond) {
			for _, l := range sockets[1:] {
				sender.WriteTo([]byte{1}, l.LocalAddr())
			}
		}
	})
	return func() map[string]int {
		count := func() int { mu.Lock(); defer mu.Unlock(); return counts[addresses[0]] }
		before := count()
		require.Eventually(h, func() bool { return count() > before+20 }, moment, tick, "the first address is allowed")
		done.Store(true)
		for _, s := range sockets {
			s.Close()
		}
		running.Wait()
		delete(counts, addresses[0])
		return counts
	}
}

// restartNetworkd runs systemd-networkd with its defaults, until it has deleted a foreign rule and a foreign route.
func (h *host) restartNetworkd() {
	h.shell(`mkdir -p /run/systemd /etc/systemd; mount -t tmpfs none /run/systemd; mount -t tmpfs none /etc/systemd
		[ -e /sys/class/net/remote ] || mount -t sysfs -o ro sysfs /sys # read-only: networkd does not wait for udev
		mkdir /run/systemd/network
		printf '[Match]\nName=managed\n[Network]\nAddress=10.9.0.1/24\n' >/run/systemd/network/10-test.network
		chmod -R a+rX /run/systemd
		ip rule add priority 999 iif remote lookup 999; ip route add prohibit default table 999`)
	networkd := exec.Command("/lib/systemd/systemd-networkd")
	log, err := os.Create(filepath.Join(h.dir, "networkd.log"))
	require.NoError(h, err)
	defer log.Close()
	networkd.Stderr, networkd.Env = log, []string{"SYSTEMD_LOG_TARGET=console"}
	require.NoError(h, networkd.Start())
	defer networkd.Wait()
	defer networkd.Process.Kill()
	require.Eventually(h, func() bool { return strings.Contains(h.shell("cat "+log.Name()), "Enumeration completed") },
		3*moment, tick)
	// Without udev, it would configure an existing interface before it has listed the rules.
	h.shell("ip link add managed up type veth peer managed2; ip link set managed2 up")
	defer h.shell("ip link del managed")
	require.Eventually(h, func() bool {
		out := h.shell("ip rule; ip route show table all")
		return !strings.Contains(out, "lookup 999") && !strings.Contains(out, "table 999") &&
			strings.Contains(out, "local 10.9.0.1")
	}, 3*moment, tick)
}

// protectHost writes the rules that the agent adds to those of the policy.
func (h *host) protectHost() {
	n := network.Network
	n.Resolver = true
	require.NoError(h, h.cfg.Firewall.Apply(h.Context(), firewall.Rules{
		Networks: []firewall.Network{n},
		Nodes:    []netip.Addr{netip.MustParseAddr(manager)},
	}))
}

func TestReconfiguration_LetsNoPacketOut(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set(server + allowedPort + ", " + manager)
	h.protectHost()
	arrived := h.flood(server+allowedPort, server+forbiddenPort, other+allowedPort, manager+allowedPort,
		"10.1.0.1"+allowedPort)
	for range 2 {
		h.restartNetworkd()
		flushRuleset(t)
	}
	require.Empty(t, arrived())

	h.stop()
	arrived = h.flood(server+allowedPort, other+allowedPort)
	flushRuleset(t)
	h.restartNetworkd()
	require.Empty(t, arrived(), "without an agent")
}

func TestCopies_FollowTheRules(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set("*.example.test:443")
	h.protectHost()
	f := h.cfg.Firewall
	require.NoError(t, f.Isolate(t.Context(), firewall.Isolation{Networks: []firewall.Network{network.Network},
		Open: []string{"veth1"}}))
	require.NoError(t, f.Unguarded())
	h.lookup(nameOf(server))

	h.syncing.Lock() // no repair
	flushRuleset(t)
	require.True(t, h.reaches(server+":443"))
	require.False(t, h.reaches(server+":80"))
	var inbound error
	h.in("remote", func() { _, inbound = net.DialTimeout("tcp4", appAddr+":80", 300*time.Millisecond) })
	h.syncing.Unlock()
	require.ErrorContains(t, inbound, "timeout", "a packet that arrives is refused")

	h.set("open")
	require.NoError(t, f.Apply(t.Context(), firewall.Rules{}))
	require.NoError(t, f.Isolate(t.Context(), firewall.Isolation{}))
	tables, err := new(nftables.Conn).ListTables()
	require.NoError(t, err)
	for _, table := range tables {
		require.NotContains(t, table.Name, "kiosc")
	}
}

func TestCopies_FollowTheRulesAfterADuplicateJump(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	const duplicate = "iptables -w 5 -t mangle -A FORWARD -i br-+ -j KIOSC-node-FW"
	h.protectHost()
	h.shell(duplicate + "; " + duplicate)
	require.NoError(t, h.cfg.Firewall.Apply(t.Context(), firewall.Rules{Networks: []firewall.Network{network.Network}}))
	require.True(t, h.reaches(manager+":443"), "the address is no longer protected")

	h.shell(duplicate)
	require.NoError(t, h.cfg.Firewall.Apply(t.Context(), firewall.Rules{}))
	require.NotContains(t, h.shell("iptables -w 5 -t mangle -S"), "KIOSC-")
}

func TestUpgrade_ReplacesTheRoutingRulesWithoutAGap(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set(server)
	h.stop()
	table := strings.Fields(h.shell("ip rule show priority 10 | sed 's/.*lookup//'"))[0]
	// The rules of the previous release. The second round is an upgrade after a rollback, which leaves both kinds.
	for _, first := range []string{"del", "show"} {
		h.shell(fmt.Sprintf(`for v in -4 -6; do
				ip $v rule %s priority 10; ip $v rule add priority 10 iif %s lookup %s
				ip $v route replace prohibit default metric 2 table %[3]s proto boot
			done; ip route replace throw %s metric 1 table %[3]s proto boot`, first, bridge, table, server))
		flushRuleset(t)
		arrived := h.flood(server+allowedPort, other+allowedPort)
		h.start()
		h.stop()
		for line := range strings.Lines(h.shell("for v in -4 -6; do ip -d $v rule show priority 10; " +
			"ip $v route show table " + table + "; done")) {
			require.Contains(t, line, "proto kernel")
		}
		require.Empty(t, arrived())
	}
}

func TestWatch_ReportsOnlyForeignChanges(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set(server)
	h.protectHost()
	var damage, hostRules atomic.Int32
	var stalled sync.Mutex
	ctx, cancel := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		h.cfg.Firewall.Watch(ctx, firewall.Changes{
			Damage:    func() { damage.Add(1); stalled.Lock(); defer stalled.Unlock() },
			HostRules: func() { hostRules.Add(1) },
		})
	})
	await := func(n *atomic.Int32, least int32) {
		t.Helper()
		require.Eventually(t, func() bool { return n.Load() >= least }, moment, tick)
	}
	await(&damage, 2) // both subscriptions
	await(&hostRules, 1)

	h.set(other)
	require.NoError(t, h.cfg.Firewall.TestEgress())
	require.NoError(t, h.cfg.Firewall.Apply(ctx, firewall.Rules{Networks: []firewall.Network{network.Network}}))
	h.shell("iptables -A INPUT -p tcp --dport 1 -j DROP")
	await(&hostRules, 2)
	require.EqualValues(t, 2, damage.Load())

	for _, change := range []string{"iptables -t mangle -F", "ip rule del priority 10", "ip rule add priority 5 nop",
		"ip addr add 10.1.0.62/26 dev " + bridge} {
		before := damage.Load()
		h.shell(change)
		await(&damage, before+1)
	}

	// New routes are not reported, so only the overflow can be.
	h.stop()
	stalled.Lock()
	before := damage.Load()
	h.shell("ip rule del priority 5")
	await(&damage, before+1)
	h.shell(`for i in $(seq 0 29); do seq -f "route add throw 10.8.$i.%g table 7" 250; done | ip -batch -`)
	lost := damage.Load()
	stalled.Unlock()
	await(&damage, lost+1)
	lost = damage.Load()
	h.shell("ip rule add priority 5 nop")
	await(&damage, lost+1)
}

// probe returns the commands that open the blocked ports, after checking that a stand-in for the network agrees.
func (h *host) probe() string {
	h.Helper()
	ports := []firewall.HostPort{{Protocol: "tcp", Number: 8080}, {Protocol: "udp", Number: firewall.ResolverPort}}
	blocked, err := h.cfg.Firewall.Probe(h.Context(), network.Network, network.Subnet, ports)
	require.NoError(h, err)
	same, err := h.cfg.Firewall.Probe(h.Context(), firewall.Network{Gateway: netip.MustParseAddrPort("10.1.255.253:1")},
		netip.MustParsePrefix("10.1.255.252/30"), ports)
	require.NoError(h, err)
	require.Equal(h, blocked, same)
	require.NotContains(h, h.shell("ip link"), "vethk")
	commands, _ := firewall.AllowCommands(h.Context(), netip.MustParsePrefix("10.1.0.0/16"), blocked)
	return commands
}

func TestProbe_NamesTheCommandsThatOpenThePorts(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.set("none")
	h.protectHost()
	h.shell("iptables -t nat -A POSTROUTING -s 10.1.0.0/26 ! -o " + bridge + " -j MASQUERADE")
	require.Empty(t, h.probe())
	for _, c := range [][2]string{
		{"iptables -A INPUT -p tcp -j REJECT", "iptables -I INPUT -s 10.1.0.0/16 -p tcp --dport 8080 -j ACCEPT"},
		{"nft 'add table inet site; add chain inet site in { type filter hook input priority 0; policy drop; }'",
			"nft insert rule inet site in ip saddr 10.1.0.0/16 tcp dport 8080 accept && " +
				"nft insert rule inet site in ip saddr 10.1.0.0/16 udp dport 8053 accept"},
	} {
		h.shell(c[0])
		require.Equal(t, c[1], h.probe())
		h.shell(c[1])
		require.Empty(t, h.probe())
	}
	require.Empty(t, h.TakeBlocked())
	h.shell("ip link del app")
	require.Empty(t, h.probe(), "a bridge without containers")
}

func TestProbe_IgnoresOtherAgents(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	var probing sync.WaitGroup
	for _, node := range []string{"one", "two", "three"} {
		probing.Go(func() {
			for range 3 {
				blocked, err := firewall.New(node).Probe(t.Context(), network.Network, network.Subnet,
					[]firewall.HostPort{{Protocol: "udp", Number: firewall.ResolverPort}})
				if err != nil || len(blocked) > 0 {
					t.Errorf("agent %s: blocked %v, error %v", node, blocked, err)
				}
			}
		})
	}
	probing.Wait()
}

func TestBrokenNetwork_AffectsOnlyItsProject(t *testing.T) {
	h := onHost(t)
	if h == nil {
		return
	}
	h.stop()
	var warning msg.Text
	cfg := h.cfg
	cfg.Warn = func(topic string, text msg.Text) {
		if topic == "egress-network" {
			warning = text
		}
	}
	e := New(cfg)
	defer e.stop()
	e.ReportHost(nil, false)
	broken := Network{
		Network: firewall.Network{Bridge: "br-ba9876543210", Gateway: netip.MustParseAddrPort("10.1.0.65:8080")},
		Project: "q",
		Subnet:  netip.MustParsePrefix("10.1.0.64/26"),
	}
	h.shell("ip link add " + broken.Bridge + " up type bridge")
	broken.Mismatch = broken.Verify()
	e.SetPolicy("p", egress.Policy{Restricted: true})
	e.SetPolicy("q", egress.Policy{Restricted: true})
	start := func(project string) error { return e.Sync([]Network{broken, network}, netip.Addr.IsLoopback, project) }
	require.ErrorIs(t, start("q"), firewall.ErrMismatch)
	e.broken["q"] = breakage{since: time.Now().Add(-2 * patience)}
	require.NoError(t, start("p"))
	require.True(t, e.Status().Verified)
	require.Equal(t, []string{"q"}, e.Broken())
	require.Contains(t, warning.String(), "does not have the address 10.1.0.65")

	h.shell("ip addr add 10.1.0.65/26 dev " + broken.Bridge)
	broken.Mismatch = broken.Verify()
	require.NoError(t, start("q"))
	require.Empty(t, e.Broken())
	require.Empty(t, warning)
}
