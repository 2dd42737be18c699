package firewall

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/mdlayher/netlink"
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
		inNamespace := netlink.NewAttributeEncoder()
		inNamespace.Bytes(unix.IFLA_TARGET_NETNSID, namespace)
		peer, err := getLink(peerIndex, inNamespace)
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
	named := netlink.NewAttributeEncoder()
	named.String(unix.IFLA_IFNAME, name)
	bridge, err := getLink(0, named)
	options := bridge.nested(unix.IFLA_LINKINFO).nested(unix.IFLA_INFO_DATA)
	if err == nil && !(slices.Equal(options[unix.IFLA_BR_NF_CALL_IPTABLES], on) &&
		slices.Equal(options[unix.IFLA_BR_NF_CALL_IP6TABLES], on)) {
		change := netlink.NewAttributeEncoder()
		change.Nested(unix.IFLA_LINKINFO, func(info *netlink.AttributeEncoder) error {
			info.String(unix.IFLA_INFO_KIND, "bridge")
			info.Nested(unix.IFLA_INFO_DATA, func(data *netlink.AttributeEncoder) error {
				data.Bytes(unix.IFLA_BR_NF_CALL_IPTABLES, on)
				data.Bytes(unix.IFLA_BR_NF_CALL_IP6TABLES, on)
				return nil
			})
			return nil
		})
		_, err = request(unix.RTM_NEWLINK, netlink.Acknowledge, bridge.index, change)
	}
	if err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("enabling netfilter on the bridge %s: %w", name, err)
	}
	return nil
}
