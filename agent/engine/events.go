package engine

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/docker/docker/api/types/events"
)

// Event is a change of a Docker container of this cluster and node.
type Event struct {
	Container, DockerID, Action string
}

// eventActions are the changes of interest; Docker reports many others, such as each exec.
var eventActions = []string{"start", "die", "pause", "unpause", "stop", "destroy", "oom", "restart"}

// Events calls f for each event until the subscription breaks, f fails or ctx ends; it always returns an error. ready
// is called when no event can be missed any more: everything from then on will be told. Docker may tell an event twice
// that happens just as the subscription begins.
func (e *Engine) Events(ctx context.Context, ready func(), f func(Event) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	now, err := e.now(ctx)
	if err != nil {
		return err
	}
	args := e.mine()
	args.Add("type", string(events.ContainerEventType))
	for _, action := range eventActions {
		args.Add("event", action)
	}
	// Docker tells what happened since then first, however long it takes until the subscription stands.
	messages, failed := e.docker.Events(ctx, events.ListOptions{Since: eventTime(now), Filters: args})
	e.addresses.forgetAll() // what has changed without a subscription went unseen
	hung := make(chan struct{})
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	watching.Go(func() {
		if e.awaitSilence(ctx) {
			close(hung)
		}
	})
	ready()
	for {
		select {
		case <-hung:
			return fmt.Errorf("watching Docker's events: %w (it accepts connections but sends no "+
				"response)", ErrUnavailable)
		case m := <-messages:
			if m.Action == events.ActionDestroy {
				e.owned.Delete(m.Actor.ID)
				e.causes.Delete(m.Actor.ID)
			}
			e.addresses.forget(m.Actor.ID)
			event := Event{
				Container: m.Actor.Attributes[labelContainer],
				DockerID:  m.Actor.ID,
				Action:    string(m.Action),
			}
			if err := f(event); err != nil {
				return err
			}
		case err := <-failed:
			if ctx.Err() != nil {
				return ctx.Err()
			}
			return fmt.Errorf("watching Docker's events: %w (%w)", ErrUnavailable, err)
		}
	}
}

const (
	// A Docker Engine that is there may hang. It is asked every pingEvery, and counts as away after missedPings without
	// an answer within checkTimeout.
	pingEvery   = 5 * time.Second
	missedPings = 3
)

// awaitSilence returns true once Docker doesn't answer any more, and false when ctx has ended.
func (e *Engine) awaitSilence(ctx context.Context) bool {
	tick := time.NewTicker(pingEvery)
	defer tick.Stop()
	for missed := 0; missed < missedPings; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return false
		}
		if missed++; check(ctx, e.docker) == nil {
			missed = 0
		}
	}
	return ctx.Err() == nil
}

// now is Docker's clock, which may not be ours.
func (e *Engine) now(ctx context.Context) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	info, err := e.docker.Info(ctx)
	if err != nil {
		return time.Time{}, explain(err, "reading Docker's time")
	}
	e.id.Store(info.ID)
	at, err := time.Parse(time.RFC3339Nano, info.SystemTime)
	if err != nil {
		return time.Time{}, fmt.Errorf("parsing Docker's time %s: %w", strconv.Quote(info.SystemTime), err)
	}
	return at, nil
}
