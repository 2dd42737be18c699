package agents

import (
	"context"

	"kiosc/cluster/state"
)

// SetLogLimits stores the limits in the state, so that all managers trim logs alike. Only the leader calls it. The zero
// value leaves the limits unchanged.
func (h *Hub) SetLogLimits(ctx context.Context, limits state.LogLimits) error {
	var stored state.LogLimits
	err := h.cfg.Store.View(func(tx *state.Tx) (err error) {
		stored, err = tx.LogLimits()
		return err
	})
	if err == nil && limits != stored && limits != (state.LogLimits{}) {
		_, err = h.cfg.Node.Propose(ctx, &state.LogLimitsSet{Limits: limits})
	}
	return err
}
