package agent

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/wire"
)

// measureEvery is how often the room for Docker's data is measured.
const measureEvery = 5 * time.Second

// diskSpace is how much room there is for Docker's data, as it was last measured. The leader hears it with each lease.
type diskSpace struct {
	last atomic.Pointer[wire.DiskSpace]
}

func (r *diskSpace) now() wire.DiskSpace {
	if last := r.last.Load(); last != nil {
		return *last
	}
	return wire.DiskSpace{}
}

// measureDisk measures until ctx ends, or it is clear that the room can't be told.
func (a *Agent) measureDisk(ctx context.Context) {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		free, total, err := a.engine.Disk(ctx)
		switch {
		case errors.Is(err, engine.ErrElsewhere):
			a.logger.Warn("how much room there is for Docker's data can't be told", "reason", err)
			return
		case err != nil:
			a.logger.Debug("the room for Docker's data is not known now", "error", err)
		default:
			a.disk.last.Store(&wire.DiskSpace{Free: free, Total: total})
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
