package engine

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/network"
)

// IsolatedNetwork is a project's network in which this node has private instances, running or not.
type IsolatedNetwork struct {
	ProjectNetwork
	// Open has the MAC addresses of its other Docker containers.
	Open []string
}

// IsolatedNetworks lists the networks with private instances, ordered by project. An instance is private if it was
// created with wire.Spec.Private, or if its ID is in private.
func (e *Engine) IsolatedNetworks(ctx context.Context, private []string) (list []IsolatedNetwork, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	ours := filters.NewArgs(filters.Arg("label", labelCluster+"="+e.cfg.ClusterID))
	containers, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: ours})
	if err != nil {
		return nil, explain(err, "listing Docker containers")
	}
	closed, projects := make(map[string]bool), make(map[string]bool)
	for i := range containers {
		labels := containers[i].Labels
		if labels[labelPrivate] != "true" && !slices.Contains(private, labels[labelContainer]) {
			continue
		}
		closed[containers[i].ID] = true
		if labels[labelNode] == e.cfg.NodeID {
			projects[labels[labelProject]] = true
		}
	}
	for _, project := range slices.Sorted(maps.Keys(projects)) {
		// Unlike the list of containers, a network never shows an address that Docker has already reassigned.
		info, err := e.docker.NetworkInspect(ctx, e.networkName(project), network.InspectOptions{})
		if errdefs.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, explain(err, "inspecting a project network")
		}
		n := IsolatedNetwork{ProjectNetwork: projectNetwork(&info)}
		for id, endpoint := range info.Containers {
			// An endpoint that is not attached to its container yet is listed as "ep-" and its own ID.
			if !closed[id] && !strings.HasPrefix(id, "ep-") {
				n.Open = append(n.Open, endpoint.MacAddress)
			}
		}
		list = append(list, n)
	}
	return list, nil
}
