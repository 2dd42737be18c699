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

func (j *job) removeAll(ctx context.Context, keepLog bool) (string, wire.Observed, error) {
	found, err := j.engine.Find(ctx, j.order.Container)
	if err != nil {
		return "", wire.Observed{}, err
	}
	for _, o := range found {
		if err := j.remove(ctx, o, keepLog); err != nil {
			return "", o, err
		}
	}
	return "deleted", wire.Observed{Container: j.order.Container}, nil
}

// remove stops and removes one Docker container. keepLog says that its log must be sent before.
func (j *job) remove(ctx context.Context, o wire.Observed, keepLog bool) error {
	o, err := j.stopDocker(ctx, o)
	if err != nil && !errors.Is(err, engine.ErrNotFound) {
		return err
	}
	if keepLog {
		j.agent.followers.drain(ctx, o.DockerID, drainTimeout)
	}
	j.line("task", "info", "Deleting ...")
	if err := j.report(ctx, false, "deleting", o); err != nil {
		return err
	}
	if j.order.Spec.Discard {
		j.agent.sizes.MakeRoom(ctx) // Docker writes before it removes
	}
	if err := j.engine.Remove(ctx, o.DockerID); err != nil {
		return err
	}
	j.line("task", "info", "Deleting succeeded")
	j.detail("The Docker container %s was removed.", human.ID(o.DockerID))
	return nil
}

// replace makes way for a new Docker container, and returns the older one at which it has failed. An older one that can
// still write to a volume or add to the log is removed now, as is one whose disk space may be needed. The others are
// left to removeReplaced, because deleting a writable layer can take longer than the start.
func (j *job) replace(ctx context.Context, older []wire.Observed) (wire.Observed, error) {
	w := j.agent.workers
	disk, other := j.agent.disk.now()
	scarce := func(d wire.DiskSpace) bool { return d.Total > 0 && d.Free < scarceSpace }
	for _, o := range older {
		switch {
		case slices.Contains(j.replaced, o.DockerID): // the job has been waiting for Docker
		case o.State == "exited" && j.agent.followers.isSent(o.DockerID) && !scarce(disk) && !scarce(other):
			j.detail("The previous Docker container %s will be removed after the start.", human.ID(o.DockerID))
			j.replaced = append(j.replaced, o.DockerID)
			w.mu.Lock()
			w.replaced[o.DockerID] = true
			w.mu.Unlock()
		default:
			if err := j.remove(ctx, o, true); err != nil {
				return o, err
			}
		}
	}
	return wire.Observed{}, nil
}

// awaitFirstVisit delays removeReplaced, which would compete with the starting app for the CPU and for Docker.
func (j *job) awaitFirstVisit(ctx context.Context) {
	if len(j.replaced) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, maxRemovalDelay)
	defer cancel()
	j.agent.readiness.wait(ctx, j.started)
	_ = backoff.Sleep(ctx, firstVisit)
}

// removeReplaced runs after the order's last report. If it fails or the agent crashes, the leader finds the Docker
// containers in an inventory, and has them removed as orphans.
func (j *job) removeReplaced(ctx context.Context) {
	defer j.keepReplaced()
	for _, id := range j.replaced {
		if err := j.engine.Remove(ctx, id); err != nil && ctx.Err() == nil {
			j.agent.logger.Warn("cannot remove a replaced Docker container", "container", j.order.Container, "id", id,
				"error", err)
			j.agent.workers.unhide(id)
			j.agent.sendInventory()
		}
	}
}

// keepReplaced cancels the removals that are still due.
func (j *job) keepReplaced() {
	j.agent.workers.unhide(j.replaced...)
	j.replaced = nil
}

func (w *workers) unhide(dockerIDs ...string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, id := range dockerIDs {
		delete(w.replaced, id)
	}
}

// listCurrent lists the Docker containers except those that a job is about to remove, which are no orphans.
func (w *workers) listCurrent(ctx context.Context) ([]wire.Observed, error) {
	w.mu.Lock()
	replaced := maps.Clone(w.replaced) // first, because a removal may finish during the listing
	w.mu.Unlock()
	all, err := w.agent.engine.List(ctx)
	return slices.DeleteFunc(all, func(o wire.Observed) bool { return replaced[o.DockerID] }), err
}
