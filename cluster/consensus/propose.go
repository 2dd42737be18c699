package consensus

import (
	"context"
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

const (
	// enqueueTimeout bounds how long a command waits for its place in Raft's queue.
	enqueueTimeout = 5 * time.Second
	// ProposeTimeout bounds the whole of Propose.
	ProposeTimeout = 15 * time.Second
	// leaderPatience is how long a command waits for a leader to be elected, so that the death of a leader is a delay
	// for its callers and not an error. Where there has been no leader for longer, commands are refused at once.
	// With a slower clock of Raft it is longer, up to ProposeTimeout.
	leaderPatience = 5 * time.Second
	// askAgain is the wait before a node that did not take a command is asked once more.
	askAgain = 20 * time.Millisecond
	// catchUpAgain is the wait before a node that has just been opened tries again to catch up.
	catchUpAgain = 100 * time.Millisecond
	// maxProposals bounds the commands under way at once; more are refused with fault.Unavailable.
	maxProposals = 4096
)

// Forwarder hands commands to the leader from other nodes.
type Forwarder interface {
	// Forward hands a command to the node, which gives it to its Take. refused is called, from any goroutine and once
	// at most, when it is certain that the command won't reach the log by this call. Forward doesn't wait.
	Forward(ctx context.Context, leader string, origin, command []byte, refused func(error))
}

// ErrNotTaken says that a command is not in the log and won't be.
var ErrNotTaken = errors.New("no leader accepted the command")

// ErrTooEarly refuses a command of a feature level that the cluster has not reached.
var ErrTooEarly = fault.New(fault.Unavailable, "Nothing was changed, because this feature requires the new version "+
	"of Kiosc on all managers. \"kiosc cluster status\" shows their versions.")

var (
	errBusy = fault.New(fault.Unavailable, "Nothing was changed, because too many writes are pending. Try again in a "+
		"few seconds.")
	// ErrNoLeader means that no leader has accepted a change.
	ErrNoLeader = fault.New(fault.Unavailable, "Nothing was changed, because the cluster has no leader. Try again in "+
		"a few seconds.")
	// ErrUnsure means that a change may or may not be committed.
	ErrUnsure = fault.New(fault.Unavailable, "The change was not confirmed in time. Check whether it was applied "+
		"before you try again.")
)

// Propose makes a command part of the replicated state and returns what applying it on this node gave: its caller reads
// its own write here. Any node may be asked; one that doesn't lead hands the command to the leader. When the leader is
// lost on the way, the command goes to the next one, and is applied once.
//
// The error is a *fault.Error where a rule forbade the command, and ErrTooEarly where not all managers know it yet.
// Where it has code Unavailable the command may have been applied or not, unless its message says that nothing was
// changed.
func (n *Node) Propose(ctx context.Context, c state.Command) (_ any, err error) {
	began := time.Now()
	defer func() { n.note(began, err) }()
	if err := n.known(c); err != nil {
		return nil, err
	}
	raw, err := state.Encode(c)
	if err != nil {
		return nil, err
	}
	select {
	case n.proposals <- struct{}{}:
		defer func() { <-n.proposals }()
	default:
		return nil, errBusy
	}
	ctx, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	for {
		if store.IsFull(n.LogError()) {
			return nil, errFull
		}
		result, err := n.attempt(ctx, raw)
		if err == nil {
			if !n.caughtUp.Swap(true) {
				n.mark.begin()
			}
			return result.Value, result.Err
		}
		if !errors.Is(err, ErrNotTaken) {
			return nil, err
		}
		if err := n.awaitLeader(ctx); err != nil {
			return nil, err
		}
	}
}

// known refuses a command that some manager may not know. FeatureLevelReached itself is the leader's, which has asked
// all.
func (n *Node) known(c state.Command) error {
	level := state.LevelOf(c)
	if _, first := c.(*state.FeatureLevelReached); first || level == 0 {
		return nil
	}
	return n.store.View(func(tx *state.Tx) error {
		if tx.FeatureLevel() < level {
			return ErrTooEarly
		}
		return nil
	})
}

// Sync returns once this node has applied every command that was confirmed to anybody before the call.
func (n *Node) Sync(ctx context.Context) error {
	_, err := n.Propose(ctx, &state.Synced{})
	return err
}

// CaughtUp tells whether this node has applied what was confirmed before it was opened. Until then its state is that of
// some time in the past: its last snapshot knows nothing of the rights that were taken away since. It is so once a
// command of its own is applied.
func (n *Node) CaughtUp() bool { return n.caughtUp.Load() }

var (
	errStarting = fault.New(fault.Unavailable, "This manager has just started and has not caught up with the cluster "+
		"yet. Try again in a few seconds.")
	errDoubtful = fault.New(fault.Unavailable, "This manager started without a quorum, and its data may be missing "+
		"committed changes. It will serve requests after it connects to a leader.")
)

// Serviceable is nil where apps and pages can be served from this node's state, to those who have access already.
// Before the node has caught up that is so where it has found no leader for a while, as after a power failure that
// others have not come back from: the state is then as this node last had it. The error is a *fault.Error; one that
// lasts says that the disk can't be trusted to have all that the node had confirmed.
func (n *Node) Serviceable() error {
	switch {
	case n.CaughtUp() || n.alone.Load():
		return nil
	case n.LeaderlessFor() < n.patience:
		return errStarting
	case !n.sure:
		return errDoubtful
	}
	n.alone.Store(true) // also while it catches up later: that only makes the state newer
	return nil
}

// CatchUp returns when the node has caught up, or with the error of ctx.
func (n *Node) CatchUp(ctx context.Context) error {
	for !n.CaughtUp() {
		if err := n.Sync(ctx); err == nil {
			break
		}
		if err := backoff.Sleep(ctx, catchUpAgain); err != nil {
			return err
		}
	}
	return nil
}

// attempt hands the command to the leader of the present term and waits until this node has applied it, or has seen
// that it never will.
func (n *Node) attempt(ctx context.Context, raw []byte) (state.Result, error) {
	term, leader := n.Term(), n.Leader()
	if leader == "" || leader != n.id && n.forward == nil {
		return state.Result{}, ErrNotTaken
	}
	w := n.waiting.expect(term)
	defer n.waiting.forget(w)
	if leader == n.id {
		go func() { // ends by enqueueTimeout, and when Raft has settled the entry
			if err := n.Take(w.origin, raw)(); err != nil {
				w.refuse(err)
			}
		}()
	} else {
		n.forward.Forward(ctx, leader, w.origin, raw, w.refuse)
	}
	select {
	case o := <-w.outcome:
		return o.result, o.err
	case <-n.log.writes.filled(): // this node can't apply it, whatever becomes of it
		return state.Result{}, errFullUnsure
	case <-ctx.Done():
		return state.Result{}, ErrUnsure
	}
}

// Take appends a command to the log if this node leads and can decode it. The returned function waits for the commit.
// Its error means that the command is not in the log; after ErrNotTaken it may be proposed again. It also returns nil
// if the outcome is unknown here: the proposer learns the outcome by applying the log.
func (n *Node) Take(origin, command []byte) (wait func() error) {
	// Managers of earlier releases forward commands without checking them.
	if err := state.Check(command); err != nil {
		n.logger.Warn("rejected a command that cannot be decoded", "error", err)
		return func() error { return state.ErrUnstorable }
	}
	began := time.Now()
	future := n.raft.ApplyLog(raft.Log{Data: command, Extensions: origin}, enqueueTimeout)
	return func() error {
		err := n.failure.await(future)
		switch {
		case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrEnqueueTimeout),
			errors.Is(err, raft.ErrLeadershipTransferInProgress), errors.Is(err, raft.ErrRaftShutdown):
			return ErrNotTaken
		case err != nil:
			n.logger.Debug("a command was not confirmed", "error", err)
		default:
			n.committed.Observe(time.Since(began).Seconds())
		}
		return nil
	}
}

// awaitLeader waits a moment before the next attempt, until there is a leader. It gives up where there has been none
// for leaderPatience.
func (n *Node) awaitLeader(ctx context.Context) error {
	if backoff.Sleep(ctx, askAgain) != nil {
		return ErrNoLeader
	}
	for {
		changed := n.leaders.next()
		gone := n.LeaderlessFor()
		if gone == 0 {
			return nil
		}
		if gone >= n.patience {
			return ErrNoLeader
		}
		patience := time.NewTimer(n.patience - gone)
		select {
		case <-changed:
		case <-patience.C:
		case <-ctx.Done():
			patience.Stop()
			return ErrNoLeader
		}
		patience.Stop()
	}
}
