package projects

import (
	"net"
	"net/netip"
	"slices"
	"strings"

	"kiosc/cluster/egress"
	"kiosc/cluster/state"
)

// protectedHosts returns destinations that no policy of a project opens, but that an agent may not have marked: it sees
// no address in a blocked lookup, and does not know the containers of other hosts.
func protectedHosts(tx *state.Tx, project string, attempts []state.BlockedDestination) (map[string]bool, error) {
	hosts := make(map[string]bool)
	nodes, err := tx.Nodes()
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		host, _, _ := net.SplitHostPort(n.Address) // only managers have one
		if name := strings.ToLower(strings.TrimSuffix(host, ".")); egress.ValidName(name) {
			hosts[name] = true
		}
	}
	mayBeContainer := func(b state.BlockedDestination) bool {
		addr, _ := netip.ParseAddr(b.Destination.Host)
		return addr.IsPrivate() && !b.Destination.Protected
	}
	if !slices.ContainsFunc(attempts, mayBeContainer) { // spares most pages the walk through all instances
		return hosts, nil
	}
	return hosts, tx.EachInstance(func(in state.Instance) bool {
		if in.Project != project && in.IP != "" {
			hosts[in.IP] = true
		}
		return true
	})
}
