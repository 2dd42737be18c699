package firewall

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/mdlayher/netlink"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

// watchBuffer holds a few thousand notifications, in bytes. An overflow costs only a check.
const watchBuffer = 1 << 20

// Changes receives the kernel's notifications. Its functions must not block, and are called concurrently.
type Changes struct {
	// Damage is called if the agent's rules may need a repair. Rewriting them does not count.
	Damage func()
	// HostRules is called if the host's own firewall has changed. Docker's rules for single networks do not count.
	HostRules func()
}

// Watch reports changes until ctx ends. It reports both kinds once it has subscribed, and whenever the kernel has
// dropped notifications. Legacy iptables sends none.
func (g *Firewall) Watch(ctx context.Context, to Changes) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error {
		return subscribe(ctx, unix.NETLINK_ROUTE, to.Damage, func(m netlink.Message) {
			if g.damagesRouting(m) {
				to.Damage()
			}
		}, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE,
			unix.RTNLGRP_IPV4_IFADDR)
	})
	group.Go(func() error {
		t := transaction{Changes: to, emptied: make(map[string]bool)}
		return subscribe(ctx, unix.NETLINK_NETFILTER, func() { to.Damage(); to.HostRules() }, t.note,
			unix.NFNLGRP_NFTABLES)
	})
	return wrap(group.Wait(), "watching the kernel's rules")
}

// subscribe opens a new socket after an overflow, because the old one silently drops more until it is drained.
func subscribe(ctx context.Context, family int, missed func(), handle func(netlink.Message), groups ...uint32) error {
	for {
		if err := receive(ctx, family, missed, handle, groups); !errors.Is(err, unix.ENOBUFS) {
			return err
		}
	}
}

func receive(ctx context.Context, family int, missed func(), handle func(netlink.Message), groups []uint32) error {
	conn, err := netlink.Dial(family, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_ = conn.SetReadBuffer(watchBuffer) // a smaller one overflows sooner
	for _, group := range groups {
		if err == nil {
			err = conn.JoinGroup(group)
		}
	}
	if err == nil {
		missed()
	}
	for err == nil {
		var messages []netlink.Message
		messages, err = conn.Receive()
		for _, m := range messages {
			handle(m)
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (g *Firewall) damagesRouting(m netlink.Message) bool {
	kind, test := m.Header.Type, routingTable(g.testBridge())
	switch {
	case (kind == unix.RTM_NEWRULE || kind == unix.RTM_DELRULE) && len(m.Data) >= ruleHeader:
		r := hostRule{table: m.Data[4], attributes: parseAttributes(m.Data[ruleHeader:])}
		return r.precedes() || kind == unix.RTM_DELRULE && r.number(unix.FRA_PRIORITY) == rulePriority &&
			r.tableID() != test
	case kind == unix.RTM_DELROUTE && len(m.Data) >= unix.SizeofRtMsg && m.Data[7] == unix.RTN_PROHIBIT:
		table := int(parseAttributes(m.Data[unix.SizeofRtMsg:]).number(unix.RTA_TABLE))
		return table >= firstRoutingTable && table != test
	case kind == unix.RTM_NEWADDR && len(m.Data) >= unix.SizeofIfAddrmsg:
		// A bridge that is created again is complete once it has its address. A deleted one needs no rules.
		name, known := parseAttributes(m.Data[unix.SizeofIfAddrmsg:]).text(unix.IFA_LABEL), g.networks.Load()
		return known != nil && slices.ContainsFunc(*known, func(n Network) bool { return n.Bridge == name })
	}
	return false
}

// transaction follows the notifications about one nftables transaction at a time.
type transaction struct {
	Changes
	// emptied has the tables that have lost rules, and not received any of the agent's since.
	emptied map[string]bool
	foreign bool
}

func (t *transaction) note(m netlink.Message) {
	if len(m.Data) < netfilterHeader {
		return
	}
	a := parseAttributes(m.Data[netfilterHeader:])
	table := a.text(tableAttribute)
	switch kind := m.Header.Type & 0xff; kind {
	case unix.NFT_MSG_NEWGEN:
		if len(t.emptied) > 0 {
			t.Damage()
		}
		if t.foreign {
			t.HostRules()
		}
		clear(t.emptied)
		t.foreign = false
	case unix.NFT_MSG_NEWTABLE, unix.NFT_MSG_DELTABLE, unix.NFT_MSG_NEWCHAIN, unix.NFT_MSG_DELCHAIN:
		t.foreign = t.foreign || !strings.HasPrefix(table, tablePrefix) && table != mangle &&
			(table != dockerTable || kind == unix.NFT_MSG_NEWTABLE || kind == unix.NFT_MSG_DELTABLE)
	case unix.NFT_MSG_NEWRULE, unix.NFT_MSG_DELRULE: // the deletion of a table or chain is also reported for its rules
		chain := a.text(unix.NFTA_RULE_CHAIN)
		switch egress := strings.HasPrefix(table, tablePrefix+"br-"); {
		case kind == unix.NFT_MSG_DELRULE && (egress || table == mangle):
			t.emptied[table] = true
		case egress, table == mangle && strings.HasPrefix(chain, common):
			delete(t.emptied, table)
		case !strings.HasPrefix(table, tablePrefix) && !slices.Contains([]string{mangle, "raw", dockerTable}, table):
			t.foreign = t.foreign || chain != "FORWARD" && chain != "POSTROUTING" && !strings.HasPrefix(chain, "DOCKER")
		}
	}
}
