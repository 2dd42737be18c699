package dispatch

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/control/schedule"
)

// evictAgain is the delay before an eviction is repeated that the host has failed to carry out.
const evictAgain = 10 * time.Second

// restricted reports whether a project needs a host that enforces egress policies. In doubt, it does.
func (p *placer) restricted(project string) bool {
	is, known := p.restricts[project]
	if !known {
		policy, err := p.d.egressOf(project)
		is = err != nil || policy.Restricted
		p.restricts[project] = is
	}
	return is
}

// unenforced reports whether an instance's action must not be carried out on a host.
func (p *placer) unenforced(c *state.Instance, host *schedule.Host) bool {
	return runs(c.Status.Action) && host.Unenforced != "" && p.restricted(c.Project)
}

// evict takes the instances of restricted projects off the hosts that are known not to enforce policies. Unlike a
// drain, it waits neither for visitors nor for images.
func (p *placer) evict(ctx context.Context) (evicted bool, err error) {
	began := time.Now()
	if began.Before(p.lead.nextEviction) {
		return false, nil
	}
	var found []state.Instance
	err = p.d.store.View(func(tx *state.Tx) (err error) {
		found, err = p.unenforcedInstances(tx)
		return err
	})
	p.lead.nextEviction = time.Now().Add(min(10*time.Since(began), reconcileEvery)) // hosts can have thousands
	if err != nil {
		return false, err
	}
	for _, c := range found {
		host := p.hosts[c.Node]
		p.d.logger.Warn("evicting an instance from a Docker host that cannot enforce its egress policy",
			"container", c.ID, "name", host.Node.Name, "node", c.Node)
		valid, err := p.d.node.Propose(ctx, &state.InstanceEvicted{
			Instance:   c.ID,
			Generation: c.Status.Generation,
			Node:       c.Node,
			Move:       p.reserveElsewhere(&c),
			Reason:     host.Unenforced,
			At:         time.Now().UTC(),
		})
		if err != nil {
			return evicted, err
		}
		evicted = evicted || valid == true
	}
	return evicted, nil
}

func (p *placer) unenforcedInstances(tx *state.Tx) (found []state.Instance, err error) {
	failed := slices.DeleteFunc(slices.Clone(p.ids), func(id string) bool {
		h := p.hosts[id]
		return h.Unenforced == "" || h.Unchecked || h.Away != "" || h.Usage.Active == 0
	})
	if len(failed) == 0 {
		return nil, nil
	}
	if restricts, err := tx.RestrictsEgress(); err != nil || !restricts {
		return nil, err
	}
	for _, id := range failed {
		on, err := tx.InstancesOn(id)
		if err != nil {
			return nil, err
		}
		for _, c := range on {
			repeats := !runs(c.Status.Action) && c.Status.ActionUser == "" &&
				time.Since(c.Status.ActionAt).Abs() < evictAgain
			if !c.MayHaveProcesses() || repeats {
				continue
			}
			policy, err := tx.EgressOf(c.Project)
			if err != nil {
				return nil, err
			}
			if !policy.Restricted {
				continue
			}
			if p.data[c.ID], err = tx.DataOf(c.Project, &c.Spec); fault.CodeOf(err) == fault.Internal {
				return nil, err
			}
			found = append(found, c)
		}
	}
	return found, nil
}

// reserveElsewhere reports whether an instance can move. One with volumes cannot, because copying them takes too long,
// and a paused one would resume. A host that has not been checked yet counts as fit, so that it only delays the start.
func (p *placer) reserveElsewhere(c *state.Instance) bool {
	if len(c.Spec.Volumes) > 0 || c.Status.State == state.Paused || c.Status.Expected() != state.Running {
		return false
	}
	want := p.want(c)
	var hosts []schedule.Host
	for _, id := range p.ids {
		h := *p.hosts[id]
		if h.Unchecked && !h.Node.NeverConnected() {
			if h.Away != "" { // its capabilities are unknown, too
				h.SupportsEntrypoint, h.SupportsBundles, h.DataSources = true, true, nil
				for _, m := range want.Data {
					h.DataSources = append(h.DataSources, m.Source)
				}
			}
			h.Away, h.Unenforced = "", ""
		}
		hosts = append(hosts, h)
	}
	id, _ := schedule.Pick(want, hosts)
	if id != "" {
		p.reserve(c, id)
	}
	return id != ""
}

// Unenforced reports whether an instance cannot start on its host because of its project's egress policy. Only the
// leader knows.
func (d *Dispatcher) Unenforced(in *state.Instance) bool {
	s := d.streamOf(in.Node)
	if s == nil || s.status().egress.verified() {
		return false
	}
	policy, _ := d.egressOf(in.Project)
	return policy.Restricted
}

// networkNeeds is what the site's rules require of Docker hosts.
type networkNeeds struct{ policies, protection bool }

func (d *Dispatcher) networkNeeds(hosts int) (n networkNeeds) {
	err := d.store.View(func(tx *state.Tx) error {
		site, err := tx.SiteNetwork()
		if n.protection = site.ProtectHosts && hosts > 1; err == nil {
			n.policies, err = tx.RestrictsEgress()
		}
		return err
	})
	n.policies = n.policies || err != nil
	return n
}

// warnings names only the shortcomings that matter to the site.
func (e enforcement) warnings(needs networkNeeds) (list []msg.Text) {
	switch {
	case !e.failed() || !needs.policies:
	case e.supported:
		list = append(list, msg.New("It cannot enforce egress policies, so apps of restricted projects do not run on "+
			"it. %s", e.Problem))
	default:
		list = append(list, "Its agent is too old to enforce egress policies, so apps of restricted projects do not "+
			"run on it. Upgrade the agent.")
	}
	if e.listed && !e.supported && needs.protection {
		list = append(list, "Its agent is too old to block apps from other Docker hosts. Upgrade the agent.")
	}
	return list
}
