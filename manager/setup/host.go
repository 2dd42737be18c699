//go:build linux

package setup

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"kiosc/manager/settings"
	"kiosc/proxy"
)

// filesPort is where the agent serves small files to apps, and resolverPort where it resolves their names.
const filesPort, resolverPort = "8080", "8053"

const legacyDropIn = `# Added by kiosc setup: legacy iptables needs root for its lock file.
[Service]
User=root
CapabilityBoundingSet=CAP_NET_RAW
AmbientCapabilities=CAP_NET_RAW
ReadWritePaths=/run/xtables.lock
`

// planDockerHost prepares the machine for a new agent.
func (p *Plan) planDockerHost(ctx context.Context) error {
	m, otherwise := p.machine, ""
	if p.manager != nil {
		otherwise = " For a manager that runs no apps, use --no-agent."
	}
	if err := m.checkDocker(ctx, p.agent.after.Engine.Host); err != nil {
		return mistake("%v. To install it, run: apt install docker.io.%s", err, otherwise)
	}
	version, err := m.run(ctx, "iptables", "--version")
	if err != nil {
		return mistake("a Docker host needs iptables. To install it, run: apt install iptables.%s", otherwise)
	}
	create := func(purpose, path, content string) {
		if !exists(path) {
			p.add(purpose+" in "+path, func(context.Context) error {
				return writeFile(path, []byte(content), 0o644, -1, -1)
			})
		}
	}
	if strings.Contains(version, "legacy") {
		create("Run the agent as root, for legacy iptables,",
			filepath.Join(m.units, p.agent.unit()+".service.d", "legacy.conf"), legacyDropIn)
	}
	create("Load br_netfilter at boot, to isolate per-user instances,", filepath.Join(m.modules, "kiosc.conf"),
		"# Added by kiosc setup: isolates per-user instances.\nbr_netfilter\n")
	if !exists("/proc/sys/net/bridge") {
		p.add("Run modprobe br_netfilter", func(ctx context.Context) error {
			if _, err := m.run(ctx, "modprobe", "br_netfilter"); err != nil {
				p.note("Per-user instances are not isolated: %v", err)
			}
			return nil
		})
	}
	return nil
}

// webAddresses are the manager's listen addresses for browsers.
func webAddresses(v *settings.Values) []string {
	cfg := v.Manager
	list := []string{cfg.Listen, cfg.HTTPListen}
	host, text, _ := net.SplitHostPort(cfg.Listen)
	port, _ := strconv.Atoi(text)
	switch web := cfg.Web; {
	case web.Apps != nil:
	case cfg.AppListen != "":
		list = append(list, cfg.AppListen)
	case web.AppURL == nil:
		list = append(list, net.JoinHostPort(host, strconv.Itoa(proxy.SecondPort(port))))
	case web.Site != nil && proxy.PortOf(web.Site) == port && proxy.PortOf(web.AppURL) != port:
		list = append(list, net.JoinHostPort(host, strconv.Itoa(proxy.PortOf(web.AppURL))))
	}
	return slices.DeleteFunc(list, func(address string) bool { return address == "" })
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}

func onAllAddresses(address string) bool {
	host, _, _ := net.SplitHostPort(address)
	return host == "" || net.ParseIP(host).IsUnspecified()
}

func checkFree(address string) error {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	return listener.Close()
}

// planPorts checks that the new ports are free, and opens them in the host's firewall.
func (p *Plan) planPorts(ctx context.Context) error {
	var open []string
	if n := p.manager; n != nil {
		old, cluster := append(webAddresses(n.before), n.before.Manager.ClusterListen), n.after.Manager.ClusterListen
		for _, address := range append(webAddresses(n.after), cluster) {
			if !n.New && slices.Contains(old, address) {
				continue
			}
			if p.agent != nil && onAllAddresses(address) && portOf(address) == filesPort {
				return mistake("the manager cannot listen on %s, because the agent needs that port for small files. "+
					"Use --listen with a specific address or another port", address)
			}
			held := n.active && slices.ContainsFunc(old, func(a string) bool { return portOf(a) == portOf(address) })
			if !held {
				if err := checkFree(address); err != nil {
					return mistake("the manager needs %s: %v. Stop the program that uses it, or choose another "+
						"address; behind a reverse proxy, use --trusted-proxies", address, err)
				}
			}
			if host, _, _ := net.SplitHostPort(address); address != cluster && !isLoopback(host) {
				open = append(open, portOf(address))
			}
		}
	}
	// Only a listener on all addresses conflicts with this one.
	if n := p.agent; n != nil && n.New && !n.active && checkFree("127.0.0.2:"+filesPort) != nil {
		p.note("Another program listens on port %s of all addresses, so apps cannot download small files.", filesPort)
	}
	p.planFirewall(ctx, open)
	return nil
}

// planFirewall adds rules to ufw. For firewalld it only prints them, because the zones are the administrator's choice.
// It never opens the cluster port, nor a port that only a reverse proxy should reach.
func (p *Plan) planFirewall(ctx context.Context, ports []string) {
	m, newAgent, newManager := p.machine, p.agent != nil && p.agent.New, p.manager != nil && p.manager.New
	if len(ports) == 0 && !newAgent && !newManager {
		return
	}
	status, _ := m.run(ctx, "ufw", "status")
	ufw := strings.Contains(status, "Status: active")
	if !ufw && m.property(ctx, "firewalld", "ActiveState") != "active" {
		return
	}
	if len(ports) > 0 && len(p.manager.after.Manager.Web.TrustedProxies) > 0 {
		p.note("Open TCP port %s in the firewall, for the reverse proxy only.", ports[0])
		ports = nil
	}
	if newManager {
		port := portOf(p.manager.after.Manager.ClusterListen)
		command := "ufw allow from ADDRESS to any port " + port + " proto tcp"
		if !ufw {
			command = "firewall-cmd --permanent --add-rich-rule='rule family=ipv4 source address=ADDRESS port port=" +
				port + " protocol=tcp accept' && firewall-cmd --reload"
		}
		if p.progress.NewSite {
			p.note("The cluster port stays closed. For each other node, run: %s", command)
		} else {
			p.note("This manager cannot join until the others reach its cluster port, which setup does not open. For "+
				"each other node, run now: %s", command)
		}
	}
	var ufwRules, firewalldRules []string
	for _, port := range ports {
		ufwRules = append(ufwRules, "allow "+port+"/tcp")
		firewalldRules = append(firewalldRules, "--add-port="+port+"/tcp")
	}
	if newAgent {
		from := fmt.Sprintf("allow from %s to any port ", p.agent.after.Engine.SubnetPool)
		ufwRules = append(ufwRules, from+filesPort+" proto tcp", from+resolverPort)
		firewalldRules = append(firewalldRules,
			fmt.Sprintf("--zone=docker --add-port={%s/tcp,%s/tcp,%[2]s/udp}", filesPort, resolverPort))
	}
	if !ufw {
		for _, rule := range firewalldRules {
			p.note("firewalld is active. Run: firewall-cmd --permanent %s && firewall-cmd --reload", rule)
		}
		return
	}
	for _, rule := range ufwRules {
		p.add("Run ufw "+rule, func(ctx context.Context) error {
			_, err := m.run(ctx, "ufw", strings.Fields(rule)...)
			return err
		})
	}
}
