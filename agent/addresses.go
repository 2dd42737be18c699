package agent

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"kiosc/cluster/wire"
)

// ownAddresses returns all addresses of this host, and those for wire.Inventory.Addresses. Docker's bridges are not
// among the latter, because every host uses the same subnets for them.
func ownAddresses() (all []netip.Addr, reachable []string) {
	interfaces, _ := net.Interfaces() // the next check lists them again
	for _, i := range interfaces {
		if strings.HasPrefix(i.Name, "veth") {
			continue
		}
		addresses, _ := i.Addrs()
		for _, a := range addresses {
			prefix, err := netip.ParsePrefix(a.String())
			if err != nil {
				continue
			}
			all = append(all, prefix.Addr())
			if prefix.Addr().IsGlobalUnicast() && !dockerBridge.MatchString(i.Name) {
				reachable = append(reachable, prefix.Addr().String())
			}
		}
	}
	return all, reachable[:min(len(reachable), wire.MaxAddresses)]
}

var dockerBridge = regexp.MustCompile(`^(docker0|docker_gwbridge|br-[0-9a-f]{12})$`)

// refreshAddresses reports whether the addresses for the inventory have changed.
func (f *firewallSync) refreshAddresses() bool {
	all, reachable := ownAddresses()
	f.mu.Lock()
	defer f.mu.Unlock()
	changed := !slices.Equal(reachable, f.reachable)
	f.local, f.reachable = all, reachable
	return changed
}

func (f *firewallSync) addresses() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.reachable
}

// nodes returns the addresses of the managers and the other Docker hosts.
func (f *firewallSync) nodes() []netip.Addr {
	f.mu.Lock()
	nodes := slices.Clone(f.managers)
	f.mu.Unlock()
	for _, text := range f.hosts.get() {
		if addr, err := netip.ParseAddr(text); err == nil && addr.Zone() == "" && addr.IsGlobalUnicast() {
			nodes = append(nodes, addr.Unmap())
		}
	}
	slices.SortFunc(nodes, netip.Addr.Compare)
	return slices.Compact(nodes)
}
