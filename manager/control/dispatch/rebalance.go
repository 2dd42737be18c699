package dispatch

import (
	"context"
	"maps"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
)

const (
	// A host gets replicas from others once it has been usable for settlingGraces grace periods, or maxSettling.
	settlingGraces = 5
	maxSettling    = 5 * time.Minute
	// moveTries is how often a replica's move to a host is tried, until the host returns again or the app is updated.
	moveTries = 3
	moveAgain = 20 * time.Minute
)

// balancer is what the leader's pass remembers about rebalancing. A new leader lets all hosts settle again.
type balancer struct {
	usable map[string]*usableHost // by node
	// moving is the trial instance of the site's current move.
	moving   string
	nextScan time.Time
}

type usableHost struct {
	since   time.Time
	session uint64
	moves   map[string]triedMove // by container
}

// triedMove is the last move of an app to a host. It has failed if the host has no more replicas than it had then.
type triedMove struct {
	round           uint64
	replicas, tries int
	at              time.Time
}

// rebalance moves one replica at a time from a host that has at least two more of its app than another that fits.
func (p *placer) rebalance(ctx context.Context) error {
	b := &p.lead.balancer
	settling := min(settlingGraces*p.d.grace(), maxSettling)
	settled := p.settledHosts(settling)
	if b.moving != "" {
		return p.followMove(ctx)
	}
	if time.Now().Before(b.nextScan) || !p.d.hasLevel(state.Level7) {
		return nil
	}
	b.nextScan = time.Now().Add(settling / 10)
	var pools [][]state.Instance
	var moving []state.Instance
	err := p.d.store.View(func(tx *state.Tx) (err error) {
		pools, moving, err = tx.Crowded()
		return err
	})
	// A stopped app keeps a trial instance whose removal has failed.
	moving = slices.DeleteFunc(moving, func(in state.Instance) bool { return in.Status.Action == state.Delete })
	if len(moving) > 0 { // of an earlier leader
		b.moving = moving[0].ID
	}
	for i := 0; i < len(pools) && err == nil && b.moving == ""; i++ {
		err = p.spread(ctx, pools[i], settled)
	}
	return err
}

// settledHosts returns those that have been usable throughout the settling time, and have memory to spare.
func (p *placer) settledHosts(settling time.Duration) (ids []string) {
	usable := p.lead.balancer.usable
	maps.DeleteFunc(usable, func(id string, _ *usableHost) bool { return p.hosts[id] == nil })
	mark := p.d.settings.get().MemoryMark
	for _, id := range p.ids {
		h, status := p.hosts[id], p.lead.stream(id).status()
		switch u := usable[id]; {
		case h.Away != "" || h.Node.Health == state.Down || h.Node.Availability == state.Draining:
			delete(usable, id)
		case u == nil || u.session != status.session:
			usable[id] = &usableHost{since: time.Now(), session: status.session, moves: make(map[string]triedMove)}
		case time.Since(u.since) >= settling && !h.Shaky && status.memory.Available >= mark.Of(status.memory.Total):
			ids = append(ids, id)
		}
	}
	return ids
}

// spread begins the move of the least visited replica on the most crowded hosts, if another host has fewer.
func (p *placer) spread(ctx context.Context, pool []state.Instance, settled []string) error {
	b := &p.lead.balancer
	count := make(map[string]int)
	for _, in := range pool {
		if count[in.Node]++; b.usable[in.Node] == nil {
			return nil // a failover or a drain comes first
		}
	}
	most := slices.Max(slices.Collect(maps.Values(count)))
	pool = slices.DeleteFunc(pool, func(in state.Instance) bool { return count[in.Node] < most })
	last := func(id string) triedMove {
		if m := b.usable[id].moves[pool[0].Container]; m.round == pool[0].Round && m.replicas == count[id] {
			return m
		}
		return triedMove{round: pool[0].Round, replicas: count[id]}
	}
	targets := slices.DeleteFunc(slices.Clone(settled), func(id string) bool {
		return count[id] > most-2 || last(id).tries >= moveTries || time.Since(last(id).at) < moveAgain
	})
	if len(targets) == 0 {
		return nil
	}
	old := slices.MinFunc(pool, func(a, b state.Instance) int {
		return p.d.cfg.Agents.Visits(a.ID) - p.d.cfg.Agents.Visits(b.ID)
	})
	err := p.d.store.View(func(tx *state.Tx) (err error) {
		p.data[old.ID], err = tx.DataOf(old.Project, &old.Spec)
		return err
	})
	if err != nil {
		return unlessRefused(err)
	}
	target, _ := p.pickAmong(&old, targets)
	if target == "" {
		return nil
	}
	move := last(target)
	move.tries, move.at = move.tries+1, time.Now()
	b.usable[target].moves[old.Container] = move
	trial, err := p.d.node.Propose(ctx, &state.ReplicaMoveRequested{Instance: old.ID, Node: target, At: move.at.UTC()})
	b.moving, _ = trial.(string)
	return unlessRefused(err)
}

// unlessRefused ignores that a rule forbids another replica, because the app runs as it is.
func unlessRefused(err error) error {
	if code := fault.CodeOf(err); code == fault.Internal || code == fault.Unavailable {
		return err
	}
	return nil
}

// followMove has the state decide the current move when that is due.
func (p *placer) followMove(ctx context.Context) error {
	b := &p.lead.balancer
	var in state.Instance
	err := p.d.store.View(func(tx *state.Tx) (err error) {
		in, _, err = tx.Instance(b.moving)
		return err
	})
	switch now := time.Now().UTC(); {
	case err != nil:
	case !in.Rebalances() || in.Status.Action == state.Delete:
		b.moving, b.nextScan = "", now.Add(reconcileEvery)
	case in.MoveDue(now) && b.usable[in.Node] == nil: // its last report may be outdated
		err = p.cancelMove(ctx, &in)
	case in.MoveDue(now):
		_, err = p.d.node.Propose(ctx, &state.PoolReconciled{Container: in.Container, At: now})
	}
	return err
}

// cancelMove removes the trial instance of a move, which is of no use on any other host than the chosen one.
func (p *placer) cancelMove(ctx context.Context, in *state.Instance) error {
	_, err := p.d.node.Propose(ctx, &state.ActionRequested{Container: in.ID, Action: state.Delete,
		Time: time.Now().UTC()})
	return unlessRefused(err)
}
