package agent

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/backoff"
	"kiosc/cluster/human"
	"kiosc/cluster/wire"
)

const (
	// scarceSpace is the free disk space, in bytes, below which a start first deletes the previous writable layer.
	scarceSpace = 1 << 30
	// Otherwise it is deleted firstVisit after the app has opened its port, and at the latest after maxRemovalDelay.
	firstVisit      = 500 * time.Millisecond
	maxRemovalDelay = 3 * time.Second
)

func (x *execution) removeAll(ctx context.Context, keepLog bool) (string, wire.Observed, error) {
	found, err := x.engine.Find(ctx, x.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	for _, o := range found {
		if err := x.remove(ctx, o, keepLog); err != nil {
			return "", o, err
		}
	}
	return "deleted", wire.Observed{Container: x.order.Container}, nil
}

// remove stops and removes one Docker container. keepLog says that its log must be sent before.
func (x *execution) remove(ctx context.Context, o wire.Observed, keepLog bool) error {
	o, err := x.stopDocker(ctx, o)
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if keepLog {
		x.agent.followers.drain(ctx, o.DockerID, drainTimeout)
	}
	x.line("task", "info", "Deleting ...")
	if err := x.report(ctx, false, "deleting", o); err != nil {
		return err
	}
	if x.order.Spec.Discard {
		x.agent.sizes.MakeRoom(ctx) // Docker writes before it removes
	}
	if err := x.engine.Remove(ctx, o.DockerID); err != nil {
		return err
	}
	x.line("task", "info", "Deleting succeeded")
	x.detail("The Docker container %s was removed.", human.ID(o.DockerID))
	return nil
}

// replace makes way for a new Docker container, and returns the older one at which it has failed. An older one that can
// still write to a volume or add to the log is removed now, as is one whose disk space may be needed. The others are
// left to removeReplaced, because deleting a writable layer can take longer than the start.
func (x *execution) replace(ctx context.Context, older []wire.Observed) (wire.Observed, error) {
	w := x.agent.workers
	disk, other := x.agent.disk.now()
	scarce := func(d wire.DiskSpace) bool { return d.Total > 0 && d.Free < scarceSpace }
	for _, o := range older {
		switch {
		case slices.Contains(x.replaced, o.DockerID): // the order has been waiting for Docker
		case o.State == "exited" && x.agent.followers.isSent(o.DockerID) && !scarce(disk) && !scarce(other):
			x.detail("The previous Docker container %s will be removed after the start.", human.ID(o.DockerID))
			x.replaced = append(x.replaced, o.DockerID)
			w.mu.Lock()
			w.replaced[o.DockerID] = true
			w.mu.Unlock()
		default:
			if err := x.remove(ctx, o, true); err != nil {
				return o, err
			}
		}
	}
	return wire.Observed{}, nil
}

// awaitFirstVisit delays removeReplaced, which would compete with the starting app for the CPU and for Docker.
func (x *execution) awaitFirstVisit(ctx context.Context) {
	if len(x.replaced) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxRemovalDelay)
	defer cancel()
	x.agent.readiness.wait(ctx, x.started)
	_ = backoff.Sleep(ctx, firstVisit)
}

// removeReplaced runs after the order's last report. If it fails or the agent crashes, the leader finds the Docker
// containers in an inventory, and has them removed as orphans.
func (x *execution) removeReplaced(ctx context.Context) {
	defer x.keepReplaced()
	for _, id := range x.replaced {
		if err := x.engine.Remove(ctx, id); err != nil && ctx.Err() == nil {
			x.agent.logger.Warn("cannot remove a replaced Docker container", "container", x.order.Container, "id", id,
				"error", err)
			x.agent.workers.unhide(id)
			x.agent.sendInventory()
		}
	}
}

// keepReplaced cancels the removals that are still due.
func (x *execution) keepReplaced() {
	x.agent.workers.unhide(x.replaced...)
	x.replaced = nil
}

func (w *workers) unhide(dockerIDs ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range dockerIDs {
		delete(w.replaced, id)
	}
}

// listCurrent lists the Docker containers except those that an order is about to remove, which are no orphans.
func (w *workers) listCurrent(ctx context.Context) ([]wire.Observed, error) {
	w.mu.Lock()
	replaced := maps.Clone(w.replaced) // first, because a removal may finish during the listing
	w.mu.Unlock()
	all, err := w.agent.engine.List(ctx)
	return slices.DeleteFunc(all, func(o wire.Observed) bool { return replaced[o.DockerID] }), err
}
