package consensus

import (
	"context"
	"slices"

	"kiosc/cluster/fault"
)

// WithLeader calls f with the ID of the leader, for requests that only the leader can serve. It waits for an election
// as Propose does. If f fails with one of the transient errors, it is called again, for up to ProposeTimeout. Errors
// are compared by their messages, because they may come from another manager.
func (n *Node) WithLeader(ctx context.Context, f func(leader string) error, transient ...*fault.Error) error {
	waiting, cancel := context.WithTimeout(ctx, ProposeTimeout)
	defer cancel()
	var err error = ErrNoLeader
	same := func(e *fault.Error) bool { return fault.CodeOf(err) == e.Code && err.Error() == e.Error() }
	for {
		if leader := n.Leader(); leader != "" {
			if err = f(leader); !slices.ContainsFunc(transient, same) {
				return err
			}
		}
		if n.awaitLeader(waiting) != nil {
			return err
		}
	}
}
