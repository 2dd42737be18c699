package engine

import (
	"context"
	"net/netip"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/versions"
)

// labelDNS holds a Docker container's DNS.
const labelDNS = "kiosc.dns"

// DNS is where Docker's embedded resolver forwards a container's queries. It is fixed at creation, and empty for the
// containers of older agents.
type DNS string

const (
	// DNSGateway is the agent's resolver.
	DNSGateway DNS = "gateway"
	// DNSDirect is the host's nameservers, which the container's firewall rules apply to, unless ResolvesOnHost.
	DNSDirect DNS = "direct"
	// DNSLoopback is a nameserver that the container cannot reach, because it is on the host's loopback interface or
	// needs IPv6. Docker queries it from outside the container, so the rules do not apply.
	DNSLoopback DNS = "loopback"
)

func (d DNS) configure(config *container.Config, host *container.HostConfig, gateway netip.Addr) {
	config.Labels[labelDNS] = string(d)
	if d == DNSGateway {
		host.DNS = []string{gateway.String()}
	}
}

// ResolvesOnHost reports whether Docker queries all of the host's nameservers from outside the container, as it does
// since version 28. The negotiated API version would not show an upgrade of Docker.
func (e *Engine) ResolvesOnHost(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	version, err := e.docker.ServerVersion(ctx)
	return versions.GreaterThanOrEqualTo(version.APIVersion, "1.48"), explain(err, "reading Docker's version")
}

// Resolving is a Docker container that can send DNS queries now or after its start.
type Resolving struct {
	DockerID, Project, Instance string
	Started                     bool
	DNS                         DNS
}

// Resolving lists this node's created, running and paused Docker containers.
func (e *Engine) Resolving(ctx context.Context) (list []Resolving, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args := e.mine()
	for _, state := range []string{container.StateCreated, container.StateRunning, container.StatePaused} {
		args.Add("status", state)
	}
	found, err := e.docker.ContainerList(ctx, container.ListOptions{All: true, Filters: args})
	for i := range found {
		c := &found[i]
		list = append(list, Resolving{
			DockerID: c.ID,
			Project:  c.Labels[labelProject],
			Instance: c.Labels[labelContainer],
			Started:  c.State != container.StateCreated,
			DNS:      DNS(c.Labels[labelDNS]),
		})
	}
	return list, explain(err, "listing Docker containers")
}
