package firewall

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"

	"kiosc/cluster/egress"
)

const (
	tablePrefix                    = "kiosc-"
	dnsChain, mainChain, denyChain = "dns", "egress", "deny"
	// socketBuffer holds the largest table and its acknowledgments, in bytes.
	socketBuffer = 8 << 20
	// These limit, per network and second, the packets that the agent has to process.
	resolverRate, logRate = 1000, 20
)

func tableOf(bridge string) *nftables.Table {
	return &nftables.Table{Family: nftables.TableFamilyINet, Name: tablePrefix + bridge}
}

// nft returns a connection that opens a socket for each transaction.
func nft() *nftables.Conn {
	conn, _ := nftables.New(nftables.WithSockOptions(func(c *netlink.Conn) error { // only a lasting one can fail
		return errors.Join(c.SetDeadline(time.Now().Add(callTimeout)), c.SetReadBuffer(socketBuffer),
			c.SetWriteBuffer(socketBuffer))
	}))
	return conn
}

// writeTable replaces the table in one transaction.
func (e *Egress) writeTable(grants []Grant) error {
	conn, table := nft(), tableOf(e.Bridge)
	conn.DelTable(conn.AddTable(table))
	conn.AddTable(table)
	for _, ports := range e.namedPorts() {
		if err := conn.AddSet(e.setOf(ports), elementsOf(grants, ports)); err != nil {
			return err
		}
	}
	rules, dnat := e.chains(), *nftables.ChainPriorityNATDest
	// Both hooks precede routing, which refuses most blocked packets. The filter follows the redirection, so that it
	// also rejects DNS flows that are older than the policy.
	for _, chain := range []*nftables.Chain{
		{Name: denyChain},
		{Name: dnsChain, Type: nftables.ChainTypeNAT, Priority: nftables.ChainPriorityRef(dnat - 1)},
		{Name: mainChain, Type: nftables.ChainTypeFilter, Priority: nftables.ChainPriorityRef(dnat + 1)},
	} {
		if chain.Table = table; chain.Type != "" {
			chain.Hooknum = nftables.ChainHookPrerouting
		}
		if len(rules[chain.Name]) > 0 {
			conn.AddChain(chain)
		}
		for _, r := range rules[chain.Name] {
			conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: r})
		}
	}
	return wrap(conn.Flush(), "writing the nftables table")
}

// chains returns the rules of each chain. They do not accept packets for belonging to an established connection, so a
// tighter policy applies to all connections immediately.
func (e *Egress) chains() map[string][]rule {
	gateway := toAddr(e.Gateway.Addr())
	dns := []rule{{&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: 1}, differs(interfaceName(e.Bridge)), accept}}
	main := slices.Clone(dns)
	for _, protocol := range []byte{unix.IPPROTO_UDP, unix.IPPROTO_TCP} {
		query, redirect := toPort(protocol, egress.DNSPort), redirectTo(e.Gateway.Addr(), ResolverPort)
		dns = append(dns, join(gateway, query, redirect))
		if e.Restricted {
			dns = append(dns, join(outside(e.Subnet), query, redirect))
		}
		resolver := join(gateway, toPort(protocol, ResolverPort))
		main = append(main, join(resolver, rule{perSecond(resolverRate), accept}), join(resolver, rule{drop}))
	}
	if !e.Restricted {
		return map[string][]rule{dnsChain: dns, mainChain: main}
	}
	deny := rule{&expr.Verdict{Kind: expr.VerdictGoto, Chain: denyChain}}
	main = slices.Concat(main, e.localRules(), []rule{
		join(toPort(unix.IPPROTO_UDP, egress.DNSPort), deny),
		join(toPort(unix.IPPROTO_TCP, egress.DNSPort), deny),
	}, e.allowList(), []rule{deny})
	return map[string][]rule{dnsChain: dns, mainChain: main, denyChain: {
		{perSecond(logRate), logTo(e.LogGroup, e.Bridge)},
		join(isProtocol(unix.IPPROTO_TCP), rule{&expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}),
		{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_ADMIN_PROHIBITED}},
	}}
}

// localRules accept what stays in the network. Rules decides which of it reaches the host.
func (e *Egress) localRules() []rule {
	gateway := toAddr(e.Gateway.Addr())
	rules := []rule{
		join(isReply, toLocal, rule{accept}),
		join(isInvalid, toLocal, rule{drop}), // a reset would end a proxied connection over one stray packet
		join(isNeighborDiscovery, toLocal, rule{accept}),
		join(toPrefix(e.Subnet), outside(single(e.Gateway.Addr())), rule{accept}),
	}
	if port := e.Gateway.Port(); port != 0 {
		rules = append(rules, join(gateway, toPort(unix.IPPROTO_TCP, port), rule{accept}))
	}
	for _, unroutable := range linkScope {
		rules = append(rules, join(toPrefix(unroutable), rule{accept}))
	}
	return rules
}

func (e *Egress) allowList() (rules []rule) {
	allow := func(destination rule, ports egress.Ports) {
		if ports.All() {
			rules = append(rules, join(destination, rule{accept}))
			return
		}
		for _, protocol := range []byte{unix.IPPROTO_TCP, unix.IPPROTO_UDP} {
			rules = append(rules, join(destination, toPorts(protocol, ports), rule{accept}))
		}
	}
	for _, r := range e.Rules {
		if r.Prefix.IsValid() {
			allow(toPrefix(r.Prefix), r.Ports)
		}
	}
	for _, ports := range e.namedPorts() {
		allow(toSet(e.setOf(ports).Name), ports)
	}
	return rules
}

// namedPorts lists the port ranges of the rules with a name. Each has a set of granted addresses.
func (e *Egress) namedPorts() (list []egress.Ports) {
	for _, r := range e.Rules {
		if r.Name != "" && !slices.Contains(list, r.Ports) {
			list = append(list, r.Ports)
		}
	}
	return list
}

func (e *Egress) setOf(ports egress.Ports) *nftables.Set {
	name := "all_ports"
	if !ports.All() {
		name = fmt.Sprintf("ports_%d_%d", ports.First, ports.Last)
	}
	return &nftables.Set{Table: tableOf(e.Bridge), Name: name, KeyType: nftables.TypeIPAddr}
}

func elementsOf(grants []Grant, ports egress.Ports) (elements []nftables.SetElement) {
	for _, g := range grants {
		if g.Ports == ports {
			elements = append(elements, nftables.SetElement{Key: g.Addr.AsSlice()})
		}
	}
	return elements
}

func (e *Egress) addElements(grants []Grant) error {
	conn := nft()
	for _, ports := range e.namedPorts() {
		if elements := elementsOf(grants, ports); len(elements) > 0 {
			if err := conn.SetAddElements(e.setOf(ports), elements); err != nil {
				return err
			}
		}
	}
	return wrap(conn.Flush(), "adding addresses to the nftables table")
}

// hasTable compares the number of rules in each chain. The kernel lists no rules for a missing table.
func (e *Egress) hasTable() (bool, error) {
	for name, want := range e.chains() {
		n, err := countRules(tableOf(e.Bridge), name)
		if err != nil || n != len(want) {
			return false, wrap(err, "reading the nftables table")
		}
	}
	return true, nil
}

func countRules(table *nftables.Table, chain string) (int, error) {
	conn, err := dialNetfilter()
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	rules, err := listRules(conn, *table, chain)
	return len(rules), err
}

func copyOf(bridge string) nftables.Table {
	return nftables.Table{Family: nftables.TableFamilyINet, Name: copyPrefix + bridge}
}

func (e *Egress) copyTable(grants []Grant) {
	from := &original{table: *tableOf(e.Bridge), sets: e.sets(grants)}
	for name, rules := range e.chains() {
		from.chains, from.rules = append(from.chains, name), from.rules+len(rules)
	}
	e.Firewall.copies.write(copyOf(e.Bridge), from)
}

// sets returns the elements by the name of their set.
func (e *Egress) sets(grants []Grant) map[string][]nftables.SetElement {
	sets := make(map[string][]nftables.SetElement)
	for _, ports := range e.namedPorts() {
		sets[e.setOf(ports).Name] = elementsOf(grants, ports)
	}
	return sets
}

func removeTable(bridge string) error {
	conn := nft()
	conn.DelTable(conn.AddTable(tableOf(bridge)))
	return wrap(conn.Flush(), "removing the nftables table")
}

// tableBridges returns the interfaces that have a table, and whether it restricts them.
func tableBridges() (map[string]bool, error) {
	tables, err := nft().ListTablesOfFamily(nftables.TableFamilyINet)
	if err != nil {
		return nil, wrap(err, "listing the nftables tables")
	}
	chains, err := nft().ListChainsOfTableFamily(nftables.TableFamilyINet)
	if err != nil {
		return nil, wrap(err, "listing the nftables chains")
	}
	bridges := make(map[string]bool)
	for _, table := range tables {
		if bridge, ours := strings.CutPrefix(table.Name, tablePrefix); ours {
			bridges[bridge] = slices.ContainsFunc(chains, func(c *nftables.Chain) bool {
				return c.Table.Name == table.Name && c.Name == denyChain
			})
		}
	}
	return bridges, nil
}
