package firewall

import (
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Flow is an IPv4 connection that the kernel tracks.
type Flow struct {
	From netip.Addr
	// To is the destination after any redirection. Its port is 0 unless the protocol is TCP or UDP.
	To netip.AddrPort
}

// CutFlows calls cut for each connection, and has the kernel forget those for which it returns true. The host then
// resets the peer's next packet instead of translating it back to the container.
func CutFlows(cut func(Flow) bool) error {
	_, err := netlink.ConntrackDeleteFilters(netlink.ConntrackTable, unix.AF_INET, flowFilter(cut))
	return wrap(ignore(err, netlink.ErrDumpInterrupted), "deleting tracked connections")
}

type flowFilter func(Flow) bool

func (cut flowFilter) MatchConntrackFlow(f *netlink.ConntrackFlow) bool {
	var port uint16
	if f.Forward.Protocol == unix.IPPROTO_TCP || f.Forward.Protocol == unix.IPPROTO_UDP {
		port = f.Reverse.SrcPort
	}
	return cut(Flow{addrOf(f.Forward.SrcIP), netip.AddrPortFrom(addrOf(f.Reverse.SrcIP), port)})
}

func addrOf(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}
