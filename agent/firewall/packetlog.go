package firewall

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"net/netip"
	"time"

	"github.com/mdlayher/netlink"
	"golang.org/x/net/ipv4"
	"golang.org/x/net/ipv6"
	"golang.org/x/sys/unix"

	"kiosc/cluster/egress"
)

// From linux/netfilter/nfnetlink_log.h.
const (
	logPacket, logConfig                    = unix.NFNL_SUBSYS_ULOG << 8, unix.NFNL_SUBSYS_ULOG<<8 | 1
	configCommand, configMode, configQueued = 1, 2, 5
	commandBind, copyPacket                 = 1, 2
	packetPayload, packetPrefix             = 9, 10
)

const (
	// snapLength covers the longest IPv4 header and the ports.
	snapLength = 64
	// groupAttempts bounds the search for a free group, which only one process can bind.
	groupAttempts = 8
)

// PacketLog receives the packets that Egress rejects.
type PacketLog struct {
	Group uint16
	conn  *netlink.Conn
}

// Rejected is such a packet.
type Rejected struct {
	Bridge   string
	From     netip.Addr
	To       netip.AddrPort
	Protocol string // as in egress.Destination
}

// OpenPacketLog binds an NFLOG group, far above those that administrators choose.
func (g *Firewall) OpenPacketLog() (*PacketLog, error) {
	conn, err := dialNetfilter()
	if err != nil {
		return nil, explain(err)
	}
	config := netlink.NewAttributeEncoder()
	config.ByteOrder = binary.BigEndian
	config.Uint8(configCommand, commandBind)
	config.Bytes(configMode, append(binary.BigEndian.AppendUint32(nil, snapLength), copyPacket, 0))
	config.Uint32(configQueued, 1)
	first := uint16(crc32.ChecksumIEEE([]byte(g.host.prefix)))>>2 | 1<<15
	for group := first; group < first+groupAttempts; group++ {
		if _, err = netfilterRequest(conn, logConfig, netlink.Acknowledge, unix.AF_UNSPEC, group, config); err == nil {
			return &PacketLog{Group: group, conn: conn}, conn.SetDeadline(time.Time{})
		}
	}
	conn.Close()
	return nil, explain(wrap(err, "binding an NFLOG group"))
}

// Close ends Read.
func (l *PacketLog) Close() { l.conn.Close() }

// Read calls handle for each packet, until Close. The kernel drops packets that it does not read in time.
func (l *PacketLog) Read(handle func(Rejected)) error {
	for {
		messages, err := l.conn.Receive()
		if err != nil && !errors.Is(err, unix.ENOBUFS) {
			return err
		}
		for _, m := range messages {
			if m.Header.Type != logPacket || len(m.Data) < netfilterHeader {
				continue
			}
			packet := parseAttributes(m.Data[netfilterHeader:])
			if r, ok := parsePacket(packet[packetPayload]); ok {
				r.Bridge = packet.text(packetPrefix)
				handle(r)
			}
		}
	}
}

func parsePacket(p []byte) (r Rejected, ok bool) {
	var to netip.Addr
	var protocol byte
	var header int
	switch {
	case len(p) >= ipv4.HeaderLen && p[0]>>4 == ipv4.Version:
		r.From, to, protocol, header = addrOf(p[12:16]), addrOf(p[16:20]), p[9], int(p[0]&0xf)*4
	case len(p) >= ipv6.HeaderLen && p[0]>>4 == ipv6.Version:
		r.From, to, protocol, header = addrOf(p[8:24]), addrOf(p[24:40]), p[6], ipv6.HeaderLen
	default:
		return r, false
	}
	var port uint16
	switch protocol {
	case unix.IPPROTO_TCP, unix.IPPROTO_UDP:
		if len(p) < header+4 {
			return r, false
		}
		port, r.Protocol = binary.BigEndian.Uint16(p[header+2:]), egress.UDP
		if protocol == unix.IPPROTO_TCP {
			r.Protocol = egress.TCP
		}
	case unix.IPPROTO_ICMP, unix.IPPROTO_ICMPV6:
		r.Protocol = egress.ICMP
	default:
		r.Protocol = egress.Other
	}
	r.To = netip.AddrPortFrom(to, port)
	return r, true
}
