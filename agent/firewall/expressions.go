package firewall

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"kiosc/cluster/egress"
)

// rule is a sequence of nftables expressions. Each match loads its value into register 1.
type rule = []expr.Any

func join(parts ...rule) rule { return slices.Concat(parts...) }

const (
	conntrackReply                              = 1
	neighborSolicitation, neighborAdvertisement = 135, 136
)

var (
	accept = &expr.Verdict{Kind: expr.VerdictAccept}
	drop   = &expr.Verdict{Kind: expr.VerdictDrop}

	isReply   = rule{&expr.Ct{Key: expr.CtKeyDIRECTION, Register: 1}, equals(conntrackReply)}
	isInvalid = rule{&expr.Ct{Key: expr.CtKeySTATE, Register: 1}, equals(native(expr.CtStateBitINVALID)...)}
	toLocal   = rule{&expr.Fib{Register: 1, FlagDADDR: true, ResultADDRTYPE: true}, equals(native(unix.RTN_LOCAL)...)}

	isNeighborDiscovery = join(isProtocol(unix.IPPROTO_ICMPV6), rule{transportHeader(0, 1)},
		between([]byte{neighborSolicitation}, []byte{neighborAdvertisement}))

	// linkScope are the destinations that no router forwards.
	linkScope = []netip.Prefix{
		netip.MustParsePrefix("255.255.255.255/32"), netip.MustParsePrefix("224.0.0.0/24"),
		netip.MustParsePrefix("fe80::/10"), netip.MustParsePrefix("ff02::/16"),
	}
)

func native(n uint32) []byte    { return binary.NativeEndian.AppendUint32(nil, n) }
func portBytes(n uint16) []byte { return binary.BigEndian.AppendUint16(nil, n) }

func equals(data ...byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: data} }
func differs(data []byte) expr.Any { return &expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: data} }

func between(first, last []byte) rule {
	return rule{&expr.Range{Op: expr.CmpOpEq, Register: 1, FromData: first, ToData: last}}
}

func interfaceName(name string) []byte {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return padded
}

func transportHeader(offset, length uint32) expr.Any {
	return &expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: offset, Len: length}
}

func isProtocol(protocol byte) rule {
	return rule{&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: 1}, equals(protocol)}
}

func toPort(protocol byte, port uint16) rule {
	return join(isProtocol(protocol), rule{transportHeader(2, 2), equals(portBytes(port)...)})
}

func toPorts(protocol byte, ports egress.Ports) rule {
	return join(isProtocol(protocol), rule{transportHeader(2, 2)}, between(portBytes(ports.First), portBytes(ports.Last)))
}

// destination matches an IP version, and loads the destination address.
func destination(ipv4 bool) rule {
	family, offset, length := byte(unix.NFPROTO_IPV6), uint32(24), uint32(net.IPv6len)
	if ipv4 {
		family, offset, length = unix.NFPROTO_IPV4, 16, net.IPv4len
	}
	return rule{&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: 1}, equals(family),
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: length}}
}

func maskedDestination(p netip.Prefix) rule {
	mask := net.CIDRMask(p.Bits(), p.Addr().BitLen())
	return join(destination(p.Addr().Is4()), rule{&expr.Bitwise{SourceRegister: 1, DestRegister: 1,
		Len: uint32(len(mask)), Mask: mask, Xor: make([]byte, len(mask))}})
}

func single(addr netip.Addr) netip.Prefix { return netip.PrefixFrom(addr, addr.BitLen()) }

func toAddr(addr netip.Addr) rule {
	return join(destination(addr.Is4()), rule{equals(addr.AsSlice()...)})
}

func toPrefix(p netip.Prefix) rule {
	return join(maskedDestination(p), rule{equals(p.Addr().AsSlice()...)})
}

// outside matches the other addresses of the prefix's IP version.
func outside(p netip.Prefix) rule {
	return join(maskedDestination(p), rule{differs(p.Addr().AsSlice())})
}

func toSet(name string) rule {
	return join(destination(true), rule{&expr.Lookup{SourceRegister: 1, SetName: name}})
}

// perSecond matches up to a rate of packets, after a burst of five seconds' worth.
func perSecond(rate uint32) expr.Any {
	return &expr.Limit{Type: expr.LimitTypePkts, Rate: uint64(rate), Unit: expr.LimitTimeSecond, Burst: 5 * rate}
}

func logTo(group uint16, prefix string) expr.Any {
	return &expr.Log{Key: 1<<unix.NFTA_LOG_GROUP | 1<<unix.NFTA_LOG_PREFIX, Group: group, Data: []byte(prefix)}
}

func redirectTo(addr netip.Addr, port uint16) rule {
	return rule{&expr.Immediate{Register: 1, Data: addr.AsSlice()}, &expr.Immediate{Register: 2, Data: portBytes(port)},
		&expr.NAT{Type: expr.NATTypeDestNAT, Family: unix.NFPROTO_IPV4, RegAddrMin: 1, RegProtoMin: 2}}
}
