// Package firewall blocks traffic from project containers to their Docker host, the managers, other Docker networks and
// link-local addresses such as a cloud metadata service. It also blocks connections to private instances.
//
// It owns chains in the mangle table that are named after the node, and the jumps to them. It changes no other rule
// and inspects only packets from and to Docker bridges.
//
// Invariants:
//   - Packets between networks that it does not manage pass, as do responses on allowed connections.
//   - It only denies, so other firewalls may still drop what it allows. The mangle table precedes their rules and
//     Docker's, so their order and reloads do not matter.
//   - Each ruleset is replaced atomically.
package firewall

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"strconv"
	"strings"
)

// Network is a project's network on this host.
type Network struct {
	Bridge  string         // the interface that Docker has made for it
	Gateway netip.AddrPort // where its containers may fetch small files; port 0 if they may not
}

// Rules say what is kept from whom.
type Rules struct {
	Networks []Network
	// Managers are addresses that containers can't reach at all.
	Managers []netip.Addr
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

// Firewall has the rules of one node. Its methods are for one caller at a time.
type Firewall struct {
	host, isolation4, isolation6 ruleset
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
	return &Firewall{
		host:       ruleset{layout: hostLayout, command: iptables, prefix: prefix},
		isolation4: ruleset{layout: isolationLayout, command: iptables, prefix: prefix},
		isolation6: ruleset{layout: isolationLayout, command: ip6tables, prefix: prefix},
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
	if len(r.Networks) == 0 {
		return g.host.replace(ctx, nil)
	}
	return g.host.replace(ctx, r.write)
}

// linkLocal has the metadata services of clouds.
const linkLocal = "169.254.0.0/16"

func (r Rules) write(w io.Writer, prefix string) {
	for _, suffix := range []string{toHost, through} {
		fmt.Fprintf(w, "-A %s%s -m conntrack --ctstate ESTABLISHED,RELATED --ctdir REPLY -j RETURN\n", prefix, suffix)
	}
	for _, n := range r.Networks {
		const allow = "-A %s%s -i %s -d %s -p tcp --dport %d -j RETURN\n"
		if n.Gateway.Port() != 0 {
			fmt.Fprintf(w, allow, prefix, toHost, n.Bridge, n.Gateway.Addr(), n.Gateway.Port())
		}
		for _, mirror := range r.Mirrors[n.Bridge] {
			fmt.Fprintf(w, allow, prefix, toHost, n.Bridge, mirror.Prefix, mirror.Port)
			fmt.Fprintf(w, allow, prefix, through, n.Bridge, mirror.Prefix, mirror.Port)
		}
		fmt.Fprintf(w, "-A %s%s -i %s -o %[3]s -j RETURN\n", prefix, through, n.Bridge)
		for _, chain := range [][2]string{{toHost, toHostRules}, {through, throughRules}} {
			fmt.Fprintf(w, "-A %s%s -i %s -j %s%s\n", prefix, chain[0], n.Bridge, prefix, chain[1])
		}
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
	fmt.Fprintf(w, "-A %s%s -j DROP\n-A %s%s -d %s -j DROP\n", prefix, toHostRules, prefix, throughRules, linkLocal)
	for _, m := range r.Managers {
		fmt.Fprintf(w, "-A %s%s -d %s -j DROP\n", prefix, throughRules, m)
	}
	// Docker separates its networks too, but briefly removes its rule whenever it creates one.
	for _, bridges := range []string{"br-+", "docker0"} {
		fmt.Fprintf(w, "-A %s%s -o %s -j DROP\n", prefix, throughRules, bridges)
	}
}
