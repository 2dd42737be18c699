package operation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
)

// pollEvery is how often Wait reports progress.
const pollEvery = 500 * time.Millisecond

// Status is an operation with its progress. While it is active, Result is the partial result, if the kind has one.
type Status struct {
	state.Operation
	Progress Progress
	// InMemory means that the operation has no record, and only its Manager knows it.
	InMemory bool
}

var unassigned = Progress{Step: "Waiting for a manager", Queued: true}

// Get returns an operation, whichever manager runs it.
func (e *Executor) Get(ctx context.Context, id string) (Status, error) {
	op, ok, err := e.lookup(id)
	if err != nil {
		return Status{}, err
	}
	_, inMemory := e.memory.get(id)
	if ok && !op.Active() {
		return Status{Operation: op, InMemory: inMemory}, nil
	}
	var live report
	if ok {
		live = e.ask(ctx, cmp.Or(op.Manager, e.cfg.Node.Leader()), query{ID: id})
	} else {
		live = e.askAll(ctx, query{ID: id})
	}
	if s, found := live[id]; found {
		return s, nil
	}
	if !inMemory {
		e.catchUp(ctx)
	}
	switch op, ok, err = e.lookup(id); {
	case err != nil:
		return Status{}, err
	case !ok:
		return Status{}, state.ErrNoOperation
	}
	return live.statusOf(op, inMemory), nil
}

// List returns the active operations, and with all also the finished ones, newest first. Operations in the memory of
// an unreachable manager are missing.
func (e *Executor) List(ctx context.Context, all bool) ([]Status, error) {
	return e.list(ctx, e.askAll(ctx, query{}), all)
}

// ListAtLeader returns the active operations that have a record or run on the leader. Unlike List, it does not wait for
// other managers.
func (e *Executor) ListAtLeader(ctx context.Context) ([]Status, error) {
	return e.list(ctx, e.ask(ctx, e.cfg.Node.Leader(), query{}), false)
}

func (e *Executor) list(ctx context.Context, live report, all bool) ([]Status, error) {
	list, err := e.merge(live, all)
	if err == nil && slices.ContainsFunc(list, func(s Status) bool { return s.Active() && !live.has(s.ID) }) {
		e.catchUp(ctx)
		return e.merge(live, all)
	}
	return list, err
}

// Known is List without a call to another manager, and so without their progress and the operations in their memory.
func (e *Executor) Known(all bool) ([]Status, error) { return e.merge(e.report(""), all) }

func (e *Executor) merge(live report, all bool) ([]Status, error) {
	read := (*state.Tx).ActiveOperations
	if all {
		read = (*state.Tx).Operations
	}
	var records []state.Operation
	if err := e.store.View(func(tx *state.Tx) (err error) {
		records, err = read(tx)
		return err
	}); err != nil {
		return nil, fmt.Errorf("listing the operations: %w", err)
	}
	var list []Status
	for _, op := range records {
		list = append(list, live.statusOf(op, false))
	}
	for _, s := range live {
		if s.InMemory {
			list = append(list, s)
		}
	}
	list = slices.DeleteFunc(list, func(s Status) bool { return s.Expired(time.Now()) || !all && !s.Active() })
	slices.SortFunc(list, func(a, b Status) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

// catchUp is called if no manager runs an operation that is active or unknown here, because it may just have finished
// or been requested. Without a leader, this manager's state is the best that is known.
func (e *Executor) catchUp(ctx context.Context) {
	if e.cfg.CatchUp == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	_ = e.cfg.CatchUp(ctx)
}

// Wait returns an operation once it has finished, whatever the outcome. The operation continues if ctx ends. progress
// is optional, and is called twice a second.
func (e *Executor) Wait(ctx context.Context, id string, progress func(Progress)) (Status, error) {
	changed, stop := e.store.Watch(state.TopicOperations)
	defer stop()
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for poll := false; ; {
		inMemory := e.memory.changed()
		op, ok, err := e.lookup(id)
		if err != nil || !ok || !op.Active() || poll && progress != nil {
			s, err := e.Get(ctx, id)
			switch {
			case err == nil && !s.Active():
				return s, nil
			case ctx.Err() != nil:
				return s, ctx.Err()
			case err != nil:
				return s, err
			case progress != nil:
				progress(s.Progress)
			}
		}
		select {
		case <-changed:
			poll = false
		case <-inMemory:
			poll = false
		case <-tick.C:
			poll = true
		case <-ctx.Done():
			return Status{Operation: op}, ctx.Err()
		}
	}
}

// stoppedWaiting is the error of a request that ends before its operation. Only a client whose manager stops sees it.
func (e *Executor) stoppedWaiting(id string) error {
	if _, inMemory := e.memory.get(id); inMemory {
		return fault.New(fault.Unavailable, "The operation was interrupted, because the manager is stopping. Check "+
			"the timeline, and try again if it has not succeeded.")
	}
	return fault.New(fault.Unavailable, msg.New("The manager is stopping, but the operation continues. Run "+
		"\"kiosc operation wait %s\" for its outcome.", id))
}

// finishesSoon waits for a canceled operation to stop.
func (e *Executor) finishesSoon(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, cancelGrace)
	defer cancel()
	_, err := e.Wait(ctx, id, nil)
	return err == nil
}
