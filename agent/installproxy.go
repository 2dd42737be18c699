package agent

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"kiosc/agent/content"
	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/agent/installproxy"
	"kiosc/cluster/msg"
	"kiosc/cluster/transfer"
)

// proxyAccess leads one installation to the site's proxy. It does nothing if the site has none.
type proxyAccess struct {
	agent  *Agent
	job    *transfer.Install
	direct []string // the hosts that the command reaches through the firewall instead

	proxy   *installproxy.Proxy
	address string
}

func (a *Agent) newProxyAccess(ctx context.Context, job *transfer.Install) *proxyAccess {
	p := &proxyAccess{agent: a, job: job}
	if job.Proxy != "" {
		p.direct = slices.Concat(job.NoProxy, installproxy.Direct(ctx, job.Mirrors))
	}
	return p
}

// open implements engine.Installation.Connect.
func (p *proxyAccess) open(ctx context.Context, n engine.ProjectNetwork) ([]string, error) {
	if p.job.Proxy == "" {
		return nil, nil
	}
	protects, err := p.agent.firewall.protectedFromProxy()
	if err != nil {
		return nil, err
	}
	// A host's own firewall has this port open for small files, which an installation does not get.
	listener, err := net.Listen("tcp4", netip.AddrPortFrom(n.Gateway, content.Port).String())
	if err != nil {
		listener, err = net.Listen("tcp4", netip.AddrPortFrom(n.Gateway, 0).String())
	}
	if err != nil {
		return nil, fmt.Errorf("starting the proxy of the installation: %w", err)
	}
	p.address = listener.Addr().String()
	p.proxy, err = installproxy.Start(ctx, listener, installproxy.Config{
		Upstream: p.job.Proxy,
		CA:       p.job.CA,
		Clients:  n.Subnet,
		Policy:   p.job.Egress,
		Mirrors:  p.job.Mirrors,
		Protects: protects,
		Lookup: func(ctx context.Context, name string) ([]netip.Addr, error) {
			return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
		},
	})
	return installproxy.Environment(p.address, p.direct), err
}

// reachable returns the addresses that the firewall must open.
func (p *proxyAccess) reachable() []string {
	if p.proxy == nil {
		return p.job.Mirrors
	}
	// Names that only the site's proxy can resolve would use up the time for the others.
	direct := slices.DeleteFunc(slices.Clone(p.job.Mirrors), func(mirror string) bool {
		host, _, _ := net.SplitHostPort(mirror)
		return !slices.Contains(p.direct, host)
	})
	return append(direct, p.address)
}

// close returns the log lines about blocked and failed requests.
func (p *proxyAccess) close() []msg.Text {
	if p.proxy == nil {
		return nil
	}
	return p.proxy.Close()
}

// protectedFromProxy ignores the host's exceptions for apps, which need no proxy.
func (f *firewallSync) protectedFromProxy() (func(netip.Addr) bool, error) {
	bridged, err := firewall.BridgedSubnets()
	if err != nil {
		return nil, fmt.Errorf("listing the subnets of Docker networks: %w", err)
	}
	bridged = append(bridged, f.agent.engine.SubnetPool())
	return func(addr netip.Addr) bool {
		f.mu.Lock()
		local := f.local
		f.mu.Unlock()
		return firewall.Rules{Nodes: slices.Concat(f.nodes(), local), Bridged: bridged}.Protects(addr)
	}, nil
}
