package agent

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"kiosc/agent/engine"
	"kiosc/agent/firewall"
	"kiosc/cluster/msg"
)

// privateFile has the last wire.Lease.Private, one ID per line. Docker cannot add a label to an existing container,
// and an agent that restarts without a leader must not open the instances that lack it.
const privateFile = "private-instances"

// hostLimits are the lasting reasons why a host cannot isolate instances. Apps start there with a warning.
var hostLimits = []error{errPodman, errElsewhere, firewall.ErrNotAllowed, firewall.ErrMissing, firewall.ErrMissingIPv6,
	firewall.ErrNoBridgeFilter, firewall.ErrMismatch}

func isHostLimit(err error) bool {
	return slices.ContainsFunc(hostLimits, func(limit error) bool { return errors.Is(err, limit) })
}

// isolate writes the rules that protect private instances. unsupported is the result of checkEngine.
func (f *firewallSync) isolate(ctx context.Context, unsupported error) error {
	// The ports come first. If Docker then reassigns a MAC address, the stale match opens a port that is gone. In the
	// other order, it could open the port of a private instance.
	ports, portsErr := firewall.Ports()
	networks, err := f.agent.engine.IsolatedNetworks(ctx, f.private.get())
	if err != nil {
		return err
	}
	f.isolating.Store(len(networks) > 0)
	if err := cmp.Or(unsupported, portsErr); err != nil {
		return err
	}
	var rules firewall.Isolation
	var plain []engine.ProjectNetwork
	for _, n := range networks {
		rules.Networks = append(rules.Networks, firewallNetwork(n.ProjectNetwork))
		plain = append(plain, n.ProjectNetwork)
		for _, port := range ports {
			if port.Bridge == n.Bridge && slices.Contains(n.Open, port.MAC) {
				rules.Open = append(rules.Open, port.Name)
			}
		}
	}
	if err := f.agent.cfg.Firewall.Isolate(ctx, rules); err != nil {
		return err
	}
	mismatches, err := f.verify(ctx, plain)
	return cmp.Or(err, firstOf(mismatches))
}

// isolationWarning is empty if the host has no unprotected private instances.
func (f *firewallSync) isolationWarning(reason error) msg.Text {
	if reason == nil || !f.isolating.Load() {
		return ""
	}
	return msg.New("Per-user and seat instances are not isolated from other instances: %s.", reason)
}

// portsChanged has the rules rewritten, because a container that starts in an isolated network is closed until then.
func (f *firewallSync) portsChanged() {
	if f.isolating.Load() {
		f.wake()
	}
}

func (f *firewallSync) wake() { notify(f.due) }

// setPrivate takes the leader's list of private instances. Most leases have none, nor do any from an older leader.
func (f *firewallSync) setPrivate(ids []string) {
	if len(ids) > 0 && f.private.set(ids) {
		f.wake()
	}
}

// protect writes the firewall rules before a start. A private instance starts without them only if the host can never
// have them, and one with an egress policy never does.
func (x *execution) protect(ctx context.Context, dockerID string) error {
	gaps, err := x.agent.firewall.reconcile(ctx, x.order.Spec.Project)
	if err == nil {
		err = x.checkEgress(ctx, dockerID, gaps.notEnforced)
	}
	notIsolated := gaps.notIsolated
	if err != nil || notIsolated == nil || !x.order.Spec.Private {
		return err
	}
	if !isHostLimit(notIsolated) {
		return msg.Error(msg.New("the instance was not started because the firewall could not isolate it: %s",
			notIsolated))
	}
	x.line("task", "warning", x.agent.firewall.isolationWarning(notIsolated).String())
	return nil
}
