package volumetransfer

import (
	"context"
	"errors"
	"fmt"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
)

// Planner requests transfers and chooses their targets, for one pass of the dispatcher. It shares that pass's hosts, so
// both count each other's decisions. It is not safe for concurrent use.
type Planner struct {
	*Controller
	hosts map[string]*schedule.Host
	ids   []string // of the hosts, in a stable order
	// restricted reports whether a project needs a host that enforces egress policies.
	restricted func(project string) bool

	// These are by instance, and are set by Prepare.
	transfers map[string]state.VolumeTransfer // see transferState
	stale     map[string][]string
}

// Plan returns the Planner for a pass. Passes must not overlap.
func (c *Controller) Plan(hosts map[string]*schedule.Host, ids []string, restricted func(string) bool) *Planner {
	return &Planner{
		Controller: c,
		hosts:      hosts,
		ids:        ids,
		restricted: restricted,
		transfers:  make(map[string]state.VolumeTransfer),
		stale:      make(map[string][]string),
	}
}

// Schedule starts or ends the active transfers.
func (p *Planner) Schedule(ctx context.Context, active []state.VolumeTransfer) error {
	if err := p.advanceQueue(ctx, active); err != nil {
		return fmt.Errorf("scheduling volume transfers: %w", err)
	}
	return nil
}

// Drain requests the transfers that drains need. It precedes the evacuation of instances, which then wait for their
// volumes instead of reporting that no host has them.
func (p *Planner) Drain(ctx context.Context, active []state.VolumeTransfer) error {
	if err := p.drainVolumes(ctx, active); err != nil {
		return fmt.Errorf("requesting volume transfers for a drain: %w", err)
	}
	return nil
}

// StaleHosts returns the hosts with outdated copies of an instance's volumes.
func (p *Planner) StaleHosts(in *state.Instance) []string { return p.stale[in.ID] }

// Explain adds the status of an instance's transfer to the reason why it has no host.
func (p *Planner) Explain(in *state.Instance, reason msg.Text) msg.Text {
	t := p.transfers[in.ID]
	if t.Active() {
		return transferText(&t)
	}
	return msg.Join(" ", reason, failureText(&t))
}

// Readmit lets an app restart on a draining host after the move for which it was stopped has failed.
func (p *Planner) Readmit(in *state.Instance, host schedule.Host) schedule.Host {
	t := p.transfers[in.ID]
	if t.From == host.Node.ID && in.Status.Starting() && in.Status.ActionUser == "" &&
		(t.Phase == state.TransferFailed || t.Failures > 0) {
		host.Node.Availability, host.Full = state.Active, ""
	}
	return host
}

// enabled reports whether the cluster has reached the feature level for transfers.
func (p *Planner) enabled() bool {
	level, err := p.cfg.Store.FeatureLevel()
	return err == nil && level >= state.ReleaseA3110a68
}

func sentence(err error) msg.Text {
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		return refused.Sentence()
	}
	return msg.OfError(err)
}
