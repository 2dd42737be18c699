package firewall

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"kiosc/cluster/msg"
)

// Apps describes where the packets of apps enter the host.
type Apps struct {
	Bridges []string
	// Sources are the subnets of the current networks and of future ones.
	Sources []netip.Prefix
}

// CheckRoutingRules fails with ErrIneffective if a rule of the host can route packets of apps before the rule of their
// network does. Egress.Intact cannot tell, because such a rule may apply only to some destinations.
func CheckRoutingRules(apps Apps) error {
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		if family == unix.AF_INET6 && !hasIPv6() {
			continue
		}
		rules, err := hostRules(family)
		if err != nil {
			return explain(wrap(err, "listing the routing rules"))
		}
		for _, r := range rules {
			if !r.precedes() || !r.routes() || !r.mayMatch(apps) {
				continue
			}
			command := map[int]string{unix.AF_INET: "ip rule", unix.AF_INET6: "ip -6 rule"}[family]
			return msg.Error(msg.New("the routing rule \"%s\" (see %s) takes precedence over the agent's; give it a "+
				"priority above %d", r.String(), command, rulePriority), ErrIneffective)
		}
	}
	return nil
}

// hostRule is a routing rule as the kernel lists it. The netlink library omits its action and some selectors.
type hostRule struct {
	family, toBits, fromBits, tos, table, action uint8
	inverted                                     bool
	attributes
}

// ruleHeader is the size of struct fib_rule_hdr.
const ruleHeader = 12

func hostRules(family int) (rules []hostRule, err error) {
	header := make([]byte, ruleHeader)
	header[0] = byte(family)
	var messages []netlink.Message
	for attempt := 1; attempt == 1 || attempt <= dumpAttempts && slices.ContainsFunc(messages, interrupted); attempt++ {
		if messages, err = routeRequest(unix.RTM_GETRULE, netlink.Dump, header); err != nil {
			return nil, err
		}
	}
	for _, m := range messages {
		// A kernel without rules for a family lists those of all others.
		if d := m.Data; m.Header.Type == unix.RTM_NEWRULE && len(d) >= ruleHeader && int(d[0]) == family {
			rules = append(rules, hostRule{
				family:     d[0],
				toBits:     d[1],
				fromBits:   d[2],
				tos:        d[3],
				table:      d[4],
				action:     d[7],
				inverted:   binary.NativeEndian.Uint32(d[8:])&unix.FIB_RULE_INVERT != 0,
				attributes: parseAttributes(d[ruleHeader:]),
			})
		}
	}
	return rules, nil
}

func (r hostRule) has(attribute uint16) bool { return r.attributes[attribute] != nil }

func (r hostRule) tableID() int { return int(cmp.Or(r.number(unix.FRA_TABLE), uint32(r.table))) }

func (r hostRule) prefix(attribute uint16, bits uint8) netip.Prefix {
	addr, _ := netip.AddrFromSlice(r.attributes[attribute])
	return netip.PrefixFrom(addr, int(bits))
}

// precedes includes other rules of the same priority, because the agent's next rule is added after them.
func (r hostRule) precedes() bool {
	priority := r.number(unix.FRA_PRIORITY)
	return priority < rulePriority || priority == rulePriority && r.tableID() != routingTable(r.text(unix.FRA_IIFNAME))
}

// routes reports whether the action can forward a packet without the agent's rule. A table that is empty now counts,
// because a VPN fills it when it connects.
func (r hostRule) routes() bool {
	switch r.action {
	case unix.FR_ACT_NOP, unix.FR_ACT_BLACKHOLE, unix.FR_ACT_UNREACHABLE, unix.FR_ACT_PROHIBIT:
		return false
	case unix.FR_ACT_GOTO:
		return r.number(unix.FRA_GOTO) > rulePriority
	}
	return r.tableID() != unix.RT_TABLE_LOCAL
}

// linkLocalIPv6 has the only IPv6 addresses that apps can have.
var linkLocalIPv6 = netip.MustParsePrefix("fe80::/10")

// mayMatch is false only if a selector rules out the packets of apps. A mark does not, since any program can set it.
func (r hostRule) mayMatch(apps Apps) bool {
	sources, from := apps.Sources, r.prefix(unix.FRA_SRC, r.fromBits)
	if r.family == unix.AF_INET6 {
		sources = []netip.Prefix{linkLocalIPv6}
	}
	if r.inverted {
		uncovered := func(p netip.Prefix) bool { return p.Bits() < from.Bits() || !from.Contains(p.Addr()) }
		return !r.selectsOnlySource() || slices.ContainsFunc(sources, uncovered)
	}
	uids := r.attributes[unix.FRA_UID_RANGE]
	switch {
	case r.has(unix.FRA_IIFNAME) && !slices.Contains(apps.Bridges, r.text(unix.FRA_IIFNAME)),
		from.IsValid() && !slices.ContainsFunc(sources, from.Overlaps),
		// A forwarded packet has no outgoing interface yet, belongs to user 0, and comes from no VRF.
		r.has(unix.FRA_OIFNAME), len(uids) == 8 && binary.NativeEndian.Uint32(uids) > 0, r.has(unix.FRA_L3MDEV):
		return false
	}
	return true
}

func (r hostRule) selectsOnlySource() bool {
	others := []uint16{unix.FRA_PRIORITY, unix.FRA_TABLE, unix.FRA_GOTO, unix.FRA_PROTOCOL, unix.FRA_SUPPRESS_PREFIXLEN}
	for kind := range r.attributes {
		if kind != unix.FRA_SRC && !slices.Contains(others, kind) {
			return false
		}
	}
	return r.has(unix.FRA_SRC) && r.tos == 0
}

var tableNames = map[int]string{unix.RT_TABLE_MAIN: "main", unix.RT_TABLE_DEFAULT: "default"}

// String has enough of the output of "ip rule" to find the rule there.
func (r hostRule) String() string {
	words := []string{fmt.Sprintf("%d:", r.number(unix.FRA_PRIORITY))}
	add := func(present bool, format string, args ...any) {
		if present {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	add(r.inverted, "not")
	add(!r.has(unix.FRA_SRC), "from all")
	add(r.has(unix.FRA_SRC), "from %s", r.prefix(unix.FRA_SRC, r.fromBits))
	add(r.has(unix.FRA_DST), "to %s", r.prefix(unix.FRA_DST, r.toBits))
	add(r.has(unix.FRA_FWMARK), "fwmark %#x", r.number(unix.FRA_FWMARK))
	add(r.has(unix.FRA_IIFNAME), "iif %s", r.text(unix.FRA_IIFNAME))
	add(r.action == unix.FR_ACT_GOTO, "goto %d", r.number(unix.FRA_GOTO))
	add(r.action == unix.FR_ACT_TO_TBL, "lookup %s", cmp.Or(tableNames[r.tableID()], fmt.Sprint(r.tableID())))
	return strings.Join(words, " ")
}
