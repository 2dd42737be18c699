package membership

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/pki"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/node/peers"
)

const (
	// superviseEvery is how often the leader looks at the members.
	superviseEvery = 500 * time.Millisecond
	// caughtUp is how many log entries a manager may be behind to be given a vote, and steadyFor how often in a row it
	// must have been no further behind.
	caughtUp  = 256
	steadyFor = 3
	// heardFrom is how long a manager may take to say its next word, and a removed one to hear of its removal before it
	// is cut off.
	heardFrom = 2 * time.Second
	// votePatience is how long a promotion waits for the manager to catch up.
	votePatience = 15 * time.Second
)

// AdmitRequest is how a manager that has its certificate asks to become a member.
type AdmitRequest struct {
	Address string
	// Features is the highest feature level that it knows.
	Features state.FeatureLevel
}

// AdmitAnswer gives it what it needs for that.
type AdmitAnswer struct {
	// Key is the cluster key. It goes only over a session on which a manager's certificate was shown.
	Key pki.Key
	// Next are the keys besides it while the cluster goes from one to the next.
	Next pki.Keys `json:",omitempty"`
	// CA is the certificate of the cluster's authority, SealedCAKey its key.
	CA, SealedCAKey []byte
}

// memberRequest asks the leader to change a member.
type memberRequest struct {
	Node string
	// To add it.
	Address  string
	Features state.FeatureLevel
	// Event tells of the change in the timeline; nil where a node asks by itself.
	Event *state.Event `json:",omitempty"`
}

// propose makes a command part of the state, together with the event of the request that leads to it.
func (n *Controller) propose(ctx context.Context, in memberRequest, c state.Command) (err error) {
	if in.Event != nil {
		if c, err = state.Record(*in.Event, c); err != nil {
			return err
		}
	}
	_, err = n.node.Propose(ctx, c)
	return err
}

// The methods that managers call at each other.
const (
	MethodAdmit  = "admit"
	methodAdd    = "add"
	methodVote   = "vote"
	methodDemote = "mute"
	methodRm     = "remove"
	methodYield  = "yield"
)

// Call serves the methods that other managers call.
func (n *Controller) Call(ctx context.Context, from, method string, body []byte) ([]byte, error) {
	if method == MethodAdmit {
		return serve(body, func(in AdmitRequest) (AdmitAnswer, error) { return n.admit(ctx, from, in) })
	}
	f, ok := n.changes()[method]
	if !ok {
		return nil, fault.New(fault.Invalid,
			msg.New("This manager does not support the method %s. Upgrade all managers to the same version.", method))
	}
	return serve(body, func(in memberRequest) (struct{}, error) { return struct{}{}, f(ctx, in) })
}

func (n *Controller) changes() map[string]func(context.Context, memberRequest) error {
	return map[string]func(context.Context, memberRequest) error{
		methodAdd: n.add, methodVote: n.vote, methodDemote: n.demote, methodRm: n.remove,
		methodYield: func(ctx context.Context, _ memberRequest) error { return n.node.TransferLeadership(ctx) },
	}
}

func serve[In, Out any](body []byte, f func(In) (Out, error)) ([]byte, error) {
	var in In
	if err := json.Unmarshal(body, &in); err != nil {
		return nil, fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to the "+
			"same version.")
	}
	out, err := f(in)
	if err != nil {
		return nil, err
	}
	return json.Marshal(out)
}

// admit makes the manager that asks a member without a vote, and gives it the cluster key.
func (n *Controller) admit(ctx context.Context, from string, in AdmitRequest) (out AdmitAnswer, err error) {
	if err := n.atLeader(ctx, methodAdd, memberRequest{
		Node:     from,
		Address:  in.Address,
		Features: in.Features,
	}); err != nil {
		return out, err
	}
	keys := n.cfg.Keys.Keys()
	var cluster state.Cluster
	err = n.store.View(func(tx *state.Tx) (err error) {
		cluster, _, err = tx.Cluster()
		return err
	})
	return AdmitAnswer{Key: keys[0], Next: keys[1:], CA: cluster.CACertificate, SealedCAKey: cluster.SealedCAKey}, err
}

// atLeader has the leader do something.
func (n *Controller) atLeader(ctx context.Context, method string, in memberRequest) error {
	return n.withLeader(ctx, func(leader string) error { return n.callAt(ctx, leader, method, in) })
}

// withLeader repeats a change that an election interrupts, so each change must be idempotent.
func (n *Controller) withLeader(ctx context.Context, change func(leader string) error) error {
	return n.node.WithLeader(ctx, change, consensus.ErrNoLeader, consensus.ErrUnsure, peers.ErrUnreachable)
}

func (n *Controller) callAt(ctx context.Context, manager, method string, in memberRequest) error {
	if manager == n.self {
		return n.changes()[method](ctx, in)
	}
	return n.cfg.Peers.Call(ctx, manager, method, in, &struct{}{})
}

// manager returns the record of a manager.
func (n *Controller) manager(id string) (m state.Node, err error) {
	err = n.store.View(func(tx *state.Tx) error {
		var ok bool
		if m, ok, err = tx.Node(id); err == nil && (!ok || m.Role != state.ManagerNode) {
			err = fault.New(fault.NotFound, "The leader does not know this manager. Try again in a few seconds.")
		}
		return err
	})
	return m, err
}

func (n *Controller) add(ctx context.Context, in memberRequest) error {
	if _, err := n.manager(in.Node); err != nil {
		return err
	}
	n.joined.Lock()
	defer n.joined.Unlock()
	if reached, err := n.features(); err != nil || in.Features < reached {
		return cmp.Or[error](err, errOlder)
	}
	return n.node.AddMember(in.Node, in.Address)
}

// vote gives a manager its vote as soon as it has caught up, and waits for that.
func (n *Controller) vote(ctx context.Context, in memberRequest) error {
	if err := n.propose(ctx, in, &state.ManagerVoteSet{Node: in.Node, Vote: true}); err != nil {
		return err
	}
	var err error
	decided := within(ctx, votePatience, func() bool {
		var votes bool
		if _, err = n.manager(in.Node); err == nil { // else it was removed meanwhile
			_, votes, err = n.votersWithout(in.Node)
		}
		return votes || err != nil
	})
	if !decided {
		return fault.New(fault.Unavailable, "The manager has not caught up yet. It becomes a voter when it has. "+
			"\"kiosc cluster status\" shows its progress.")
	}
	return err
}

// demote takes a manager's vote.
func (n *Controller) demote(ctx context.Context, in memberRequest) error {
	n.voting.Lock()
	defer n.voting.Unlock()
	return n.takeVote(ctx, in, "Demoting")
}

// takeVote takes a manager's vote where the others are a majority without it. n.voting is held.
func (n *Controller) takeVote(ctx context.Context, in memberRequest, doing msg.Text) error {
	if err := n.checkQuorumWithout(ctx, in.Node, doing); err != nil {
		return err
	}
	// There may have been an election since the request was sent. Raft shuts down if a leader demotes itself.
	if !n.node.Leading() || in.Node == n.self {
		return consensus.ErrNoLeader
	}
	if !n.demotionBegun(in.Node) {
		if err := n.propose(ctx, in, &state.ManagerVoteSet{Node: in.Node, Vote: false}); err != nil {
			return err
		}
	}
	return n.node.Demote(in.Node)
}

// demotionBegun reports whether a voter's demotion is already in the state, and so in the timeline.
func (n *Controller) demotionBegun(id string) bool {
	record, unknown := n.manager(id)
	_, votes, err := n.votersWithout(id)
	return unknown == nil && err == nil && record.NoVote && votes
}

// remove takes a manager out of the cluster: first its vote, then its certificate, so that it hears of it, then its
// place in Raft. It ends as soon as it has heard. With a vote until then, one of two would leave no majority behind.
func (n *Controller) remove(ctx context.Context, in memberRequest) error {
	n.voting.Lock()
	defer n.voting.Unlock()
	err := n.takeVote(ctx, memberRequest{Node: in.Node}, "Removing")
	if err == nil {
		err = n.propose(ctx, in, &state.NodeRemoved{Node: in.Node, At: time.Now().UTC()})
	}
	resumed := fault.CodeOf(err) == fault.NotFound && errors.Is(n.refuseRemoved(in.Node), wire.ErrRemoved)
	if err != nil && !resumed {
		return err
	}
	n.awaitApplied(ctx, in.Node, n.node.Status().Applied)
	return n.node.RemoveMember(in.Node)
}

// awaitApplied waits until a manager says that it has applied the log so far, but not for long: it may be dead.
func (n *Controller) awaitApplied(ctx context.Context, id string, index uint64) {
	within(ctx, heardFrom, func() bool {
		h, ok := n.last(id)
		return ok && h.status.Applied >= index
	})
}

// speaks waits for a manager's next word, and tells whether it has come. Who spoke a moment ago may have died since.
func (n *Controller) speaks(ctx context.Context, id string) bool {
	began := time.Now()
	return within(ctx, heardFrom, func() bool { return n.heardSince([]string{id}, began) > 0 })
}

// within waits until something is so that other managers tell, and reports whether it is in time.
func within(ctx context.Context, limit time.Duration, ok func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	tick := time.NewTicker(tellEvery / 20)
	defer tick.Stop()
	for !ok() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// checkQuorumWithout refuses to lose a voter where those in contact would no longer be a majority: there would be no
// leader any more, for good. So it waits for their next words. Who spoke a moment ago may have died since.
func (n *Controller) checkQuorumWithout(ctx context.Context, id string, doing msg.Text) error {
	left, votes, err := n.votersWithout(id)
	if err != nil || !votes {
		return err
	}
	if len(left) == 0 {
		return fault.New(fault.Conflict,
			msg.New("%s the only voting manager would make the cluster unusable. Add another manager first.", doing))
	}
	need, inContact, began := len(left)/2+1, 0, time.Now()
	enough := func() bool { return n.heardSince(left, began) >= need }
	within(ctx, contact+tellEvery, func() bool { // who is silent until then isn't in contact any more
		inContact = n.heardSince(left, time.Now().Add(-contact))
		return enough() || inContact < need
	})
	if enough() || ctx.Err() != nil {
		return ctx.Err()
	}
	return fault.New(fault.Conflict, msg.New("%s this manager would leave %d of %d voting managers reachable, but a "+
		"quorum requires %d. First bring the other managers back online, or add managers.", doing, inContact, len(left),
		need))
}

// votersWithout are the voting managers but one, and tells whether that one votes.
func (n *Controller) votersWithout(id string) (left []string, votes bool, err error) {
	members, err := n.node.Members()
	for _, m := range members {
		switch {
		case m.ID == id:
			votes = m.Voter
		case m.Voter:
			left = append(left, m.ID)
		}
	}
	return left, votes, err
}

// heardSince counts the managers that have said a word since a time.
func (n *Controller) heardSince(managers []string, at time.Time) (count int) {
	for _, id := range managers {
		if h, ok := n.last(id); ok && h.at.After(at) {
			count++
		}
	}
	return count
}

// Supervise is for the leader alone: it gives a vote to managers that have caught up, and keeps their addresses in Raft
// right, until ctx ends.
func (n *Controller) Supervise(ctx context.Context) {
	tick := time.NewTicker(superviseEvery)
	defer tick.Stop()
	for {
		if err := n.superviseOnce(ctx); err != nil && ctx.Err() == nil {
			n.logger.Warn("cannot reconcile the Raft membership; retrying", "error", err)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Controller) superviseOnce(ctx context.Context) error {
	if err := n.keepMembers(ctx); err != nil {
		return err
	}
	return n.raiseFeatures(ctx)
}

// keepMembers brings each member's vote and address in Raft to what the state says.
func (n *Controller) keepMembers(ctx context.Context) error {
	n.voting.Lock()
	defer n.voting.Unlock()
	members, err := n.node.Members()
	if err != nil {
		return err
	}
	n.forget(members)
	for _, m := range members {
		record, err := n.manager(m.ID)
		if fault.CodeOf(err) == fault.NotFound { // it has not described itself yet, or was removed
			if err := n.finishRemoval(m.ID); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		moved := record.Address != "" && record.Address != m.Address
		switch {
		case m.Voter && moved:
			err = n.node.SetVoter(m.ID, record.Address)
		case !m.Voter && !record.NoVote && n.caughtUp(m) && n.speaks(ctx, m.ID): // a dead voter may cost the majority
			n.logger.Info("promoted a manager to voter after it caught up", "manager", record.Name)
			err = n.node.SetVoter(m.ID, cmp.Or(record.Address, m.Address))
		case !m.Voter && moved:
			err = n.node.AddMember(m.ID, record.Address)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finishRemoval takes a manager out of Raft whose removal broke off before that, as the leader ended. New features wait
// for all members.
func (n *Controller) finishRemoval(id string) error {
	err := n.refuseRemoved(id)
	if !errors.Is(err, wire.ErrRemoved) {
		return err
	}
	if h, heard := n.last(id); heard && time.Since(h.at) < contact {
		return nil // it may still have to hear of it
	}
	n.logger.Info("removing a deleted manager from the Raft configuration", "node", id)
	return n.node.RemoveMember(id)
}

// caughtUp tells whether a manager has been no more than a little behind for some time.
func (n *Controller) caughtUp(m consensus.Member) bool {
	h, ok := n.last(m.ID)
	near := ok && time.Since(h.at) < contact && h.status.Applied+caughtUp >= n.node.Status().Applied
	n.mu.Lock()
	defer n.mu.Unlock()
	if !near {
		n.steady[m.ID] = 0
		return false
	}
	n.steady[m.ID]++
	return n.steady[m.ID] >= steadyFor
}
