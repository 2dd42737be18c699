package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"
	"time"

	"kiosc/agent/enforcer"
	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// restoredWarning is how long a node reports that its rules were restored.
const restoredWarning = 10 * time.Minute

var (
	errNoFirewall = msg.Error("the agent runs without a firewall")
	// errUnfiltered makes a start create its Docker container again.
	errUnfiltered = errors.New("the Docker container was created before the egress policy")
)

// egressStatus is nil only for older agents.
func (f *firewallSync) egressStatus() *wire.EgressStatus {
	if f.agent.cfg.Firewall == nil {
		return &wire.EgressStatus{Problem: enforcer.Problem(errNoFirewall)}
	}
	return new(f.egress.Status())
}

func (f *firewallSync) setPolicy(m *wire.Egress) {
	if f.egress.SetPolicy(m.Project, m.Policy) && m.Policy.Restricted {
		f.wake()
	}
}

// enforce applies the egress policies. The error is that of the starting project.
func (f *firewallSync) enforce(networks []engine.ProjectNetwork, mismatches map[string]error,
	protects func(netip.Addr) bool, starting string) error {
	var list []enforcer.Network
	for _, n := range networks {
		list = append(list, enforcer.Network{
			Network:      firewallNetwork(n),
			Project:      n.Project,
			Subnet:       n.Subnet,
			Running:      n.Running,
			UsesResolver: n.UsesResolver,
			Mismatch:     mismatches[n.Project],
		})
	}
	return f.egress.Sync(list, protects, starting)
}

// noteRestored raises a warning, unless the copies of the rules have kept the apps confined.
func (f *firewallSync) noteRestored() {
	if f.guarded.Load() {
		f.agent.logger.Info("restored firewall rules that another program had removed; their copies stayed in force")
		return
	}
	now := time.Now()
	f.restored.Store(&now)
	f.agent.engine.Warn("restored", msg.New("Another program removed or changed the agent's firewall rules. They were "+
		"restored at %s. Check what reloads this host's firewall.", msg.Moment(now)))
}

func (f *firewallSync) expireRestored() {
	if at := f.restored.Load(); at != nil && time.Since(*at) > restoredWarning && f.restored.CompareAndSwap(at, nil) {
		f.agent.engine.Warn("restored", "")
	}
}

// dnsFor returns the DNS for a new Docker container.
func (f *firewallSync) dnsFor(restricted bool) engine.DNS {
	onlyFromHost := func(server netip.Addr) bool { return server.IsLoopback() || server.Is6() }
	switch {
	case restricted:
		return engine.DNSGateway
	case slices.ContainsFunc(enforcer.Nameservers(resolvConf), onlyFromHost):
		return engine.DNSLoopback
	}
	return engine.DNSDirect
}

// unfiltered lists the Docker containers of restricted projects whose DNS queries would bypass the agent's resolver.
func (f *firewallSync) unfiltered(ctx context.Context) ([]engine.Resolving, error) {
	if !f.egress.AnyRestricted() {
		return nil, nil
	}
	all, err := f.agent.engine.Resolving(ctx)
	all = slices.DeleteFunc(all, func(c engine.Resolving) bool {
		return !f.egress.Restricted(c.Project) || c.DNS == engine.DNSGateway
	})
	if len(all) == 0 || f.dnsFor(false) == engine.DNSLoopback { // Docker reads the file again at each start
		return all, err
	}
	onHost, err := f.agent.engine.ResolvesOnHost(ctx)
	return slices.DeleteFunc(all, func(c engine.Resolving) bool { return !onHost && c.DNS != engine.DNSLoopback }), err
}

// The log lines of instances that stopUnfiltered stops.
const (
	stoppedForDNS     = "Restarting the app, so that the project's egress policy applies to its DNS queries."
	stoppedForNetwork = "Stopping the app, because the project's egress policy cannot be enforced in its network."
)

// stopUnfiltered stops them, and those of restricted projects with a broken network. They count as interrupted, so that
// the leader starts them again.
func (f *firewallSync) stopUnfiltered(ctx context.Context, stopping *sync.WaitGroup) {
	a := f.agent
	stop := func(c engine.Resolving, reason string) {
		if !c.Started || !a.watch.markUnfiltered(c.DockerID, reason) {
			return
		}
		stopping.Go(func() {
			if err := a.engine.Stop(ctx, c.DockerID, stopGrace); err != nil {
				a.watch.markUnfiltered(c.DockerID, "")
				a.logger.Warn("cannot stop a Docker container that its egress policy does not cover",
					"container", c.Instance, "error", err)
			}
		})
	}
	list, _ := f.unfiltered(ctx) // retried at the next check
	for _, c := range list {
		stop(c, stoppedForDNS)
	}
	if broken := f.egress.Broken(); len(broken) > 0 {
		list, _ = a.engine.Resolving(ctx) // likewise
		for _, c := range list {
			if slices.Contains(broken, c.Project) {
				stop(c, stoppedForNetwork)
			}
		}
	}
}

// markUnfiltered sets the reason for a stop, or clears it. It reports whether the container had none before.
func (w *watch) markUnfiltered(dockerID, reason string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.unfiltered[dockerID]
	if delete(w.unfiltered, dockerID); reason != "" {
		w.unfiltered[dockerID] = reason
	}
	return before == ""
}

// explainUnfiltered completes the report about a Docker container that stopUnfiltered has stopped.
func (w *watch) explainUnfiltered(r *wire.Report) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if reason := w.unfiltered[r.Observed.DockerID]; r.State == "exited" && reason != "" {
		r.Observed.Interrupted = true
		r.Lines = []wire.TaskLine{{Time: time.Now(), Process: "task", Level: "warning", Text: reason}}
	}
}

// checkEgress fails unless a restricted project's policy is in force for a Docker container that is about to start.
func (x *execution) checkEgress(ctx context.Context, dockerID string, notEnforced error) error {
	f, project := x.agent.firewall, x.order.Spec.Project
	if !f.egress.Restricted(project) {
		return nil
	}
	if notEnforced != nil {
		return errNotEnforced(notEnforced)
	}
	list, err := f.unfiltered(ctx)
	if slices.ContainsFunc(list, func(c engine.Resolving) bool { return c.DockerID == dockerID }) {
		return errUnfiltered
	}
	f.egress.Starting(project, x.order.Container)
	return err
}

func errNotEnforced(reason error) error {
	return msg.Error(msg.New("the Docker host cannot enforce the project's egress policy: %s", reason),
		engine.ErrHostFault)
}
