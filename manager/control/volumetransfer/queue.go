package volumetransfer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
)

const (
	// maxTransfers limits the transfers that run concurrently. Drains get only half, so that they delay no user.
	maxTransfers = 8
	// hostPatience is how long a user's transfer waits for Docker hosts that are reconnecting.
	hostPatience = 30 * time.Second
	// maxReasons limits the hosts in a message.
	maxReasons = 10
)

// advanceQueue ends the transfers that cannot succeed, and starts queued ones.
func (p *Planner) advanceQueue(ctx context.Context, active []state.VolumeTransfer) error {
	running, draining := 0, 0
	count := func(t *state.VolumeTransfer) {
		running++
		if t.Cause == state.ForDrain {
			draining++
		}
		if h := p.hosts[t.To]; h != nil {
			h.Usage.Active++ // spreads idle volumes, too
		}
	}
	for _, t := range active {
		if t.Phase != state.TransferQueued {
			count(&t)
		}
	}
	for _, t := range active {
		err := p.cfg.Store.View(func(tx *state.Tx) error { return tx.CheckTransfer(&t) })
		free := running < maxTransfers && (t.Cause != state.ForDrain || draining < maxTransfers/2)
		if err == nil && t.Phase == state.TransferQueued && free {
			var started bool
			if started, err = p.startTransfer(ctx, &t); started {
				count(&t)
			}
		}
		var refused *fault.Error
		if errors.As(err, &refused) && refused.Code == fault.Conflict {
			_, err = p.cfg.Node.Propose(ctx, &state.VolumeTransferFailed{ID: t.ID, Reason: refused.Sentence(),
				At: time.Now().UTC()})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// startTransfer starts a queued transfer if it has a target. Otherwise, an automatic one waits and a user's is refused.
func (p *Planner) startTransfer(ctx context.Context, t *state.VolumeTransfer) (started bool, err error) {
	var to string
	var obstacle msg.Text
	var deleting bool
	err = p.cfg.Store.View(func(tx *state.Tx) error {
		affected, err := tx.InstancesAffectedBy(t)
		from := p.hosts[t.From]
		if err == nil && t.Cause == state.ForDrain && from != nil && p.cfg.Hosts.HasVisitors(&from.Node, affected) {
			obstacle = state.TransferVisitorsText
		} else if err == nil {
			to, obstacle, err = p.pickTarget(tx, t, affected)
		}
		if deleting = to != "" && t.AwaitsDeletion(tx, to); deleting {
			to, obstacle = "", msg.New("Waiting for %s to delete an earlier copy of the volume.", p.hosts[to].Node.Name)
		}
		return err
	})
	switch {
	case err != nil:
		return false, err
	case to != "":
		t.To = to
		advanced, err := p.cfg.Node.Propose(ctx, &state.VolumeTransferAdvanced{ID: t.ID, Phase: state.TransferCopying,
			To: to, At: time.Now().UTC()})
		return advanced == true, err
	case (t.Cause == "" || t.Cause == state.ForColocate) && !deleting && !p.awaitsHosts(t):
		return false, fault.New(fault.Conflict, obstacle)
	case obstacle != t.Status:
		_, err = p.cfg.Node.Propose(ctx, &state.VolumeTransferProgressed{ID: t.ID, Status: obstacle})
	}
	return false, err
}

func (p *Planner) awaitsHosts(t *state.VolumeTransfer) bool {
	recent := time.Since(t.RequestedAt) < hostPatience || time.Since(p.began) < hostPatience
	return recent && slices.ContainsFunc(p.ids, func(id string) bool {
		h := p.hosts[id]
		return (h.Away != "" || h.Unchecked && p.restricted(t.Refs()[0].Project)) && h.Node.Health != state.Down
	})
}

// pickTarget returns the best host on which all of the transfer's apps can run, or the reason why there is none.
func (p *Planner) pickTarget(tx *state.Tx, t *state.VolumeTransfer,
	affected []state.Instance) (id string, reason msg.Text, err error) {
	if from := p.hosts[t.From]; t.Kind == state.TransferMove && from != nil {
		if why := cannotTransfer(from); why != "" {
			return "", why, nil
		}
	}
	if err := t.CheckNotPaused(tx); err != nil {
		return "", sentence(err), nil
	}
	wants, err := p.wantsOf(tx, t, affected)
	if err != nil {
		return "", "", err
	}
	var fitting []schedule.Host
	var against []msg.Text
	for _, id := range p.ids {
		if t.To != "" && id != t.To || t.To == "" && id == t.From {
			continue
		}
		if why := p.againstTarget(tx, t, wants, *p.hosts[id]); why != "" {
			against = append(against, why)
		} else {
			fitting = append(fitting, *p.hosts[id])
		}
	}
	switch {
	case len(fitting) == 1:
		return fitting[0].Node.ID, "", nil
	case len(fitting)+len(against) == 0:
		return "", "There is no other Docker host.", nil
	case len(fitting) == 0:
		return "", msg.New("No Docker host is available for the volume. %s",
			msg.Join(" ", against[:min(len(against), maxReasons)]...)), nil
	}
	neighbors, err := tx.Volumes().NeighborHosts(t.Refs()[0])
	fitting = preferring(fitting, func(h schedule.Host) bool { return !t.AwaitsDeletion(tx, h.Node.ID) })
	fitting = preferring(fitting, func(h schedule.Host) bool { return slices.Contains(neighbors, h.Node.ID) })
	fitting = preferring(fitting, func(h schedule.Host) bool { return h.Node.ID != t.Avoid })
	id, reason = schedule.Pick(wants[0], fitting)
	return id, reason, err
}

// preferring narrows the hosts to the preferred ones, if there are any.
func preferring(hosts []schedule.Host, preferred func(schedule.Host) bool) []schedule.Host {
	some := slices.DeleteFunc(slices.Clone(hosts), func(h schedule.Host) bool { return !preferred(h) })
	if len(some) == 0 {
		return hosts
	}
	return some
}

// wantsOf returns the placement requirements of the active instances, followed by those of the containers that could
// start one. The result is never empty.
func (p *Planner) wantsOf(tx *state.Tx, t *state.VolumeTransfer, affected []state.Instance) ([]schedule.Want, error) {
	var wants []schedule.Want
	for i := range affected {
		if in := &affected[i]; in.Status.Active() {
			wants = append(wants, schedule.Want{Spec: &in.Spec, Node: in.Node})
		}
	}
	volumes, seen := tx.Volumes(), make(map[string]bool)
	for _, r := range t.Refs() {
		v, err := volumes.Describe(r)
		if err != nil {
			return nil, fmt.Errorf("reading the volume %s: %w", r.Name, err)
		}
		for _, c := range v.Containers {
			if !seen[c.ID] {
				seen[c.ID] = true
				c.Spec.ReservedMilliCPUs, c.Spec.ReservedMemory = 0, 0
				wants = append(wants, schedule.Want{Spec: &c.Spec})
			}
		}
	}
	policy, err := tx.EgressOf(t.Project)
	if err != nil {
		return nil, fmt.Errorf("reading the egress policy: %w", err)
	}
	for i := range wants {
		w := &wants[i]
		w.Restricted = policy.Restricted
		if w.Data, err = tx.DataOf(t.Project, w.Spec); fault.CodeOf(err) == fault.Internal {
			return nil, fmt.Errorf("reading the data mounts: %w", err)
		}
	}
	return append(wants, schedule.Want{Spec: &spec.Spec{}}), nil
}

func cannotTransfer(h *schedule.Host) msg.Text {
	if h.Away == "" && !h.SupportsTransfers {
		return msg.New("%s needs a newer agent to transfer volumes.", h.Node.Name)
	}
	return h.Away
}

func (p *Planner) againstTarget(tx *state.Tx, t *state.VolumeTransfer, wants []schedule.Want,
	h schedule.Host) msg.Text {
	if err := tx.CheckTransferTarget(t, h.Node.ID); err != nil {
		return sentence(err)
	}
	if why := cannotTransfer(&h); why != "" {
		return why
	}
	if t.Kind == state.TransferRestore {
		if err := p.cfg.Snapshots.OffOn(h.Node.ID); err != nil {
			return sentence(err)
		}
	}
	if h.Node.ID == t.From || t.Kind == state.TransferImport { // the data is already there
		return ""
	}
	for _, want := range wants {
		if why := schedule.Against(want, h); why != "" {
			return why
		}
		h.Usage.MilliCPUs += want.Spec.ReservedMilliCPUs
		h.Usage.MemoryBytes += want.Spec.ReservedMemory
	}
	return ""
}
