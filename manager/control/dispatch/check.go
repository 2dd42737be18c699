package dispatch

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// checkTimeout is how long a check waits for the inventories of all hosts.
const checkTimeout = 20 * time.Second

// checkCounter counts what the inventories of one host have shown. The zero value is usable.
type checkCounter struct {
	mu      sync.Mutex
	waiting chan struct{} // closed when the next inventory was dealt with; nil while nobody waits
	checkCounts
}

// checkCounts are numbers of inventories, of times in which the Docker Engine gave none, of the Docker containers in
// the last one, and of those that were found to be other than the state had them, or to belong nowhere, in all of them.
type checkCounts struct{ inventories, missed, seen, corrected, removed int }

func (c *checkCounter) add(seen, corrected, removed int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.inventories++
	c.seen = seen
	c.corrected += corrected
	c.removed += removed
	c.wake()
}

// miss notes that the Docker Engine doesn't answer.
func (c *checkCounter) miss() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.missed++
	c.wake()
}

// wake ends the wait for an inventory. c.mu is held.
func (c *checkCounter) wake() {
	if c.waiting != nil {
		close(c.waiting)
		c.waiting = nil
	}
}

// now returns the counts, and a channel that is closed when they have changed.
func (c *checkCounter) now() (checkCounts, <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting == nil {
		c.waiting = make(chan struct{})
	}
	return c.checkCounts, c.waiting
}

// Check has each connected Docker host list what it has, in case an event was missed, and returns what came of it. It
// is for the leader alone.
func (d *Dispatcher) Check(ctx context.Context) (summary msg.Text, err error) {
	r, err := d.check(ctx)
	return r.text(), err
}

// RemoveOrphans is Check, told for those who want to know what was removed. It asks hosts once more that have not
// removed what doesn't belong there.
func (d *Dispatcher) RemoveOrphans(ctx context.Context) (summary msg.Text, err error) {
	if l := d.leadership(); l != nil {
		for _, one := range l.all() {
			one.retryRemovals()
		}
	}
	r, err := d.check(ctx)
	return r.unanswered(msg.New("%d of %d Docker hosts checked, %d Docker containers removed", r.inventories, r.hosts,
		r.removed)), err
}

// checkResult is what a check has come to.
type checkResult struct {
	checkCounts
	hosts  int
	silent []string // names of hosts whose Docker Engine doesn't answer
}

func (d *Dispatcher) check(ctx context.Context) (r checkResult, err error) {
	l := d.leadership()
	if l == nil {
		return r, fault.New(fault.Unavailable, "This manager is no longer the leader.")
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	all := l.all()
	r.hosts = len(all)
	before := make([]checkCounts, len(all))
	asked := make([]bool, len(all))
	for i, one := range all {
		before[i], _ = one.checks.now()
		asked[i] = one.isReady() && one.write(&wire.InventoryRequest{}) == nil
	}
	for i, one := range all {
		if !asked[i] {
			continue
		}
		after, ok := one.awaitInventory(ctx, before[i])
		switch {
		case !ok:
		case after.missed > before[i].missed:
			r.silent = append(r.silent, d.store.NodeName(one.node))
		default:
			r.inventories++
			r.seen += after.seen
			r.corrected += after.corrected - before[i].corrected
			r.removed += after.removed - before[i].removed
		}
	}
	slices.Sort(r.silent)
	return r, nil
}

// awaitInventory waits until another inventory of the host was dealt with, or the host has said that it has none.
func (s *orderStream) awaitInventory(ctx context.Context, before checkCounts) (checkCounts, bool) {
	for {
		counts, changed := s.checks.now()
		if counts.inventories > before.inventories || counts.missed > before.missed {
			return counts, true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return counts, false
		}
	}
}

func (r checkResult) text() (summary msg.Text) {
	summary = msg.New("%d of %d Docker hosts checked, %d Docker containers", r.inventories, r.hosts, r.seen)
	if r.corrected > 0 {
		summary = msg.New("%s, %d states corrected", summary, r.corrected)
	}
	if r.removed > 0 {
		summary = msg.New("%s, %d orphans removed", summary, r.removed)
	}
	return r.unanswered(summary)
}

// shownSilent is how many hosts are named.
const shownSilent = 10

// unanswered adds to a summary which hosts' Docker Engines don't answer.
func (r checkResult) unanswered(before msg.Text) (summary msg.Text) {
	if len(r.silent) == 0 {
		return before
	}
	names := r.silent
	if len(names) > shownSilent {
		names = append(names[:shownSilent:shownSilent], "…")
	}
	return msg.New("%s; no response from Docker on %s", before, strings.Join(names, ", "))
}
