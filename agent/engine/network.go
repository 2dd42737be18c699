package engine

import (
	"context"
	"fmt"
	"iter"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
)

// subnetBits is the size of a project's network: 61 containers on one Docker host.
const subnetBits = 26

// SubnetPool returns the range from which project networks get their subnets.
func (e *Engine) SubnetPool() netip.Prefix { return e.cfg.SubnetPool.Masked() }

// networkName is the name of a project's network on this Docker host.
func (e *Engine) networkName(project string) string {
	return "kiosc-" + e.cfg.ClusterID[:min(8, len(e.cfg.ClusterID))] + "-" + project
}

// ensureNetwork makes the project's bridge network unless it is there. Docker's own choice of subnets ends after about
// thirty networks, so ours are cut from the pool. The caller holds e.networks.
func (e *Engine) ensureNetwork(ctx context.Context, limit time.Duration, project string) (ProjectNetwork, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	name := e.networkName(project)
	all, err := e.docker.NetworkList(ctx, network.ListOptions{})
	if err != nil {
		return ProjectNetwork{}, explain(err, "listing Docker's networks")
	}
	taken := localSubnets()
	for _, n := range all {
		if n.Name == name && n.Labels[labelCluster] == e.cfg.ClusterID {
			return projectNetwork(&n), nil
		}
		for _, ipam := range n.IPAM.Config {
			if p, err := netip.ParsePrefix(ipam.Subnet); err == nil {
				taken = append(taken, p)
			}
		}
	}
	for subnet := range freeSubnets(e.SubnetPool(), taken) {
		made, err := e.docker.NetworkCreate(ctx, name, network.CreateOptions{
			Driver:     "bridge",
			EnableIPv6: new(false),
			IPAM: &network.IPAM{
				Config: []network.IPAMConfig{{Subnet: subnet.String(), Gateway: subnet.Addr().Next().String()}},
			},
			Labels: map[string]string{labelCluster: e.cfg.ClusterID, labelNode: e.cfg.NodeID, labelProject: project},
		})
		if err == nil {
			n := projectNetwork(&network.Summary{ID: made.ID})
			n.Project, n.Subnet, n.Gateway = project, subnet, subnet.Addr().Next()
			return n, nil
		}
		if !strings.Contains(err.Error(), "overlap") { // Docker gives no code for it
			return ProjectNetwork{}, e.judge(ctx, limit, explainRules(err), "creating the project network")
		}
	}
	return ProjectNetwork{}, fmt.Errorf("the subnet pool %s %w; set KIOSC_SUBNET_POOL to a larger range",
		e.cfg.SubnetPool, errNoSubnet)
}

// MasqueradedBridge returns the interface of Docker's default network if Docker masquerades it, and otherwise "".
// Docker does not if it runs with iptables=false or ip-masq=false, which its API does not show in any other way.
func (e *Engine) MasqueradedBridge(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	n, err := e.docker.NetworkInspect(ctx, network.NetworkBridge, network.InspectOptions{})
	if err != nil && !errdefs.IsNotFound(err) {
		return "", explain(err, "inspecting Docker's default network")
	}
	if n.Options["com.docker.network.bridge.enable_ip_masquerade"] != "true" {
		return "", nil
	}
	return n.Options["com.docker.network.bridge.name"], nil
}

// freeSubnets yields the subnets of the pool that are not taken. Those whose gateway still has a listener come last.
// The file server, resolver and installation proxy of this or another agent briefly outlive their network. They would
// occupy the new network's ports and receive its requests.
func freeSubnets(pool netip.Prefix, taken []netip.Prefix) iter.Seq[netip.Prefix] {
	return func(yield func(netip.Prefix) bool) {
		listeners := localListeners()
		var last []netip.Prefix
		for subnet := netip.PrefixFrom(pool.Addr(), subnetBits); pool.Contains(subnet.Addr()); subnet = after(subnet) {
			switch {
			case overlaps(taken, subnet):
			case slices.ContainsFunc(listeners, func(l netip.AddrPort) bool { return subnet.Contains(l.Addr()) }):
				last = append(last, subnet)
			case !yield(subnet):
				return
			}
		}
		slices.Values(last)(yield)
	}
}

// after is the next subnet of the same size.
func after(p netip.Prefix) netip.Prefix {
	a := p.Addr().As4()
	n := uint32(a[0])<<24 | uint32(a[1])<<16 | uint32(a[2])<<8 | uint32(a[3])
	n += 1 << (32 - p.Bits())
	return netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(n >> 24), byte(n >> 16), byte(n >> 8), byte(n)}), p.Bits())
}

func overlaps(taken []netip.Prefix, p netip.Prefix) bool {
	for _, t := range taken {
		if t.Overlaps(p) {
			return true
		}
	}
	return false
}

// localSubnets are the networks that this machine is in.
func localSubnets() (subnets []netip.Prefix) {
	for _, p := range localPrefixes() {
		subnets = append(subnets, p.Masked())
	}
	return subnets
}

// localAddresses are this machine's own.
func localAddresses() (addresses []netip.Addr) {
	for _, p := range localPrefixes() {
		addresses = append(addresses, p.Addr())
	}
	return addresses
}

func localPrefixes() (prefixes []netip.Prefix) {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return nil // Docker refuses what overlaps, too
	}
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

// pruneNetwork removes the project's network if no Docker container is left in it, running or not.
func (e *Engine) pruneNetwork(ctx context.Context, project string) error {
	if project == "" {
		return nil
	}
	e.networks.Lock()
	defer e.networks.Unlock()
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	// Not only this node's: where two nodes share a Docker Engine they share its networks. And asked of the containers,
	// because a network doesn't show those that were never started.
	args := filters.NewArgs(filters.Arg("label", labelCluster+"="+e.cfg.ClusterID),
		filters.Arg("label", labelProject+"="+project))
	left, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: args})
	if err != nil || len(left) > 0 {
		return explain(err, "listing the project's Docker containers")
	}
	empty, err := e.docker.NetworkList(ctx, network.ListOptions{Filters: args})
	if err != nil {
		return explain(err, "listing the project's networks")
	}
	for _, n := range empty {
		if err := e.docker.NetworkRemove(ctx, n.ID); err != nil && !errdefs.IsNotFound(err) {
			return explain(err, "removing the project network")
		}
	}
	return nil
}
