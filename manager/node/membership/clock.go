package membership

import (
	"context"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// clockTolerance is by how much the clocks of managers may differ. What they tell of them is on its way for a moment,
// too.
const clockTolerance = time.Minute

// clock is what a manager knows of its own clock by those of the managers in contact.
type clock struct {
	// known says that the clocks of more than half of them, this one counted, agree.
	known bool
	// ahead is by how much this manager's is ahead of those.
	ahead time.Duration
}

// right tells whether what looks old to this manager is old.
func (c clock) right() bool { return c.known && c.ahead.Abs() <= clockTolerance }

// wrong tells whether this manager has the wrong time, and others the right one.
func (c clock) wrong() bool { return c.known && !c.right() }

// compare finds the time that more than half of the managers agree on. Each is given by how much it is ahead of this
// one's; this one isn't among them.
func compare(others []time.Duration) clock {
	all := append([]time.Duration{0}, others...)
	slices.Sort(all)
	most := len(all)/2 + 1
	for i := range len(all) - most + 1 {
		if all[i+most-1]-all[i] <= clockTolerance {
			return clock{known: true, ahead: -all[i+most/2]}
		}
	}
	return clock{}
}

// aheadBy is by how much the clock of the manager that has just sent a status is ahead of this one's.
func aheadBy(status *wire.PeerStatus, now time.Time) time.Duration {
	if status.Time.IsZero() {
		return 0
	}
	return status.Time.Sub(now)
}

// clock compares this manager's clock. Managers of older versions don't tell theirs.
func (n *Controller) clock() clock {
	n.mu.Lock()
	defer n.mu.Unlock()
	var others []time.Duration
	for _, h := range n.heard {
		if time.Since(h.at) < contact && !h.status.Time.IsZero() {
			others = append(others, h.ahead)
		}
	}
	return compare(others)
}

// ClockRight tells whether this manager may take for old what looks old to it.
func (n *Controller) ClockRight() bool { return n.clock().right() }

// ClockWarnings are sentences for operators about this manager's clock.
func (n *Controller) ClockWarnings() []msg.Text {
	const remedy = "Correct it, and synchronize all clocks with NTP."
	c := n.clock()
	by := msg.Duration(c.ahead.Abs().Round(time.Second))
	switch {
	case c.right():
		return nil
	case !c.known:
		return []msg.Text{"The managers' clocks differ. Synchronize them with NTP. Until then, idle timeouts and " +
			"maximum lifetimes are not enforced."}
	case c.ahead > 0:
		return []msg.Text{msg.New("The clock of this manager is %s ahead. %s", by, msg.Text(remedy))}
	default:
		return []msg.Text{msg.New("The clock of this manager is %s behind. %s", by, msg.Text(remedy))}
	}
}

// IfClockRight wraps a task that expires data, so that it fails while this manager's clock may be wrong.
func (n *Controller) IfClockRight(run func(context.Context) (msg.Text, error)) func(context.Context) (msg.Text, error) {
	return func(ctx context.Context) (msg.Text, error) {
		if !n.ClockRight() {
			return "", fault.New(fault.Unavailable, "The task was skipped, because the managers' clocks differ.")
		}
		return run(ctx)
	}
}
