package firewall

import (
	"errors"
	"net"
	"net/netip"
	"slices"

	"kiosc/cluster/msg"
)

// ErrMismatch is wrapped by the errors of Verify.
var ErrMismatch = errors.New("the rules do not match the interfaces")

// Verify checks that the network's rules can match its packets: the bridge must exist and have the gateway's address.
// iptables accepts rules for any interface name.
func (n Network) Verify() error {
	bridge, err := net.InterfaceByName(n.Bridge)
	if err != nil {
		return msg.Error(msg.New("the firewall rules name the interface %s, which was not found", n.Bridge),
			ErrMismatch, err)
	}
	addresses, err := bridge.Addrs()
	if !slices.ContainsFunc(addresses, func(a net.Addr) bool {
		prefix, err := netip.ParsePrefix(a.String())
		return err == nil && prefix.Addr() == n.Gateway.Addr()
	}) {
		return msg.Error(msg.New("the firewall rules name the interface %s, which does not have the address %s",
			n.Bridge, n.Gateway.Addr()), ErrMismatch, err)
	}
	return nil
}
