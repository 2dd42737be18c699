package firewall

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"kiosc/cluster/egress"
	"kiosc/cluster/msg"
)

// ResolverPort is where the agent answers DNS queries, at a network's gateway. Port 53 would need a capability, and may
// belong to the host's own resolver.
const ResolverPort = 8053

// Egress is the egress policy of one network. Two independent mechanisms enforce it, so that removing either opens
// nothing: an nftables table rejects packets, and a routing table has routes only to allowed addresses.
type Egress struct {
	Network
	// Firewall holds the copy of the table.
	Firewall *Firewall
	Subnet   netip.Prefix
	// Restricted is false for an open network whose containers still use the agent's resolver.
	Restricted bool
	Rules      []egress.Rule
	// LogGroup is the NFLOG group that receives rejected packets.
	LogGroup uint16
}

// Grant opens an IPv4 address that an allowed name has resolved to, at the ports of that name's rule.
type Grant struct {
	Addr  netip.Addr
	Ports egress.Ports
}

// Write replaces the network's rules and routes. Each mechanism is written even if the other fails.
func (e *Egress) Write(grants []Grant) error {
	err := e.writeTable(grants)
	if err == nil {
		e.copyTable(grants)
	}
	if !e.Restricted {
		return explain(cmp.Or(err, removeRoutes(e.Bridge)))
	}
	return explain(cmp.Or(err, writeRoutes(e.Bridge, e.routes(grants))))
}

// Add opens more addresses after Write.
func (e *Egress) Add(grants []Grant) error {
	if err := e.addElements(grants); err != nil {
		return explain(err)
	}
	e.Firewall.copies.add(copyOf(e.Bridge), e.sets(grants))
	return explain(allowRoutes(e.Bridge, prefixesOf(grants)))
}

// RetryCopy writes the copy of an intact table if it is missing. It takes the grants of Write and Add.
func (e *Egress) RetryCopy(granted map[Grant]bool) {
	if e.Firewall.copies.due(copyOf(e.Bridge)) {
		e.copyTable(slices.Collect(maps.Keys(granted)))
	}
}

// Intact reports whether the kernel has all the rules, and refuses to route a packet that the policy does not allow.
func (e *Egress) Intact(grants []Grant) (bool, error) {
	intact, err := e.hasTable()
	intact = intact && !e.Firewall.copies.outdated(copyOf(e.Bridge))
	if intact && e.Restricted {
		intact, err = refusesRoutes(e.Bridge, e.Gateway.Addr().Next(), e.routes(grants))
	}
	return intact, explain(err)
}

// Allows reports whether the rules pass a packet to a destination outside the network.
func (e *Egress) Allows(granted map[Grant]bool, to netip.AddrPort) bool {
	return !e.Restricted || to.Port() != egress.DNSPort && slices.ContainsFunc(e.Rules, func(r egress.Rule) bool {
		return r.Ports.Contains(to.Port()) && (r.Prefix.Contains(to.Addr()) || granted[Grant{to.Addr(), r.Ports}])
	})
}

func (e *Egress) routes(grants []Grant) []netip.Prefix {
	allowed := prefixesOf(grants)
	for _, r := range e.Rules {
		if r.Prefix.IsValid() {
			allowed = append(allowed, r.Prefix)
		}
	}
	return allowed
}

func prefixesOf(grants []Grant) (list []netip.Prefix) {
	for _, g := range grants {
		list = append(list, single(g.Addr))
	}
	slices.SortFunc(list, netip.Prefix.Compare)
	return slices.Compact(list)
}

// RemoveEgress opens a network.
func (g *Firewall) RemoveEgress(bridge string) error {
	g.copies.remove(copyOf(bridge))
	return explain(cmp.Or(removeTable(bridge), removeRoutes(bridge)))
}

// EgressBridges lists the Docker bridges that have rules or routes from any agent, and whether they are restricted.
func EgressBridges() (restricted map[string]bool, err error) {
	restricted, err = tableBridges()
	if err != nil {
		return nil, explain(err)
	}
	routed, err := routedBridges()
	for _, bridge := range routed {
		restricted[bridge] = true
	}
	for name := range restricted {
		if !strings.HasPrefix(name, "br-") {
			delete(restricted, name)
		}
	}
	return restricted, explain(err)
}

// BridgedSubnets returns the IPv4 subnets of the bridges that Rules closes to the containers of other networks.
func BridgedSubnets() (subnets []netip.Prefix, _ error) {
	addrs, err := dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_V4) })
	for _, a := range addrs {
		if strings.HasPrefix(a.Label, "br-") || a.Label == "docker0" {
			subnets = append(subnets, prefixOf(a.IPNet).Masked())
		}
	}
	return subnets, wrap(err, "listing the host's addresses")
}

// CopiedBridges lists the Docker bridges whose table has a copy, which remains if another program deletes the table.
func (g *Firewall) CopiedBridges() (bridges []string) {
	g.copies.mu.Lock()
	defer g.copies.mu.Unlock()
	for table := range g.copies.state {
		if bridge := strings.TrimPrefix(table.Name, copyPrefix); strings.HasPrefix(bridge, "br-") {
			bridges = append(bridges, bridge)
		}
	}
	return bridges
}

// Gone reports whether an interface is known not to exist.
func Gone(name string) bool {
	all, err := net.Interfaces()
	return err == nil && !slices.ContainsFunc(all, func(i net.Interface) bool { return i.Name == name })
}

// TestEgress checks that the kernel accepts every kind of rule and route, for an interface that does not exist.
func (g *Firewall) TestEgress() error {
	addr := netip.MustParseAddr("192.0.2.1")
	https := egress.Ports{First: 443, Last: 443}
	e := Egress{
		Network:    Network{Bridge: g.testBridge(), Gateway: netip.AddrPortFrom(addr, 1)},
		Firewall:   g,
		Subnet:     netip.PrefixFrom(addr, 24).Masked(),
		Restricted: true,
		Rules:      []egress.Rule{{Name: "example.org", Ports: https}, {Prefix: netip.MustParsePrefix("2001:db8::/32")}},
	}
	err := e.Write([]Grant{{addr, https}})
	if err == nil {
		var intact bool
		if intact, err = e.hasTable(); err == nil && !intact {
			err = ErrIneffective
		}
	}
	return cmp.Or(err, g.RemoveEgress(e.Bridge))
}

func (g *Firewall) testBridge() string { return "test-" + strings.TrimPrefix(g.host.prefix, common) }

// ErrIneffective means that the rules were accepted, but are not in force.
var ErrIneffective = msg.Error("another program removes the agent's rules, or has a routing rule that precedes them")

// explain reduces the kernel's response to a batch, which has an error for each message, to the first.
func explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrPermission):
		return ErrNotAllowed
	}
	first, _, _ := strings.Cut(err.Error(), "\n")
	return msg.Error(msg.New("the kernel rejected the rules (%s); egress policies need Linux 5.9 with nftables and "+
		"policy routing", first), err)
}

func wrap(err error, doing string) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", doing, err)
}
