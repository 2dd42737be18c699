// Package firewall blocks traffic from project containers to their Docker host, the managers, other Docker networks and
// link-local addresses such as a cloud metadata service. It also blocks connections to private instances, and writes
// the rules of egress policies.
//
// It owns chains in the mangle table that are named after the node, and the jumps to them. For a network with an egress
// policy, it also owns an nftables table, a routing rule and a routing table. It changes no other rule and inspects
// only packets from and to Docker bridges.
//
// Invariants:
//   - Packets between networks that it does not manage pass, as do responses on allowed connections.
//   - It only denies, so other firewalls may still drop what it allows. The mangle table precedes their rules and
//     Docker's, so their order and reloads do not matter.
//   - Each ruleset is replaced atomically.
//   - While the agent runs, its nftables rules have a copy that no other program can change or flush.
package firewall

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
)

// Network is a project's network on this host.
type Network struct {
	Bridge  string         // the interface that Docker has made for it
	Gateway netip.AddrPort // where its containers may fetch small files; port 0 if they may not
	// Resolver opens ResolverPort at the gateway.
	Resolver bool
}

// Rules say what is kept from whom.
type Rules struct {
	Networks []Network
	// Nodes are the addresses of managers and other Docker hosts, which containers can't reach at all.
	Nodes []netip.Addr
	// Bridged are the subnets of the host's Docker networks. Only Protects needs them; the rules match the bridges.
	Bridged []netip.Prefix
	// Allowed are reached although they are the host's, a manager's or link-local.
	Allowed []Endpoint
	// Mirrors are allowed only for one network, by its bridge. Each has a TCP port.
	Mirrors map[string][]Endpoint
}

// Endpoint is one or several addresses, at a port or at all of them.
type Endpoint struct {
	Prefix netip.Prefix
	Port   uint16 // 0 for all
}

// ParseEndpoint reads an IPv4 address or prefix, with a port or without: 192.0.2.7, 192.0.2.0/24 or 192.0.2.7:53.
func ParseEndpoint(text string) (p Endpoint, err error) {
	address, port, found := strings.Cut(text, ":")
	if found {
		n, err := strconv.ParseUint(port, 10, 16)
		if err != nil || n == 0 {
			return p, fmt.Errorf("the port in %q must be between 1 and 65535", text)
		}
		p.Port = uint16(n)
	}
	if !strings.Contains(address, "/") {
		address += "/32"
	}
	if p.Prefix, err = netip.ParsePrefix(address); err != nil || !p.Prefix.Addr().Is4() {
		return p, fmt.Errorf("%q is not an IPv4 address or prefix, with or without a port", text)
	}
	p.Prefix = p.Prefix.Masked()
	return p, nil
}

// Firewall has the rules of one node. Apply, Isolate and Restored are for one caller at a time, and so is Probe.
type Firewall struct {
	host, host6, isolation4, isolation6 ruleset
	copies                              *copies
	networks                            atomic.Pointer[[]Network] // of the last Apply
}

// common begins the names of all nodes' chains, idLength is how much of a node's id follows; names have 28 characters
// at most.
const (
	common   = "KIOSC-"
	idLength = 10
)

// New makes the guard of a node. Nothing is changed until Apply.
func New(node string) *Firewall {
	keep := func(r rune) rune {
		if r >= '0' && r <= '9' || r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' {
			return r
		}
		return -1
	}
	node = strings.Map(keep, node)
	prefix := common + node[:min(idLength, len(node))]
	held := new(copies)
	return &Firewall{
		copies:     held,
		host:       ruleset{layout: hostLayout, command: iptables, prefix: prefix, copies: held},
		host6:      ruleset{layout: hostLayout, command: ip6tables, prefix: prefix, copies: held},
		isolation4: ruleset{layout: isolationLayout, command: iptables, prefix: prefix, copies: held},
		isolation6: ruleset{layout: isolationLayout, command: ip6tables, prefix: prefix, copies: held},
	}
}

// The chains, by what follows the prefix: those that packets to the host and through it come to, and what is asked of
// those that came from a network of ours.
const (
	toHost, toHostRules   = "-IN", "-IN2"
	through, throughRules = "-FW", "-FW2"
)

var hostLayout = layout{
	chains:    []string{toHost, through, toHostRules, throughRules},
	jumps:     [][2]string{{"INPUT", toHost}, {"FORWARD", through}},
	direction: "-i",
}

// Apply writes the rules for packets from the networks, which also restores rules that were removed. Without networks,
// it removes the rules.
func (g *Firewall) Apply(ctx context.Context, r Rules) error {
	g.networks.Store(&r.Networks)
	var write4, write6 func(io.Writer, string)
	if len(r.Networks) > 0 {
		write4, write6 = r.write, r.writeIPv6
	}
	err := g.host.replace(ctx, write4)
	if hasIPv6() {
		err = cmp.Or(err, g.host6.replace(ctx, write6))
	}
	return err
}

// Restored reports whether Apply or Isolate has found rules missing or changed, since the last call.
func (g *Firewall) Restored() (restored bool) {
	for _, r := range []*ruleset{&g.host, &g.host6, &g.isolation4, &g.isolation6} {
		restored, r.restored = restored || r.restored, false
	}
	return restored
}

// Protects reports whether the rules block a remote address at all its ports.
func (r Rules) Protects(addr netip.Addr) bool {
	bridged := slices.ContainsFunc(r.Bridged, func(p netip.Prefix) bool { return p.Contains(addr) })
	return (bridged || addr.IsLinkLocalUnicast() || slices.Contains(r.Nodes, addr)) &&
		!slices.ContainsFunc(r.Allowed, func(p Endpoint) bool { return p.Prefix.Contains(addr) })
}

// linkLocal has the metadata services of clouds.
const linkLocal = "169.254.0.0/16"

func (r Rules) write(w io.Writer, prefix string) {
	writeReplies(w, prefix)
	for _, n := range r.Networks {
		const allow = "-A %s%s -i %s -d %s -p tcp --dport %d -j RETURN\n"
		if n.Gateway.Port() != 0 {
			fmt.Fprintf(w, allow, prefix, toHost, n.Bridge, n.Gateway.Addr(), n.Gateway.Port())
		}
		if n.Resolver {
			for _, protocol := range []string{"tcp", "udp"} {
				fmt.Fprintf(w, "-A %s%s -i %s -d %s -p %s --dport %d -j RETURN\n", prefix, toHost, n.Bridge,
					n.Gateway.Addr(), protocol, ResolverPort)
			}
		}
		for _, mirror := range r.Mirrors[n.Bridge] {
			fmt.Fprintf(w, allow, prefix, toHost, n.Bridge, mirror.Prefix, mirror.Port)
			fmt.Fprintf(w, allow, prefix, through, n.Bridge, mirror.Prefix, mirror.Port)
		}
		n.writeJumps(w, prefix)
	}
	for _, suffix := range []string{toHostRules, throughRules} {
		for _, p := range r.Allowed {
			if p.Port == 0 {
				fmt.Fprintf(w, "-A %s%s -d %s -j RETURN\n", prefix, suffix, p.Prefix)
				continue
			}
			for _, protocol := range []string{"tcp", "udp"} {
				fmt.Fprintf(w, "-A %s%s -d %s -p %s --dport %d -j RETURN\n", prefix, suffix, p.Prefix, protocol,
					p.Port)
			}
		}
	}
	fmt.Fprintf(w, "-A %s%s -d %s -j DROP\n", prefix, throughRules, linkLocal)
	r.writeDrops(w, prefix, netip.Addr.Is4)
}

// writeIPv6 is needed although project networks have no IPv6 subnet, because some Docker versions leave containers a
// link-local address.
func (r Rules) writeIPv6(w io.Writer, prefix string) {
	writeReplies(w, prefix)
	for _, n := range r.Networks {
		n.writeJumps(w, prefix)
	}
	for _, kind := range []int{neighborSolicitation, neighborAdvertisement} {
		fmt.Fprintf(w, "-A %s%s -p ipv6-icmp --icmpv6-type %d -j RETURN\n", prefix, toHostRules, kind)
	}
	r.writeDrops(w, prefix, netip.Addr.Is6)
}

func writeReplies(w io.Writer, prefix string) {
	for _, suffix := range []string{toHost, through} {
		fmt.Fprintf(w, "-A %s%s -m conntrack --ctstate ESTABLISHED,RELATED --ctdir REPLY -j RETURN\n", prefix, suffix)
	}
}

func (n Network) writeJumps(w io.Writer, prefix string) {
	fmt.Fprintf(w, "-A %s%s -i %s -o %[3]s -j RETURN\n", prefix, through, n.Bridge)
	for _, chain := range [][2]string{{toHost, toHostRules}, {through, throughRules}} {
		fmt.Fprintf(w, "-A %s%s -i %s -j %s%s\n", prefix, chain[0], n.Bridge, prefix, chain[1])
	}
}

func (r Rules) writeDrops(w io.Writer, prefix string, inFamily func(netip.Addr) bool) {
	fmt.Fprintf(w, "-A %s%s -j DROP\n", prefix, toHostRules)
	for _, node := range r.Nodes {
		if inFamily(node) {
			fmt.Fprintf(w, "-A %s%s -d %s -j DROP\n", prefix, throughRules, node)
		}
	}
	// Docker separates its networks too, but briefly removes its rule whenever it creates one.
	for _, bridges := range []string{"br-+", "docker0"} {
		fmt.Fprintf(w, "-A %s%s -o %s -j DROP\n", prefix, throughRules, bridges)
	}
}
