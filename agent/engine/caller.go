package engine

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
)

// ProjectNetwork is a project's network on this Docker host.
type ProjectNetwork struct {
	ID, Project string
	Subnet      netip.Prefix
	Gateway     netip.Addr // the host's own address in it, which its containers reach
	Bridge      string     // the host's interface in it
	// Networks sets Running if one of this node's containers runs or is paused in it, and UsesResolver if one has
	// DNSGateway.
	Running, UsesResolver bool
}

func projectNetwork(n *network.Summary) ProjectNetwork {
	// Docker's way
	found := ProjectNetwork{ID: n.ID, Project: n.Labels[labelProject], Bridge: "br-" + n.ID[:min(12, len(n.ID))]}
	for _, ipam := range n.IPAM.Config {
		if subnet, err := netip.ParsePrefix(ipam.Subnet); err == nil && subnet.Addr().Is4() {
			found.Subnet, found.Gateway = subnet, gateway(ipam)
		}
	}
	return found
}

// ProjectNetworks lists the networks that have Docker containers of this node, running or not. Where two nodes share a
// Docker Engine, there are others beside them.
func (e *Engine) ProjectNetworks(ctx context.Context) ([]ProjectNetwork, error) {
	list, err := e.Networks(ctx)
	return slices.DeleteFunc(list, ProjectNetwork.IsInstall), err
}

// Networks lists ProjectNetworks and the networks of this node's installations.
func (e *Engine) Networks(ctx context.Context) (list []ProjectNetwork, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args := filters.NewArgs(filters.Arg("label", labelCluster+"="+e.cfg.ClusterID), filters.Arg("driver", "bridge"))
	all, err := e.docker.NetworkList(ctx, network.ListOptions{Filters: args})
	if err != nil {
		return nil, explain(err, "listing the project networks")
	}
	containers, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: e.mine()})
	if err != nil {
		return nil, explain(err, "listing Docker containers")
	}
	mine, running, resolving := make(map[string]bool), make(map[string]bool), make(map[string]bool)
	for i := range containers {
		c := &containers[i]
		project := c.Labels[labelProject]
		mine[project] = true
		running[project] = running[project] || c.State == container.StateRunning || c.State == container.StatePaused
		resolving[project] = resolving[project] ||
			c.State != container.StateExited && DNS(c.Labels[labelDNS]) == DNSGateway
	}
	for i := range all {
		n := projectNetwork(&all[i])
		n.Running, n.UsesResolver = running[n.Project], resolving[n.Project]
		used := mine[n.Project] || n.IsInstall() && all[i].Labels[labelNode] == e.cfg.NodeID
		if n.Project != "" && used && n.Gateway.IsValid() {
			list = append(list, n)
		}
	}
	return list, nil
}

// IsLocal tells whether an address is one of this machine's, as far as this process sees. That of a network's gateway
// is not where Docker runs in another network namespace: rootless, in a virtual machine, or where this process itself
// is in a Docker container.
func IsLocal(addr netip.Addr) bool { return slices.Contains(localAddresses(), addr) }

// Caller tells which container of this cluster and node has an address in a project's network, by what Docker says of
// the network at the moment. It is ErrNotFound where none has, or Docker's network of this id is no longer the
// project's.
func (e *Engine) Caller(ctx context.Context, n ProjectNetwork, from netip.Addr) (id string, err error) {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	info, err := e.docker.NetworkInspect(ctx, n.ID, network.InspectOptions{})
	if errdefs.IsNotFound(err) {
		return "", ErrNotFound
	}
	if err != nil {
		return "", explain(err, "inspecting a project network")
	}
	if info.Labels[labelCluster] != e.cfg.ClusterID || info.Labels[labelProject] != n.Project {
		return "", ErrNotFound
	}
	for dockerID, endpoint := range info.Containers {
		if addr, err := netip.ParsePrefix(endpoint.IPv4Address); err != nil || addr.Addr() != from {
			continue
		}
		found, err := e.inspect(ctx, dockerID)
		switch {
		case errors.Is(err, ErrNotFound):
			continue
		case err != nil:
			return "", err
		}
		labels := found.Config.Labels
		if labels[labelNode] == e.cfg.NodeID && labels[labelProject] == n.Project && labels[labelContainer] != "" {
			return labels[labelContainer], nil
		}
	}
	return "", ErrNotFound
}
