package firewall

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"golang.org/x/sys/unix"
)

// Port is the host's end of a container's veth pair.
type Port struct {
	Name, Bridge string
	MAC          string // of the container's end
}

// Ports lists the bridge ports that lead to other network namespaces. It needs CAP_NET_ADMIN, but no access to those
// namespaces.
func Ports() (ports []Port, err error) {
	links, err := allLinks()
	if err != nil {
		return nil, fmt.Errorf("listing the network interfaces: %w", err)
	}
	names := make(map[uint32]string)
	for _, l := range links {
		names[l.index] = l.text(unix.IFLA_IFNAME)
	}
	for _, l := range links {
		bridge, namespace := names[l.number(unix.IFLA_MASTER)], l.attributes[unix.IFLA_LINK_NETNSID]
		if bridge == "" || namespace == nil || l.nested(unix.IFLA_LINKINFO).text(unix.IFLA_INFO_KIND) != "veth" {
			continue
		}
		peerIndex := l.number(unix.IFLA_LINK)
		if peerIndex == 0 { // older kernels omit an index that equals the link's own
			peerIndex = l.index
		}
		peer, err := requestLink(unix.RTM_GETLINK, peerIndex, attribute(unix.IFLA_TARGET_NETNSID, namespace))
		switch {
		case errors.Is(err, unix.ENODEV), errors.Is(err, unix.EINVAL): // the container has just stopped
		case err != nil:
			return nil, fmt.Errorf("reading the peer of the interface %s: %w", names[l.index], err)
		default:
			mac := net.HardwareAddr(peer.attributes[unix.IFLA_ADDRESS])
			ports = append(ports, Port{Name: names[l.index], Bridge: bridge, MAC: mac.String()})
		}
	}
	return ports, nil
}

// filterBridge passes a bridge's traffic through iptables and ip6tables, even if the bridge-nf-call sysctls are or
// become 0. A missing bridge is left to Network.Verify.
func filterBridge(name string) error {
	on := []byte{1}
	named := attribute(unix.IFLA_IFNAME, []byte(name+"\x00"))
	bridge, err := requestLink(unix.RTM_GETLINK, 0, named)
	options := bridge.nested(unix.IFLA_LINKINFO).nested(unix.IFLA_INFO_DATA)
	if err == nil && !(slices.Equal(options[unix.IFLA_BR_NF_CALL_IPTABLES], on) &&
		slices.Equal(options[unix.IFLA_BR_NF_CALL_IP6TABLES], on)) {
		_, err = requestLink(unix.RTM_NEWLINK, bridge.index, attribute(unix.IFLA_LINKINFO,
			attribute(unix.IFLA_INFO_KIND, []byte("bridge\x00")),
			attribute(unix.IFLA_INFO_DATA,
				attribute(unix.IFLA_BR_NF_CALL_IPTABLES, on), attribute(unix.IFLA_BR_NF_CALL_IP6TABLES, on))))
	}
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("enabling netfilter on the bridge %s: %w", name, err)
	}
	return nil
}
