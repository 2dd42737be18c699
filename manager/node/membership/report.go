package membership

import (
	"context"
	"time"

	"kiosc/cluster/consensus"
)

// patience is how long there may be no leader, or no word of another manager, before the log says so. An election takes
// less.
const patience = 3 * time.Second

// restartPatience is how long managers may take to restart, or to start after each other, before the log warns.
const restartPatience = time.Minute

// Report logs who leads, and which of the other managers are in contact, whenever that changes, until ctx ends.
func (n *Controller) Report(ctx context.Context) error {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	r := report{Controller: n, began: time.Now(), away: make(map[string]bool),
		warned: make(map[string]bool)}
	for {
		changed := n.node.LeaderChanged()
		r.leaders()
		r.contacts()
		select {
		case <-changed:
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

// report is what the log has said.
type report struct {
	*Controller
	began      time.Time
	leader     string // node id; empty before the first one
	leaderless bool
	hadLeader  bool
	away       map[string]bool
	warned     map[string]bool // of those that are away
}

func (r *report) leaders() {
	s := r.node.Status()
	limit := restartPatience
	if r.hadLeader = r.hadLeader || s.Leader != ""; r.hadLeader {
		limit = patience
	}
	switch {
	case s.Leader == "" && !r.leaderless && r.node.LeaderlessFor() > limit:
		r.logger.Error("the cluster has no leader; apps keep running, but changes fail until a quorum of managers is " +
			"reachable")
	case s.Leader == "" || s.Leader == r.leader && !r.leaderless || !r.node.CaughtUp():
		return
	case s.Leader == r.self:
		r.logger.Info("this manager is now the leader", "term", s.Term)
	case r.leader == r.self:
		r.logger.Info("this manager is no longer the leader; another manager took over",
			"leader", r.store.NodeName(s.Leader), "term", s.Term)
	default:
		r.logger.Info("another manager is now the leader", "leader", r.store.NodeName(s.Leader), "term", s.Term)
	}
	r.leader, r.leaderless = s.Leader, s.Leader == ""
}

func (r *report) contacts() {
	members, err := r.node.Members()
	if err != nil {
		return // Raft has stopped
	}
	for _, m := range members {
		if m.ID != r.self {
			r.contact(m)
		}
	}
}

func (r *report) contact(m consensus.Member) {
	h, ok := r.last(m.ID)
	since := r.began
	if ok {
		since = h.at
	}
	away := time.Since(since) > contact
	switch {
	case away && !r.warned[m.ID] && (r.leaderless || time.Since(since) > restartPatience):
		r.logger.Warn("another manager is unreachable", "manager", r.store.NodeName(m.ID), "address", m.Address)
		r.warned[m.ID] = true
	case away && !r.away[m.ID]:
		r.logger.Info("lost contact with another manager", "manager", r.store.NodeName(m.ID), "address", m.Address)
	case !away && ok && r.away[m.ID]:
		r.logger.Info("another manager is reachable again", "manager", r.store.NodeName(m.ID), "address", m.Address)
		delete(r.warned, m.ID)
	case !away:
		return
	}
	r.away[m.ID] = away
}
