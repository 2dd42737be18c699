package firewall

import (
	"errors"
	"hash/crc32"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// A restricted network's packets are looked up in a routing table of its own. Its default route prohibits them, and a
// throw route passes each allowed prefix on to the host's tables. Packet marks would be simpler, but reverse path
// filters ignore them and would drop all responses.
const (
	// rulePriority precedes the rules of VPNs, and follows only the host's own addresses.
	rulePriority = 10
	// An allowed default route takes precedence over the prohibition.
	allowMetric, prohibitMetric = 1, 2
	// firstRoutingTable is far above the numbers that administrators choose.
	firstRoutingTable = 1 << 30
	// keptProtocol marks the rules and routes as the kernel's. systemd-networkd deletes all others that it has not
	// configured, whenever it configures an interface.
	keptProtocol = unix.RTPROT_KERNEL
)

func routingTable(bridge string) int {
	return int(crc32.ChecksumIEEE([]byte(bridge))>>2 | firstRoutingTable)
}

// families maps the enabled IP versions to their default routes.
func families() map[int]netip.Prefix {
	all := map[int]netip.Prefix{unix.AF_INET: netip.PrefixFrom(netip.IPv4Unspecified(), 0)}
	if hasIPv6() {
		all[unix.AF_INET6] = netip.PrefixFrom(netip.IPv6Unspecified(), 0)
	}
	return all
}

func routingRule(bridge string, family int) *netlink.Rule {
	r := netlink.NewRule()
	r.Family, r.Priority, r.IifName, r.Table = family, rulePriority, bridge, routingTable(bridge)
	return r
}

func route(bridge string, to netip.Prefix, kind, metric int) *netlink.Route {
	return &netlink.Route{
		Table:    routingTable(bridge),
		Dst:      &net.IPNet{IP: to.Addr().AsSlice(), Mask: net.CIDRMask(to.Bits(), to.Addr().BitLen())},
		Type:     kind,
		Priority: metric,
	}
}

func prefixOf(n *net.IPNet) netip.Prefix {
	addr, _ := netip.AddrFromSlice(n.IP)
	bits, _ := n.Mask.Size()
	return netip.PrefixFrom(addr.Unmap(), bits)
}

// writeRoutes never interrupts the route to an address that stays allowed.
func writeRoutes(bridge string, allowed []netip.Prefix) error {
	if err := allowRoutes(bridge, allowed); err != nil {
		return err
	}
	for family, all := range families() {
		err := replaceRoute(route(bridge, all, unix.RTN_PROHIBIT, prohibitMetric))
		if err == nil {
			err = writeRule(bridge, family)
		}
		if err != nil {
			return wrap(err, "writing the routing rule")
		}
	}
	return deleteRoutes(bridge, func(to netip.Prefix, r netlink.Route) bool {
		return r.Type == unix.RTN_PROHIBIT || r.Type == unix.RTN_THROW && slices.Contains(allowed, to)
	})
}

func replaceRoute(r *netlink.Route) error {
	r.Protocol = keptProtocol
	return netlink.RouteReplace(r)
}

// writeRule also replaces the rule of an older agent, which has no protocol. The kernel cannot select that one, and
// deletes the first that matches otherwise. So a rule is deleted only while there are two.
func writeRule(bridge string, family int) error {
	kept := routingRule(bridge, family)
	kept.Protocol = keptProtocol
	for range dumpAttempts {
		if err := ignore(netlink.RuleAdd(kept), unix.EEXIST); err != nil {
			return err
		}
		rules, err := hostRules(family)
		rules = slices.DeleteFunc(rules, func(r hostRule) bool {
			return r.number(unix.FRA_PRIORITY) != rulePriority || r.tableID() != kept.Table
		})
		if err != nil || len(rules) < 2 {
			return err
		}
		if err := ignore(netlink.RuleDel(routingRule(bridge, family)), unix.ENOENT); err != nil {
			return err
		}
	}
	return ErrIneffective
}

func allowRoutes(bridge string, allowed []netip.Prefix) error {
	ipv6 := hasIPv6()
	for _, to := range allowed {
		if to.Addr().Is6() && !ipv6 {
			continue
		}
		if err := replaceRoute(route(bridge, to, unix.RTN_THROW, allowMetric)); err != nil {
			return wrap(err, "adding a route")
		}
	}
	return nil
}

func deleteRoutes(bridge string, keep func(netip.Prefix, netlink.Route) bool) error {
	for family := range families() {
		routes, err := dump(func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &netlink.Route{Table: routingTable(bridge)}, netlink.RT_FILTER_TABLE)
		})
		for _, r := range routes {
			if to := prefixOf(r.Dst); err == nil && !keep(to, r) {
				err = ignore(netlink.RouteDel(route(bridge, to, r.Type, r.Priority)), unix.ESRCH)
			}
		}
		if err != nil {
			return wrap(err, "deleting routes")
		}
	}
	return nil
}

func removeRoutes(bridge string) error {
	for family := range families() {
		var err error
		for i := 0; i < dumpAttempts && err == nil; i++ { // an older agent may have added a second one
			err = netlink.RuleDel(routingRule(bridge, family))
		}
		if err := ignore(err, unix.ENOENT); err != nil {
			return wrap(err, "deleting the routing rule")
		}
	}
	return deleteRoutes(bridge, func(netip.Prefix, netlink.Route) bool { return false })
}

// probes are reserved addresses, for which refusesRoutes asks the kernel without sending a packet.
var probes = map[int][]string{
	unix.AF_INET:  {"192.0.0.8", "203.0.113.255", "240.0.0.1"},
	unix.AF_INET6: {"100::1", "2001:db8:ffff::1"},
}

// Grantable reports whether a lookup may open an address. An open probe would blind or mislead Egress.Intact.
func Grantable(addr netip.Addr) bool {
	return addr.IsGlobalUnicast() && !slices.Contains(probes[unix.AF_INET], addr.String())
}

// refusesRoutes asks how a packet from the bridge would be routed, so it also notices other rules that take precedence.
func refusesRoutes(bridge string, source netip.Addr, allowed []netip.Prefix) (bool, error) {
	for family := range families() {
		i := slices.IndexFunc(probes[family], func(probe string) bool {
			addr := netip.MustParseAddr(probe)
			return !slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(addr) })
		})
		if i < 0 {
			continue
		}
		options := &netlink.RouteGetOptions{Iif: bridge}
		if family == unix.AF_INET {
			options.SrcAddr = source.AsSlice()
		}
		routes, err := netlink.RouteGetWithOptions(net.ParseIP(probes[family][i]), options)
		switch {
		case errors.Is(err, unix.EACCES), errors.Is(err, unix.EHOSTUNREACH): // the latter if forwarding is off
		case err == nil && len(routes) == 1 && routes[0].Type == unix.RTN_PROHIBIT:
		default:
			return false, wrap(ignore(err, unix.ENETUNREACH), "looking up a route")
		}
	}
	return true, nil
}

func routedBridges() (bridges []string, _ error) {
	for family := range families() {
		rules, err := dump(func() ([]netlink.Rule, error) { return netlink.RuleList(family) })
		if err != nil {
			return nil, wrap(err, "listing the routing rules")
		}
		for _, r := range rules {
			if r.Priority == rulePriority && r.Table == routingTable(r.IifName) {
				bridges = append(bridges, r.IifName)
			}
		}
	}
	return bridges, nil
}

// dump repeats a listing that a change has interrupted.
func dump[T any](list func() ([]T, error)) ([]T, error) {
	for attempt := 1; ; attempt++ {
		if all, err := list(); attempt == dumpAttempts || !errors.Is(err, netlink.ErrDumpInterrupted) {
			return all, err
		}
	}
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
