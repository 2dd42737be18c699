package membership

import (
	"context"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/manager/node/disk"
)

// yieldAgain is how long a leader that should not lead waits after it has tried to hand over.
const yieldAgain = 5 * time.Second

// Yield hands the leadership over whenever this manager leads with a full disk or a wrong clock, and another one is
// better off, until ctx ends.
func (n *Controller) Yield(ctx context.Context) error {
	tick := time.NewTicker(superviseEvery)
	defer tick.Stop()
	for {
		wait := tick.C
		if to, why := n.fitter(); why != "" {
			name := n.store.NodeName(to.ID)
			if err := n.node.TransferLeadershipTo(ctx, to); err == nil {
				n.logger.Warn("this manager transferred leadership", "reason", why, "to", name)
			} else {
				n.logger.Warn("cannot transfer leadership; retrying", "reason", why, "to",
					name, "error", err)
			}
			wait = time.After(yieldAgain)
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return nil
		}
	}
}

// fitter finds the voter that should lead instead of this manager, and says why; "" for none. It is the one in contact
// with the most room, among those whose clocks are right.
func (n *Controller) fitter() (best consensus.Member, why string) {
	own := n.clock()
	reason := ""
	switch {
	case !n.node.Leading():
		return best, ""
	case n.diskSpace().Level >= disk.Full:
		reason = "its disk is full"
	case own.wrong():
		reason = "its clock is wrong"
	default:
		return best, ""
	}
	members, err := n.node.Members()
	if err != nil {
		return best, ""
	}
	var most uint64
	for _, m := range members {
		h, ok := n.last(m.ID)
		if m.ID == n.self || !m.Voter || !ok || time.Since(h.at) >= contact || h.status.Disk.Level >= disk.Full ||
			own.known && (own.ahead+h.ahead).Abs() > clockTolerance {
			continue
		}
		if why == "" || h.status.Disk.Free > most {
			best, why, most = m, reason, h.status.Disk.Free
		}
	}
	return best, why
}
