package dispatch

import (
	"context"
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/control/supply"
	"kiosc/manager/control/volumetransfer"
)

// reconcileEvery is how often the leader looks at everything without being woken. Grace periods and deadlines are
// noticed by it, and a lost wake-up can only delay.
const reconcileEvery = time.Second

// firstVisits is how long the leader waits, from when it sees that a host drains, for the other managers to tell of its
// visitors: they do so every second.
const firstVisits = 3 * time.Second

// leadership is what a manager does, and knows, while it leads.
type leadership struct {
	d     *Dispatcher
	term  uint64
	began time.Time

	failures     *startFailures
	supply       *supply.Supplier
	transfers    *volumetransfer.Controller
	nextEviction time.Time
	blocked      blockedAttempts
	balancer     balancer
	claimExpired time.Time // keeps freeMemory from waiting for a silent agent in each pass

	running  sync.WaitGroup // streams
	mu       sync.Mutex
	streams  map[string]*orderStream // by node id
	draining map[string]time.Time    // node id → since when this leader has seen it drain
}

func newLeadership(d *Dispatcher) *leadership {
	return &leadership{
		d:        d,
		term:     d.node.Term(),
		began:    time.Now(),
		draining: make(map[string]time.Time),
		failures: newStartFailures(),
		streams:  make(map[string]*orderStream),
		balancer: balancer{usable: make(map[string]*usableHost)},
		blocked:  blockedAttempts{of: make(map[string]*blockedInstance)},
	}
}

// run returns when ctx has ended, and with it every stream.
func (l *leadership) run(ctx context.Context) {
	defer l.running.Wait()
	defer l.d.counts.setUnplaced(nil)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l.startSupply(ctx)
	l.startTransfers(ctx)
	l.running.Go(func() { l.storeNetworkReports(ctx) })
	pending, stop := l.d.store.Watch(state.TopicPending, state.TopicEgress)
	defer stop()
	tick := time.NewTicker(reconcileEvery)
	defer tick.Stop()
	for {
		if err := l.reconcile(ctx); err != nil && ctx.Err() == nil {
			l.d.logger.Error("the leader's dispatcher failed; retrying", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-pending:
		case <-l.d.changed:
		case <-tick.C:
		}
	}
}

// reconcile looks at everything and does what is due.
func (l *leadership) reconcile(ctx context.Context) error {
	v := view{
		tried: l.failures.now(),
		usage: make(map[string]state.Usage),
		data:  make(map[string][]state.DataMount),
	}
	if err := l.d.store.View(v.read); err != nil {
		return err
	}
	l.openStreams(ctx, v.agents)
	l.noteDraining(v.agents)
	if err := l.updateHealth(ctx, v.agents); err != nil {
		return err
	}
	l.forgetDone(v.pending, v.deletions)
	l.sendVolumeOrders(v.deletions)
	l.supply.Retain(v.pending, v.leaving)
	p := l.placer(&v)
	if evicted, err := p.evict(ctx); err != nil || evicted { // the view is outdated, and the change causes another pass
		return err
	}
	l.supply.Rescue(p.hosts)
	for _, c := range v.pending {
		if err := p.advance(ctx, &c); err != nil {
			return err
		}
	}
	if err := p.transfers.Drain(ctx, v.transfers); err != nil {
		return err
	}
	for _, c := range v.leaving {
		if err := p.evacuate(ctx, &c); err != nil {
			return err
		}
	}
	for _, one := range v.replaced {
		if err := l.retire(ctx, &one); err != nil {
			return err
		}
	}
	for _, id := range v.deployments {
		if _, err := l.d.node.Propose(ctx, &state.PoolReconciled{Container: id, At: time.Now().UTC()}); err != nil {
			return err
		}
	}
	l.d.counts.setUnplaced(p.unplaced)
	if err := p.relieve(ctx); err != nil {
		return err
	}
	if err := p.transfers.Schedule(ctx, v.transfers); err != nil {
		return err
	}
	return p.rebalance(ctx)
}

// forgetDone drops what was kept of actions that are over.
func (l *leadership) forgetDone(under []state.Instance, deletions []state.VolumeDeletion) {
	pending := make(map[string]bool, len(under))
	for _, c := range under {
		pending[c.ID] = true
	}
	for _, d := range deletions {
		pending[d.ID] = true
	}
	l.failures.forget(pending)
	for _, s := range l.all() {
		s.forget(pending)
	}
}

// view is the part of the state that decisions are made from.
type view struct {
	// tried is from before the state was read, which so has the reports on all of it.
	tried   triedHosts
	pending []state.Instance
	agents  []state.Node
	usage   map[string]state.Usage
	// leaving are the running containers without an action on hosts that are down, drain or are removed.
	leaving []state.Instance
	// replaced are the instances that end when their visitors have left them.
	replaced []state.Instance
	// deployments are the IDs of the containers whose deployments have reached a deadline.
	deployments []string
	// data are the data mounts that they name, without those that their project can't have: the order says that.
	data map[string][]state.DataMount
	// deletions are the volumes that hosts have yet to delete.
	deletions []state.VolumeDeletion
	// transfers are the active ones.
	transfers []state.VolumeTransfer
}

func (v *view) read(tx *state.Tx) (err error) {
	if v.pending, err = tx.Pending(); err != nil {
		return err
	}
	if v.replaced, err = tx.Leaving(); err != nil {
		return err
	}
	if v.deployments, err = tx.DueDeployments(time.Now()); err != nil {
		return err
	}
	if v.deletions, err = tx.VolumeDeletions(); err != nil {
		return err
	}
	if v.transfers, err = tx.ActiveTransfers(); err != nil {
		return err
	}
	if v.agents, err = tx.Agents(); err != nil {
		return err
	}
	for _, n := range v.agents {
		if v.usage[n.ID], err = tx.Usage(n.ID); err != nil {
			return err
		}
	}
	if err := v.readLeaving(tx); err != nil {
		return err
	}
	for _, list := range [][]state.Instance{v.pending, v.leaving} {
		for _, c := range list {
			if v.data[c.ID], err = tx.DataOf(c.Project, &c.Spec); fault.CodeOf(err) == fault.Internal {
				return err
			}
		}
	}
	return nil
}

func (v *view) readLeaving(tx *state.Tx) error {
	used, err := tx.UsedNodes()
	if err != nil {
		return err
	}
	for _, id := range used {
		n, known, err := tx.Node(id)
		if err != nil {
			return err
		}
		if known && n.Health != state.Down && n.Availability != state.Draining {
			continue
		}
		on, err := tx.InstancesOn(id)
		if err != nil {
			return err
		}
		for _, c := range on {
			if !c.Status.Pending() && (c.Status.State == state.Running || c.Status.State == state.Restarting) {
				v.leaving = append(v.leaving, c)
			}
		}
	}
	return nil
}

// openStreams has a stream of orders with every agent of the state.
func (l *leadership) openStreams(ctx context.Context, agents []state.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	there := make(map[string]bool, len(agents))
	for _, n := range agents {
		there[n.ID] = true
		if l.streams[n.ID] != nil {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		s := &orderStream{
			d:      l.d,
			lead:   l,
			node:   n.ID,
			cancel: cancel,
			claims: claims{of: make(map[string]*claim), changed: make(chan struct{}, 1)},
			host:   hostStatus{seen: l.d.lastSeen(n.ID, l.began)},
		}
		l.streams[n.ID] = s
		l.running.Go(func() {
			defer cancel()
			s.run(ctx)
		})
	}
	for id, s := range l.streams {
		if !there[id] {
			s.cancel()
			delete(l.streams, id)
		}
	}
}

// stream is nil where the node is no agent, or is removed.
func (l *leadership) stream(node string) *orderStream {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.streams[node]
}

func (l *leadership) all() (all []*orderStream) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, s := range l.streams {
		all = append(all, s)
	}
	return all
}

func (l *leadership) noteDraining(agents []state.Node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range agents {
		if n.Availability != state.Draining {
			delete(l.draining, n.ID)
		} else if _, known := l.draining[n.ID]; !known {
			l.draining[n.ID] = time.Now()
		}
	}
}

// hasVisitors tells whether a container of a draining host is to stay for its visitors, as far as is known.
func (l *leadership) hasVisitors(c *state.Instance, host *state.Node) bool {
	if !time.Now().Before(host.DrainBy) {
		return false
	}
	l.mu.Lock()
	since := l.draining[host.ID]
	l.mu.Unlock()
	return time.Since(since) < firstVisits || l.d.cfg.Agents.Visits(c.ID) > 0
}

// updateHealth makes part of the state which hosts are down and which are back. A host is down when it was unseen for
// the grace period by every route. The time before this leader counts, as far as it is known: else a cluster whose
// leader changes often would never find out.
func (l *leadership) updateHealth(ctx context.Context, agents []state.Node) error {
	for i := range agents {
		n := &agents[i]
		if n.NeverConnected() {
			continue // nothing was ever there that could be lost
		}
		host := l.stream(n.ID).status()
		health, now := n.Health, time.Now()
		switch {
		case n.Health != state.Down && isLost(host.seen, l.began, now, l.d.settings.patience(now)):
			health = state.Down
		case n.Health == state.Down && host.ready:
			health = state.Ready
		}
		if health == n.Health {
			continue
		}
		log := l.d.logger.Warn
		if health == state.Ready {
			log = l.d.logger.Info
		}
		log("a Docker host is "+string(health), "name", n.Name, "node", n.ID, "unseen",
			time.Since(host.seen).Round(time.Second))
		_, err := l.d.node.Propose(ctx, &state.NodeHealthChanged{Node: n.ID, Health: health, At: time.Now().UTC()})
		if err != nil {
			return err
		}
		n.Health = health
	}
	return nil
}
