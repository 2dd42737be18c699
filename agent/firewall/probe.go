package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"kiosc/cluster/backoff"
)

const (
	// firstProbeSource is the lowest source port of probes, above the range that Linux assigns.
	firstProbeSource = 61000
	// A port counts as blocked after probeLosses packets. The kernel takes up to a second to activate an interface.
	probeLosses, probeAttempts, probePause = 3, 100, 30 * time.Millisecond
	sentChain, beforeChain, afterChain     = "sent", "before", "after"
)

var errNoProbe = errors.New("the packets did not reach the host's firewall")

// HostPort is a port of the host that apps need.
type HostPort struct {
	Protocol string // tcp or udp
	Number   uint16
}

func (p HostPort) String() string { return fmt.Sprintf("%d/%s", p.Number, p.Protocol) }

// Probe returns the ports at which the host's firewall drops packets from a network to its gateway. If the network has
// no Bridge, a temporary interface stands in for it, and its subnet must be unused.
//
// It needs no container or namespace. The packets enter the bridge through a temporary veth pair, with the subnet's
// last address as their source. Counters before and after the host's input chains show whether they pass. They are
// then dropped, so nothing has to listen.
func (g *Firewall) Probe(ctx context.Context, n Network, subnet netip.Prefix, ports []HostPort) ([]HostPort, error) {
	if n.Bridge == "" && hasTable("firewalld") {
		return nil, nil // only the bridges that Docker creates are in its zone
	}
	sum := crc32.ChecksumIEEE([]byte(g.host.prefix))
	id := fmt.Sprintf("%08x", sum)
	p := probe{
		table: &nftables.Table{Family: nftables.TableFamilyIPv4, Name: tablePrefix + "probe-" + id},
		link:  &netlink.Veth{LinkAttrs: netlink.NewLinkAttrs(), PeerName: "vethk" + id + "b"},
		from:  LastAddr(subnet).Prev(),
		to:    n.Gateway.Addr(),
		ports: ports,
		// Agents that share a host must not count and drop each other's packets.
		source: uint16(firstProbeSource + sum%(math.MaxUint16-firstProbeSource)),
	}
	p.link.Name = "vethk" + id + "a"
	p.remove() // left by a crash
	defer p.remove()
	if err := cmp.Or(p.connect(n.Bridge, "br-k"+id), p.writeCounters()); err != nil {
		return nil, wrap(err, "preparing the probe")
	}
	blocked, err := p.run(ctx)
	return blocked, wrap(err, "probing the host's firewall")
}

// LastAddr returns the broadcast address of an IPv4 prefix.
func LastAddr(p netip.Prefix) netip.Addr {
	addr := p.Addr().As4()
	for i, mask := range net.CIDRMask(p.Bits(), 32) {
		addr[i] |= ^mask
	}
	return netip.AddrFrom4(addr)
}

type probe struct {
	table    *nftables.Table
	link     *netlink.Veth
	from, to netip.Addr
	source   uint16
	ports    []HostPort
}

// remove leaves what it cannot delete to the next probe.
func (p *probe) remove() {
	if link, err := netlink.LinkByName(p.link.Name); err == nil {
		_ = netlink.LinkDel(link)
	}
	conn := nft()
	conn.DelTable(conn.AddTable(p.table))
	_ = conn.Flush()
}

func (p *probe) connect(bridge, standIn string) error {
	// A bridge can take the lowest MAC address and MTU of its ports.
	p.link.PeerHardwareAddr = net.HardwareAddr{0xfe, 0xff, 0xff, 0xff, 0xff, 0xff}
	master := 0
	if bridge == "" {
		p.link.PeerName = standIn
	} else if link, err := netlink.LinkByName(bridge); err != nil {
		return err
	} else {
		master, p.link.MTU = link.Attrs().Index, link.Attrs().MTU
	}
	if err := netlink.LinkAdd(p.link); err != nil {
		return err
	}
	peer, err := netlink.LinkByName(p.link.PeerName)
	if err != nil {
		return err
	}
	err = netlink.LinkSetMasterByIndex(peer, master)
	for _, link := range []netlink.Link{p.link, peer} {
		_ = netlink.LinkSetIP6AddrGenMode(link, noLinkLocal) // fails without IPv6
		err = cmp.Or(err, netlink.LinkSetUp(link))
	}
	if bridge == "" { // routes suffice, and an address would be reported as the host's
		err = cmp.Or(err, netlink.RouteAdd(&netlink.Route{LinkIndex: peer.Attrs().Index, Scope: unix.RT_SCOPE_LINK,
			Dst: netlink.NewIPNet(p.from.AsSlice())}))
		err = cmp.Or(err, netlink.RouteAdd(&netlink.Route{LinkIndex: peer.Attrs().Index, Scope: unix.RT_SCOPE_HOST,
			Dst: netlink.NewIPNet(p.to.AsSlice()), Table: unix.RT_TABLE_LOCAL, Type: unix.RTN_LOCAL}))
	}
	return cmp.Or(err, netlink.NeighAdd(&netlink.Neigh{LinkIndex: p.link.Index, State: netlink.NUD_PERMANENT,
		IP: p.to.AsSlice(), HardwareAddr: p.link.PeerHardwareAddr}))
}

// noLinkLocal is IN6_ADDR_GEN_MODE_NONE.
const noLinkLocal = 1

var protocolNumbers = map[string]byte{"tcp": unix.IPPROTO_TCP, "udp": unix.IPPROTO_UDP}

func (p *probe) writeCounters() error {
	conn := nft()
	conn.AddTable(p.table)
	ours := rule{&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 12, Len: net.IPv4len},
		equals(p.from.AsSlice()...), transportHeader(0, 2), equals(portBytes(p.source)...)}
	add := func(name string, hook *nftables.ChainHook, priority nftables.ChainPriority, action ...expr.Any) {
		chain := conn.AddChain(&nftables.Chain{Table: p.table, Name: name, Type: nftables.ChainTypeFilter,
			Hooknum: hook, Priority: &priority})
		for _, port := range p.ports {
			conn.AddRule(&nftables.Rule{Table: p.table, Chain: chain,
				Exprs: join(ours, toPort(protocolNumbers[port.Protocol], port.Number), action)})
		}
	}
	add(sentChain, nftables.ChainHookOutput, *nftables.ChainPriorityRaw, &expr.Notrack{}) // or Docker masquerades them
	add(beforeChain, nftables.ChainHookInput, *nftables.ChainPriorityMangle+1, &expr.Counter{})
	add(afterChain, nftables.ChainHookInput, math.MaxInt32-1, &expr.Counter{}, drop)
	return conn.Flush()
}

func (p *probe) run(ctx context.Context) ([]HostPort, error) {
	for range probeAttempts {
		for _, port := range p.ports {
			if err := p.send(port); err != nil {
				return nil, err
			}
		}
		if err := backoff.Sleep(ctx, probePause); err != nil {
			return nil, err
		}
		before, beforeErr := p.counters(beforeChain)
		after, afterErr := p.counters(afterChain)
		if err := cmp.Or(beforeErr, afterErr); err != nil {
			return nil, err
		}
		var blocked []HostPort
		for i, port := range p.ports {
			if after[i] == 0 {
				blocked = append(blocked, port)
			}
		}
		if len(blocked) == 0 || slices.Min(before) >= probeLosses {
			return blocked, nil
		}
	}
	return nil, errNoProbe
}

// send sends a SYN or an empty datagram.
func (p *probe) send(port HostPort) error {
	kind := map[string]int{"tcp": unix.SOCK_STREAM, "udp": unix.SOCK_DGRAM}[port.Protocol]
	fd, err := unix.Socket(unix.AF_INET, kind|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	to := &unix.SockaddrInet4{Addr: p.to.As4(), Port: int(port.Number)}
	if err := cmp.Or(unix.BindToDevice(fd, p.link.Name), unix.SetsockoptInt(fd, unix.SOL_IP, unix.IP_TRANSPARENT, 1),
		unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
		unix.Bind(fd, &unix.SockaddrInet4{Addr: p.from.As4(), Port: int(p.source)})); err != nil {
		return err
	}
	if kind == unix.SOCK_DGRAM {
		return unix.Sendto(fd, nil, 0, to)
	}
	return ignore(unix.Connect(fd, to), unix.EINPROGRESS)
}

// counters returns the number of packets for each port.
func (p *probe) counters(chain string) (packets []uint64, _ error) {
	rules, err := nft().GetRules(p.table, &nftables.Chain{Name: chain})
	for _, r := range rules {
		for _, e := range r.Exprs {
			if counter, ok := e.(*expr.Counter); ok {
				packets = append(packets, counter.Packets)
			}
		}
	}
	if len(packets) != len(p.ports) {
		return nil, cmp.Or(err, errNoProbe)
	}
	return packets, nil
}
