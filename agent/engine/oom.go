package engine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"

	"kiosc/cluster/backoff"
	"kiosc/cluster/msg"
	"kiosc/cluster/wire"
)

const (
	// exitKilled is the exit code after a SIGKILL.
	exitKilled = 137
	// lateOOM is how long after an exit Docker's oom event is awaited.
	lateOOM        = time.Second
	historyTimeout = 10 * time.Second
)

// memorySamples paces the measurements of helpers and installations, most of which exit before the first.
var memorySamples = backoff.Policy{First: time.Second, Max: 15 * time.Second}

// exitCause says whether memory has terminated a process.
type exitCause int

const (
	otherCause exitCause = iota
	likelyOutOfMemory
	outOfMemory
)

// knownCause is valid while the Docker container's state is unchanged.
type knownCause struct {
	finished string
	flagged  bool
	cause    exitCause
}

// cachedCause is causeOfExit for apps, which every inventory inspects.
func (e *Engine) cachedCause(ctx context.Context, info *container.InspectResponse) exitCause {
	s := info.State
	stored, _ := e.causes.Load(info.ID)
	if known, ok := stored.(knownCause); ok && !s.Running && known.finished == s.FinishedAt &&
		known.flagged == s.OOMKilled {
		return known.cause
	}
	cause, final := e.causeOfExit(ctx, info)
	if final && s.ExitCode == exitKilled {
		e.causes.Store(info.ID, knownCause{s.FinishedAt, s.OOMKilled, cause})
	}
	return cause
}

// causeOfExit does not rely on OOMKilled: with cgroup v2, systemd can remove the cgroup before containerd has read its
// events. Docker's event history shows whether Docker has sent the SIGKILL, even if an earlier agent asked for it. The
// history is empty after a restart of Docker or the host, so those exits are never attributed to memory. final is false
// if it could not be read.
func (e *Engine) causeOfExit(ctx context.Context, info *container.InspectResponse) (_ exitCause, final bool) {
	s := info.State
	if s.Running || s.ExitCode == 0 { // OOMKilled is also set if only a child was killed
		return otherCause, true
	}
	var h exitHistory
	var err error
	if s.ExitCode == exitKilled {
		if h, err = e.exitHistory(ctx, info); err != nil && ctx.Err() == nil {
			e.logger.Info("cannot determine why a Docker container was killed", "id", info.ID, "error", err)
		}
	}
	switch {
	case h.killed:
		return otherCause, true
	case s.OOMKilled || h.oom:
		return outOfMemory, err == nil
	case h.died && !h.stopped: // a start script may respond to SIGTERM by killing its child
		return likelyOutOfMemory, err == nil
	}
	return otherCause, err == nil
}

// exitHistory lists the events of a Docker container's last run. Docker keeps the last 256 events of all containers.
type exitHistory struct{ killed, stopped, oom, died bool }

func (e *Engine) exitHistory(ctx context.Context, info *container.InspectResponse) (h exitHistory, _ error) {
	started, startErr := time.Parse(time.RFC3339Nano, info.State.StartedAt)
	finished, finishErr := time.Parse(time.RFC3339Nano, info.State.FinishedAt)
	if err := errors.Join(startErr, finishErr); err != nil {
		return h, err
	}
	until := finished.Add(lateOOM)
	if now := time.Now(); now.After(until) {
		until = now
	}
	if finished.Before(started) { // Docker can record the start after a very early exit
		started = finished.Add(-lateOOM)
	}
	ctx, cancel := context.WithTimeout(ctx, historyTimeout)
	defer cancel()
	messages, failed := e.docker.Events(ctx, events.ListOptions{
		Since: eventTime(started),
		Until: eventTime(until),
		Filters: filters.NewArgs(filters.Arg("container", info.ID), filters.Arg("event", "kill"),
			filters.Arg("event", "oom"), filters.Arg("event", "die")),
	})
	for !h.killed && !(h.died && (h.stopped || h.oom || info.State.OOMKilled)) {
		select {
		case m := <-messages:
			signal := m.Actor.Attributes["signal"] // Podman omits it
			h.killed = m.Action == events.ActionKill && (signal == "9" || signal == "")
			h.stopped = h.stopped || m.Action == events.ActionKill && signal == "15"
			h.oom, h.died = h.oom || m.Action == events.ActionOOM, h.died || m.Action == events.ActionDie
		case err := <-failed:
			if errors.Is(err, io.EOF) {
				return h, nil
			}
			return h, explain(err, "reading Docker's past events")
		}
	}
	return h, nil
}

func eventTime(t time.Time) string { return fmt.Sprintf("%d.%09d", t.Unix(), t.Nanosecond()) }

// watchMemory samples a Docker container that Usage omits. The caller must call peak, which ends the sampling and
// returns the highest value in bytes.
func (e *Engine) watchMemory(ctx context.Context, name string) (peak func() uint64) {
	ctx, cancel := context.WithCancel(ctx)
	var most uint64
	var sampling sync.WaitGroup
	sampling.Go(func() {
		for n := 1; backoff.Sleep(ctx, memorySamples.Delay(n)) == nil; n++ {
			if sample, err := e.Sample(ctx, name); err == nil { // it fails once the container has exited
				most = max(most, sample.Memory)
			}
		}
	})
	return func() uint64 {
		cancel()
		sampling.Wait()
		return most
	}
}

func helperKilled(cause exitCause, memory wire.OutOfMemory) error {
	switch cause {
	case outOfMemory:
		return msg.Error(msg.New("the Docker container for this operation ran out of memory. %s", memory.Usage()))
	case likelyOutOfMemory:
		return msg.Error(msg.New("the Docker container for this operation was killed, probably because it ran out "+
			"of memory. %s", memory.Usage()))
	}
	return msg.Error("the Docker container for this operation was killed")
}
