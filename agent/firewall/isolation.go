package firewall

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"kiosc/cluster/msg"
)

// The chains for forwarded packets to any Docker bridge, and to an isolated network.
const toBridge, toIsolated = "-TO", "-TO2"

var isolationLayout = layout{
	chains:    []string{toBridge, toIsolated},
	jumps:     [][2]string{{"FORWARD", toBridge}},
	direction: "-o",
}

// ErrNoBridgeFilter means that packets between the containers of a network bypass iptables.
var ErrNoBridgeFilter = msg.Error("the kernel does not filter bridged traffic; load the module br_netfilter")

// Isolation lists the networks with private instances. Their containers accept connections only from the host, except
// for those at Open.
//
// The rules list what is open rather than what is private, so a container is protected before it exists. They name
// ports rather than addresses, because Docker reuses IP and MAC addresses but creates a new port for each start.
type Isolation struct {
	Networks []Network
	Open     []string // names of Ports
}

// Isolate writes the rules for packets to isolated networks. Without networks, it removes the rules.
func (g *Firewall) Isolate(ctx context.Context, in Isolation) error {
	var write4, write6 func(io.Writer, string)
	if len(in.Networks) > 0 {
		write4, write6 = in.writeIPv4, in.write
	}
	err := g.isolation4.replace(ctx, write4)
	if hasIPv6() {
		err = cmp.Or(err, g.isolation6.replace(ctx, write6))
	}
	if len(in.Networks) == 0 || err == ErrNotAllowed || err == ErrMissing {
		return err
	}
	// This check comes after the rules, because the kernel loads br_netfilter for the first physdev match.
	if !exists("/proc/sys/net/bridge/bridge-nf-call-iptables") {
		return ErrNoBridgeFilter
	}
	for _, n := range in.Networks {
		err = cmp.Or(filterBridge(n.Bridge), err)
	}
	return err
}

// writeIPv4 also admits responses, so that private instances can open connections. IPv6 needs no such rule: project
// networks have no IPv6 subnet, and Docker clears only the IPv4 connection tracking entries of a stopped container.
func (in Isolation) writeIPv4(w io.Writer, prefix string) {
	fmt.Fprintf(w, "-A %s%s -m conntrack --ctstate ESTABLISHED,RELATED --ctdir REPLY -j RETURN\n", prefix, toIsolated)
	in.write(w, prefix)
}

func (in Isolation) write(w io.Writer, prefix string) {
	const bridged = "-m physdev --physdev-is-bridged"
	for _, n := range in.Networks {
		fmt.Fprintf(w, "-A %s%s -o %s -j %[1]s%[4]s\n", prefix, toBridge, n.Bridge, toIsolated)
	}
	for _, port := range in.Open {
		fmt.Fprintf(w, "-A %s%s %s --physdev-out %s -j RETURN\n", prefix, toIsolated, bridged, port)
	}
	// The first rule loads br_netfilter even if no port is open. The second drops routed packets.
	fmt.Fprintf(w, "-A %s%s %s -j DROP\n-A %[1]s%[2]s -j DROP\n", prefix, toIsolated, bridged)
}

func hasIPv6() bool { return exists("/proc/sys/net/ipv6") }

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
