package timeline

import (
	"context"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// Prune removes events older than the retention period and returns a summary. A period of 0 keeps all events.
func (t *Timeline) Prune(ctx context.Context, retention time.Duration) (msg.Text, error) {
	if retention == 0 {
		return "all events are kept", nil
	}
	before, removed := time.Now().Add(-retention).UTC().Round(0), 0
	for {
		n, err := Propose[int](ctx, t, &state.EventsPruned{Before: before})
		removed += n
		if err != nil || n == 0 {
			return msg.New("%d events removed", removed), err
		}
	}
}
