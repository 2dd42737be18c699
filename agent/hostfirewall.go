package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"kiosc/agent/content"
	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
)

const (
	// repairPause spaces out the repairs that notifications cause. The first one is immediate.
	repairPause = 250 * time.Millisecond
	// diagnosisDelay lets a reload of the host's firewall finish. diagnosisPause limits the work if it never does.
	diagnosisDelay, diagnosisPause = time.Second, 3 * time.Second
	// Legacy iptables sends no notifications, so the diagnosis is also repeated: rarely, unless it has found a problem.
	diagnoseHealthy, diagnoseBroken = time.Hour, time.Minute
)

const noDockerRules msg.Text = "Docker's firewall rules are missing, so apps cannot reach other servers and new " +
	"project networks fail. A firewall reload, such as \"flush ruleset\" in /etc/nftables.conf, removes them. " +
	"Run: systemctl restart docker"

// watchKernel passes on the kernel's notifications until ctx ends.
func (f *firewallSync) watchKernel(ctx context.Context) {
	changes := firewall.Changes{Damage: func() { notify(f.damaged) }, HostRules: f.diagnoseSoon}
	if err := f.agent.cfg.Firewall.Watch(ctx, changes); err != nil {
		f.agent.logger.Info("changes to the firewall are noticed only by the periodic check", "reason", err)
	}
}

// repair has both sets of rules checked after damage. Those of egress policies do not wait for Docker.
func (f *firewallSync) repair(ctx context.Context) {
	for {
		select {
		case <-f.damaged:
			f.egress.Check()
			f.wake()
		case <-ctx.Done():
		}
		if backoff.Sleep(ctx, repairPause) != nil {
			return
		}
	}
}

func (f *firewallSync) diagnoseSoon() { notify(f.undiagnosed) }

func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// diagnose warns about the host's own firewall until ctx ends. Starts never wait for it.
func (f *firewallSync) diagnose(ctx context.Context) {
	for backoff.Sleep(ctx, diagnosisDelay) == nil {
		select {
		case <-f.undiagnosed: // this round covers it
		default:
		}
		next := diagnoseHealthy
		for topic, check := range map[string]func(context.Context) (msg.Text, error){
			"docker-rules": f.checkDockerRules, "blocked-ports": f.checkPorts} {
			var warning msg.Text
			err := f.checkEngine(ctx)
			if err == nil {
				warning, err = check(ctx)
			}
			if err == nil {
				f.agent.engine.Warn(topic, warning)
			} else { // the previous result stands
				f.agent.logger.Debug("cannot check the host's firewall", "topic", topic, "error", err)
			}
			if warning != "" || err != nil && !isHostLimit(err) {
				next = diagnoseBroken
			}
		}
		_ = backoff.Sleep(ctx, diagnosisPause) // the loop ends with ctx
		select {
		case <-f.undiagnosed:
		case <-time.After(next):
		case <-ctx.Done():
		}
	}
}

func (f *firewallSync) checkDockerRules(ctx context.Context) (msg.Text, error) {
	bridge, err := f.agent.engine.MasqueradedBridge(ctx)
	if err != nil || bridge == "" {
		return "", err
	}
	if present, err := firewall.HasDockerRules(ctx, bridge); err != nil || present {
		return "", err
	}
	return noDockerRules, nil
}

// probeTarget is a network from which the host's ports can be probed.
type probeTarget struct {
	firewall.Network
	subnet netip.Prefix
}

// chooseProbeTarget prefers a network with a resolver, because the agent's own rules close that port to the others. The
// first network of each kind is probed without a notification. f.looking is held.
func (f *firewallSync) chooseProbeTarget(networks []engine.ProjectNetwork) {
	var best *probeTarget
	for _, n := range networks {
		t := &probeTarget{firewallNetwork(n), n.Subnet}
		t.Resolver = f.egress.Resolves(n.Bridge)
		if !n.IsInstall() && (best == nil || t.Resolver && !best.Resolver) && t.Verify() == nil {
			best = t
		}
	}
	if f.target.Store(best); best != nil && !f.probed[best.Resolver] {
		f.probed[best.Resolver] = true
		f.diagnoseSoon()
	}
}

var errNoProbeSubnet = errors.New("the last addresses of the subnet pool are in use")

// standIn returns the target for a host without project networks: the last four addresses of the pool.
func standIn(pool netip.Prefix) (*probeTarget, error) {
	subnet := netip.PrefixFrom(firewall.LastAddr(pool), 30).Masked()
	used, err := firewall.BridgedSubnets()
	if slices.ContainsFunc(used, subnet.Overlaps) {
		err = errNoProbeSubnet
	}
	gateway := netip.AddrPortFrom(subnet.Addr().Next(), content.Port)
	return &probeTarget{firewall.Network{Gateway: gateway, Resolver: true}, subnet}, err
}

func (f *firewallSync) checkPorts(ctx context.Context) (_ msg.Text, err error) {
	pool, target := f.agent.engine.SubnetPool(), f.target.Load()
	if target == nil || target.Verify() != nil {
		if target, err = standIn(pool); err != nil {
			return "", err
		}
	}
	ports := []firewall.HostPort{{Protocol: "tcp", Number: content.Port}}
	if target.Resolver {
		ports = append(ports, firewall.HostPort{Protocol: "tcp", Number: firewall.ResolverPort},
			firewall.HostPort{Protocol: "udp", Number: firewall.ResolverPort})
	}
	blocked, err := f.agent.cfg.Firewall.Probe(ctx, target.Network, target.subnet, ports)
	if len(blocked) == 0 {
		return "", err
	}
	var names []string
	for _, port := range blocked {
		names = append(names, port.String())
	}
	commands, permanent := firewall.AllowCommands(ctx, pool, blocked)
	problem := msg.New("The host's firewall blocks ports that apps need for small files or DNS: %s.",
		strings.Join(names, ", "))
	if permanent {
		return msg.New("%s Run: %s", problem, commands), nil
	}
	return msg.New("%s Add these rules to its configuration, and run: %s", problem, commands), nil
}
