package simhost

import (
	"context"

	"kiosc/cluster/wire"
)

// AnnounceShutdown notifies the manager at an address like a stopping agent. The host continues to run.
func (h *Host) AnnounceShutdown(ctx context.Context, manager string) (*wire.Stream, error) {
	return h.open(ctx, manager, wire.Shutdown, nil)
}
