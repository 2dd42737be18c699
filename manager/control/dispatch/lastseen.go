package dispatch

import "time"

// LastContact is when a leader last heard of a host, as it was at a certain time.
type LastContact struct{ Seen, At time.Time }

const (
	// remembered is how old a leader's last word on a host may be for the next leader to go by it. In the time since,
	// the host may have been heard of, and got a lease.
	remembered = 4 * time.Second
	// reunion is how long a host that was unseen for longer than the grace period has to come back to a new leader. A
	// host that is there needs a moment; a leader may not last much longer than this.
	reunion = 3 * time.Second
)

// endLeading keeps when hosts were last heard of, for the case that this manager leads again.
func (d *Dispatcher) endLeading(l *leadership) {
	led := make(map[string]LastContact)
	now := time.Now()
	for _, s := range l.all() {
		led[s.node] = LastContact{s.status().seen, now}
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.leading, d.led = nil, led
}

// lastSeen is since when a host counts as unseen for a leader that begins now: since before, where the leader before it
// has missed the host, else from now on. A cluster whose leader changes often would never find a dead host otherwise.
func (d *Dispatcher) lastSeen(node string, now time.Time) time.Time {
	d.mu.Lock()
	last := d.led[node]
	d.mu.Unlock()
	if other := d.cfg.LastSeen(node); other.At.After(last.At) {
		last = other
	}
	if now.Sub(last.At) > remembered || last.At.Sub(last.Seen) < 3*leaseEvery(d.grace()) {
		return now
	}
	return last.Seen
}

// isLost tells whether a host that was last heard of at seen counts as down for a leader that began at began.
func isLost(seen, began, now time.Time, grace time.Duration) bool {
	return now.Sub(seen) > grace && now.Sub(began) > min(grace, reunion)
}
