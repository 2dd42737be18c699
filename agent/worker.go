package agent

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"kiosc/agent/engine"
	"kiosc/cluster/backoff"
	"kiosc/cluster/wire"
)

// maxAtOnce bounds the orders that are worked on at the same time, to spare the Docker Engine.
const maxAtOnce = 8

// orphanTimeout bounds the removal of Docker containers that belong to no container.
const orphanTimeout = 2 * time.Minute

// workers carries out orders, one per container at a time.
type workers struct {
	agent  *Agent
	ctx    context.Context // ends with the agent, not with a session: an order goes on while managers are away
	cancel context.CancelFunc
	all    sync.WaitGroup
	slots  chan struct{}

	mu      sync.Mutex
	current map[string]*work // by container
	// replaced has the Docker IDs of all orders; see execution.removeReplaced.
	replaced map[string]bool
}

// work is one order being carried out.
type work struct {
	generation, placement uint64
	supplied              bool
	unfinished            atomic.Bool // it ends without a result, and a repetition of its order continues it
	cancel                context.CancelFunc
	done                  chan struct{}
}

// covers reports whether an order is this one or an older one.
func (w *work) covers(o *wire.Order) bool {
	if w.generation == o.Generation && w.placement == o.Placement {
		return !w.unfinished.Load() && (w.supplied || o.Spec.Supply == nil)
	}
	return w.generation >= o.Generation && w.placement >= o.Placement
}

func newWorkers(a *Agent) *workers {
	w := &workers{agent: a, slots: make(chan struct{}, maxAtOnce), current: make(map[string]*work),
		replaced: make(map[string]bool)}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// stop ends all work and waits for it. Orders not done are carried out after the next start.
func (w *workers) stop() {
	w.cancel()
	w.all.Wait()
}

// take begins an order. The one being worked on, and older ones, are passed over; one of a newer generation or
// placement, or with the image that was asked for, ends the one before and follows it.
func (w *workers) take(o *wire.Order) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.current[o.Container]
	if before != nil && before.covers(o) || w.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithCancel(w.ctx)
	mine := &work{generation: o.Generation, placement: o.Placement, supplied: o.Spec.Supply != nil, cancel: cancel,
		done: make(chan struct{})}
	w.current[o.Container] = mine
	if before != nil {
		before.cancel()
	}
	w.all.Add(1)
	go func() {
		defer w.all.Done()
		defer close(mine.done)
		defer cancel()
		if before != nil {
			<-before.done
		}
		w.do(ctx, o, mine)
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.current[o.Container] == mine {
			delete(w.current, o.Container)
		}
	}()
}

func (w *workers) do(ctx context.Context, o *wire.Order, mine *work) {
	x := &execution{agent: w.agent, engine: w.agent.engine, order: o,
		expectRepeat: func() { mine.unfinished.Store(true) }}
	defer func() { // without a slot; the next order cancels ctx, and waits for the removal
		x.awaitFirstVisit(ctx)
		x.removeReplaced(w.ctx)
	}()
	select {
	case w.slots <- struct{}{}:
		defer func() { <-w.slots }()
	case <-ctx.Done():
		return
	}
	defer w.agent.pauses.yield(o.Container)()
	for failures := 1; ; failures++ {
		done, err := w.agent.suspender.Yield(ctx, o.Container)
		if !errors.Is(err, engine.ErrUnavailable) { // a stop works on a paused Docker container, too
			err = x.run(ctx)
		}
		done()
		if ctx.Err() != nil {
			return // overtaken, or the agent stops: the order comes again
		}
		if !errors.Is(err, engine.ErrUnavailable) {
			return
		}
		// Docker is away. That says nothing about the container, so the action isn't failed but waits. The log tells of
		// it with the next report, once.
		if failures == 1 {
			x.line("task", "warning", "Docker does not respond on the Docker host "+w.agent.cfg.Name+
				". The action will continue when it does.")
		}
		x.step("Waiting for Docker to respond on this Docker host.", -1)
		if backoff.Sleep(ctx, retries.Delay(failures)) != nil {
			return
		}
	}
}

// removeOrphans removes Docker containers that belong to no container of the cluster.
func (w *workers) removeOrphans(dockerIDs []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.ctx.Err() != nil {
		return
	}
	w.all.Add(1)
	go func() {
		defer w.all.Done()
		ctx, cancel := context.WithTimeout(w.ctx, orphanTimeout)
		defer cancel()
		for _, id := range dockerIDs {
			if err := w.agent.engine.Remove(ctx, id); err != nil {
				w.agent.logger.Warn("cannot remove an orphaned Docker container", "id", id,
					"error", err)
			}
		}
		w.agent.sendInventory()
	}()
}
