package dispatch

import (
	"context"
	"slices"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/supply"
)

// startSupply distributes images and bundles until ctx ends.
func (l *leadership) startSupply(ctx context.Context) {
	d := l.d
	l.supply = supply.New(ctx, supply.Config{
		Sources:  d.cfg.Supply,
		Store:    d.store,
		Runner:   d.cfg.Transfers,
		Term:     l.term,
		Host:     l.supplyHost,
		Login:    d.login,
		Progress: d.setProgress,
		Changed:  d.wake,
		Logger:   d.logger,
	})
	l.running.Go(func() { l.supply.Run(ctx) })
}

func (l *leadership) supplyHost(node string) supply.Host {
	s := l.stream(node)
	if s == nil {
		return supply.Host{}
	}
	host := s.status()
	return supply.Host{
		Session:           host.session,
		Ready:             host.ready,
		DockerAway:        !host.dockerAway.IsZero(),
		SupportsTransfers: host.supportsTransfers,
		SupportsBundles:   host.supportsBundles,
	}
}

// noteMissing handles wire.Report.NeedsImage and NeedsBundles, if the report is for the host's current start.
func (s *orderStream) noteMissing(r *wire.Report) error {
	s.mu.Lock()
	sent := s.sent[r.Container]
	s.mu.Unlock()
	return s.d.store.View(func(tx *state.Tx) error {
		c, ok, err := tx.Instance(r.Container)
		if err != nil || !ok || c.Node != s.node || c.Status.Generation != r.Generation || !c.Status.Starting() {
			return err
		}
		if sent.generation != r.Generation || sent.placement != c.Placement {
			sent.round = supply.Round{}
		}
		s.lead.supply.Missing(&c, r, sent.round)
		return nil
	})
}

// locateImage reports whether the placement of c can proceed, or must wait to learn which hosts have its image.
func (p *placer) locateImage(c *state.Instance) bool {
	runsJobs := func(id string) bool { return p.hosts[id].SupportsTransfers }
	return len(p.homes[c.ID]) > 0 || len(p.ids) < 2 || !slices.ContainsFunc(p.ids, runsJobs) || p.lead.supply.Locate(c)
}

// pickAmong is pick for some of the hosts.
func (p *placer) pickAmong(c *state.Instance, hosts []string) (id string, reason msg.Text) {
	defer delete(p.only, c.ID)
	p.only[c.ID] = hosts
	return p.pick(c)
}

// restrict limits the placement of c to some hosts, and reports true, if one of them fits.
func (p *placer) restrict(c *state.Instance, hosts []string) bool {
	if len(hosts) == 0 {
		return false
	}
	id, _ := p.pickAmong(c, hosts)
	if id != "" {
		p.only[c.ID] = hosts
	}
	return id != ""
}

// drainTarget returns a host for a drain that has what c needs, or "" after it has shown why there is none yet.
func (p *placer) drainTarget(c *state.Instance) string {
	if !p.locateImage(c) {
		return ""
	}
	targets := p.lead.supply.Targets(c)
	if targets.Preparing != "" {
		if p.hosts[targets.Preparing] != nil {
			p.reserve(c, targets.Preparing)
		}
		return ""
	}
	id, reason := p.pickForDrain(c, &targets)
	if id == "" {
		p.wait(c, reason)
		p.lead.supply.RetryTargets(c)
		return ""
	}
	p.reserve(c, id)
	if _, ready := p.lead.supply.Has(c, id); !ready {
		return ""
	}
	return id
}

// pickForDrain skips the hosts that could not be supplied. One that has been wins, unless it has more replicas.
func (p *placer) pickForDrain(c *state.Instance, targets *supply.Targets) (id string, reason msg.Text) {
	if len(targets.Failed) == 0 {
		id, reason = p.pick(c)
	} else {
		id, _ = p.pickAmong(c, slices.DeleteFunc(slices.Clone(p.ids), func(id string) bool {
			return slices.Contains(targets.Failed, id) || !p.hosts[id].SupportsTransfers
		}))
		reason = targets.Failure
	}
	if id == "" || len(targets.Ready) == 0 {
		return id, reason
	}
	siblings := p.siblings(c)
	if ready, _ := p.pickAmong(c, targets.Ready); ready != "" && siblings[ready] <= siblings[id] {
		return ready, ""
	}
	return id, ""
}
