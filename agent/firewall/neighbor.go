package firewall

import (
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
)

// ForgetNeighbor deletes the host's ARP entry for the address of a container that has just started. Retransmissions to
// the address's previous holder leave an unresolved entry, which delays the first connection by up to a second. That
// delay is the only consequence of a failure, so there is no error.
func ForgetNeighbor(addr netip.Addr) {
	ip := net.IP(addr.AsSlice())
	if routes, err := netlink.RouteGet(ip); err == nil && len(routes) > 0 && routes[0].Gw == nil {
		_ = netlink.NeighDel(&netlink.Neigh{LinkIndex: routes[0].LinkIndex, IP: ip})
	}
}
