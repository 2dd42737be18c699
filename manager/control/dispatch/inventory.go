package dispatch

import (
	"context"
	"errors"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
)

const (
	// maxRemovals is how often in a row a host is told to remove Docker containers before it gets orders all the same.
	maxRemovals = 5
	// removeAgain is how much later the next attempt is made from then on. The host lists what it has after each.
	removeAgain = time.Minute
)

// difference is what an inventory says that the state doesn't.
type difference struct {
	orphans []state.Orphan // what doesn't belong on the node
	noted   []state.Orphan // what is known not to have
	reports []*wire.Report
	gone    int            // how many of them say that a Docker container is gone
	found   []*wire.Report // what counted as gone and is there
}

// compare finds out what of an inventory is news. A Docker container belongs to the node if the container is placed
// there, by the same placement, and no other Docker container is known to be it. While an action is under way its own
// reports tell, and its order removes what is too much.
func (s *orderStream) compare(tx *state.Tx, inv *wire.Inventory) (d difference, err error) {
	there := make(map[string]bool, len(inv.Containers)) // Docker ids
	for _, o := range inv.Containers {
		there[o.DockerID] = true
		c, ok, err := tx.Instance(o.Container)
		if err != nil {
			return d, err
		}
		found := c.Lost() && o.Placement == c.Placement && (o.State == "running" || o.State == "paused")
		switch {
		case !ok || c.Node != s.node || o.Placement != 0 && o.Placement < c.Placement,
			!c.Status.Pending() && c.DockerID != "" && c.DockerID != o.DockerID,
			!c.Status.Pending() && c.DockerID == "" && o.State == "created", // made after nobody waited for it any more
			!c.Status.Pending() && c.DockerID == "" && o.State == "running" && !found:
			d.orphans = append(d.orphans, state.Orphan{Node: s.node, DockerID: o.DockerID, Container: o.Container})
		case found:
			d.found = append(d.found, &wire.Report{Container: c.ID, State: o.State, Observed: o})
		case !c.Status.Pending() && c.DockerID == o.DockerID:
			d.reports = append(d.reports, &wire.Report{Container: c.ID, State: o.State, Observed: o})
		}
	}
	if d.noted, err = tx.Orphans(s.node); err != nil {
		return d, err
	}
	mine, err := tx.InstancesOn(s.node)
	for _, c := range mine {
		if !c.Status.Pending() && c.DockerID != "" && !there[c.DockerID] {
			d.gone++
			d.reports = append(d.reports, &wire.Report{Container: c.ID, Observed: wire.Observed{DockerID: c.DockerID}})
		}
	}
	return d, err
}

// handleInventory stores what the host has that the state doesn't know, and has it remove what isn't its own. Until
// that is gone the host gets no orders and no lease.
func (s *orderStream) handleInventory(ctx context.Context, inv *wire.Inventory) error {
	if inv.Away {
		s.setDockerAway(true)
		s.setReady()
		s.checks.miss()
		return nil
	}
	s.setCapabilities(inv) // first, or the placer could find the host available but unfit
	if err := s.noteEnforcement(inv.Egress); err != nil {
		return err
	}
	s.setDockerAway(false)
	var d difference
	err := s.d.store.View(func(tx *state.Tx) (err error) {
		d, err = s.compare(tx, inv)
		return err
	})
	if err != nil {
		return err
	}
	if other, err := s.hasOtherEngine(ctx, inv, d.gone > 0); err != nil || other {
		return err
	}
	s.noteAddresses(inv)
	if err := s.reconcileVolumes(ctx, inv.Volumes); err != nil {
		return err
	}
	s.setListed(inv.Volumes)
	if err := s.noteOrphans(ctx, inv, &d); err != nil {
		return err
	}
	corrected, err := s.correct(ctx, &d)
	if err != nil {
		return err
	}
	if err := s.stopForbiddenMounts(ctx); err != nil {
		return err
	}
	defer s.checks.add(len(inv.Containers), corrected, len(d.orphans))
	if len(d.orphans) > 0 {
		return s.removeOrphans(d.orphans)
	}
	s.mu.Lock()
	s.removals = 0
	s.mu.Unlock()
	s.setReady()
	return nil
}

// removeOrphans has the host remove Docker containers. It lists what is left afterwards. Where that is the same again
// and again, people have to remove them, and the host gets orders all the same.
func (s *orderStream) removeOrphans(orphans []state.Orphan) error {
	var ids []string
	for _, o := range orphans {
		ids = append(ids, o.DockerID)
	}
	s.mu.Lock()
	s.removals++
	again := time.Since(s.removal) >= removeAgain
	givesUp, gaveUp := s.removals == maxRemovals+1, s.removals > maxRemovals
	if !gaveUp || again {
		s.removal = time.Now()
	}
	s.mu.Unlock()
	if gaveUp {
		s.setReady()
	}
	if givesUp {
		s.d.logger.Error("the host did not remove its orphaned Docker containers; remove them "+
			"manually", "node", s.node, "ids", ids)
	}
	if gaveUp && !again {
		return nil
	}
	s.d.logger.Info("removing orphaned Docker containers", "node", s.node, "ids", ids)
	return s.write(&wire.Remove{Term: s.lead.term, DockerIDs: ids})
}

// retryRemovals forgets that the host has not removed what it was told to.
func (s *orderStream) retryRemovals() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.removals, s.removal = 0, time.Time{}
}

// correct stores what an inventory says that the state doesn't, and tells how much of it was news.
func (s *orderStream) correct(ctx context.Context, d *difference) (news int, err error) {
	for _, r := range d.reports {
		is, err := s.store(ctx, r)
		if err != nil {
			return news, err
		}
		if is {
			news++
		}
	}
	for _, r := range d.found {
		c := s.command(r)
		c.Found = true
		_, err := s.d.node.Propose(ctx, c)
		switch {
		case errors.Is(err, consensus.ErrTooEarly): // later
		case err != nil:
			return news, err
		default:
			news++
		}
	}
	return news, nil
}

// hasOtherEngine tells whether an inventory doesn't count, because it comes from another Docker Engine than the node is
// known to have, and lacks its containers or volumes. That may be a copy of the agent on another machine, whose first
// one is about to come back; another engine that stays for the grace period is the node's from then on.
func (s *orderStream) hasOtherEngine(ctx context.Context, inv *wire.Inventory, lacks bool) (bool, error) {
	engine := inv.Engine
	var node state.Node
	err := s.d.store.View(func(tx *state.Tx) (err error) {
		node, _, err = tx.Node(s.node)
		return err
	})
	same := engine == "" || node.EngineID == "" || engine == node.EngineID
	if err != nil || same {
		s.setOtherEngine(false)
		return false, err
	}
	if !lacks {
		if lacks, err = s.lacksVolumes(inv.Volumes); err != nil {
			return false, err
		}
	}
	if lacks && !s.isReady() && time.Since(s.setOtherEngine(true)) < s.d.grace() {
		return true, nil
	}
	s.d.logger.Warn("registered a different Docker Engine for a Docker host", "name", node.Name, "node", s.node)
	node.EngineID = engine
	if _, err := s.d.node.Propose(ctx, &state.NodeRegistered{Node: node}); err != nil {
		return false, err
	}
	s.setOtherEngine(false)
	return false, nil
}

// setOtherEngine notes whether the host has another Docker Engine than it is known to have, and returns since when.
func (s *orderStream) setOtherEngine(other bool) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !other:
		s.host.otherEngine = time.Time{}
	case s.host.otherEngine.IsZero():
		s.host.otherEngine = time.Now()
	}
	return s.host.otherEngine
}

// recheckEngine has a host with another Docker Engine list its containers again and again, until ctx ends.
func (s *orderStream) recheckEngine(ctx context.Context) {
	tick := time.NewTicker(leaseEvery(s.d.grace()))
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if !s.status().otherEngine.IsZero() && s.write(&wire.InventoryRequest{}) != nil {
			return
		}
	}
}
