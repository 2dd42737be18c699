package agent

import (
	"context"
	"errors"
	"io/fs"
	"sync/atomic"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

// measureEvery is how often the room for Docker's data is measured.
const measureEvery = 5 * time.Second

// diskSpace is how much room there is for Docker's data, as it was last measured. The leader hears it with each lease.
type diskSpace struct {
	last atomic.Pointer[[2]wire.DiskSpace]
}

// now returns the values of wire.LeaseAck's Disk and OtherDisk.
func (r *diskSpace) now() (disk, other wire.DiskSpace) {
	if last := r.last.Load(); last != nil {
		return last[0], last[1]
	}
	return disk, other
}

// measureDisk measures until ctx ends, or it is clear that the room can't be told.
func (a *Agent) measureDisk(ctx context.Context) {
	tick := time.NewTicker(measureEvery)
	defer tick.Stop()
	for {
		disks, err := a.engine.Disks(ctx)
		switch {
		case errors.Is(err, engine.ErrElsewhere):
			a.logger.Warn("cannot determine the free disk space for Docker's data", "reason", err)
			return
		case errors.As(err, new(*fs.PathError)):
			a.engine.Warn("statfs", msg.New("The disk with Docker's data is not monitored: %s.", err.Error()))
		case err != nil: // the watch reports that Docker does not respond
			a.logger.Debug("cannot measure the free disk space for Docker's data", "error", err)
		default:
			a.engine.Warn("statfs", "")
			var last [2]wire.DiskSpace
			copy(last[:], disks)
			a.disk.last.Store(&last)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}
