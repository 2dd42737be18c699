package agents

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"kiosc/cluster/fault"
)

// catchUpTimeout bounds CatchUp.
const catchUpTimeout = 5 * time.Second

// The methods that managers call at each other.
const (
	methodApplied = "applied" // how far the leader has applied the Raft log
	methodClaim   = "claim"   // the claim of the agent that has a session there
)

// Serves tells whether Call is for the method.
func Serves(method string) bool { return method == methodApplied || method == methodClaim }

// Call serves the methods that other managers call.
func (h *Hub) Call(ctx context.Context, method string, body []byte) ([]byte, error) {
	if method == methodClaim {
		var node string
		if err := json.Unmarshal(body, &node); err != nil {
			return nil, fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to "+
				"the same version.")
		}
		c, err := h.claimOf(ctx, node)
		if err != nil {
			return nil, err
		}
		return json.Marshal(c)
	}
	if !h.node.Leading() {
		return nil, fault.New(fault.Unavailable, "This manager is no longer the leader.")
	}
	return json.Marshal(h.store.AppliedIndex())
}

// CatchUp returns once this manager knows all that the leader knew at the time of the call. Unlike consensus.Node.Sync
// it writes nothing, so agents and readers can cause it repeatedly.
func (h *Hub) CatchUp(ctx context.Context) error {
	if h.node.Leading() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	var index uint64
	err := h.cfg.Mesh.Call(ctx, h.node.Leader(), methodApplied, struct{}{}, &index)
	switch {
	case fault.CodeOf(err) == fault.Invalid: // an older kiosc leads
		err = h.node.Sync(ctx)
	case err == nil:
		err = h.store.WaitIndex(ctx, index)
	}
	if err != nil {
		return fmt.Errorf("catching up with the leader: %w", err)
	}
	return nil
}
