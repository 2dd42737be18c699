package operation

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

const (
	// cancelGrace is how long a canceled operation may take to stop before others stop waiting for it.
	cancelGrace = 15 * time.Second
	// recheckEvery is how often the leader looks for abandoned operations while some are pinned.
	recheckEvery = 5 * time.Second
)

var errAbandoned = fault.New(fault.Unavailable, "The manager that ran the operation is no longer available. Start "+
	"the operation again.")

// Config holds the dependencies of an Executor.
type Config struct {
	Node *consensus.Node
	// Call reaches another manager's Serve. It may be nil if there are none.
	Call func(ctx context.Context, manager, method string, in, out any) error
	// CatchUp waits until this manager has the leader's state, without a commit. It may be nil if Call is.
	CatchUp func(context.Context) error
	Logger  *slog.Logger
}

// Executor runs one manager's share of the operations, and reports on all. It is safe for concurrent use.
type Executor struct {
	cfg    Config
	store  *state.Store
	memory *memory
	keys   *limiter.Limiter

	mu         sync.Mutex
	kinds      map[string]kind
	executions map[string]*execution // by ID
}

// New returns an Executor without kinds.
func New(cfg Config) *Executor {
	return &Executor{
		cfg:        cfg,
		store:      cfg.Node.Store(),
		memory:     newMemory(cfg.Node),
		keys:       limiter.New(math.MaxInt, 1),
		kinds:      make(map[string]kind),
		executions: make(map[string]*execution),
	}
}

// Kinds returns the sorted names of the registered kinds.
func (e *Executor) Kinds() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Sorted(maps.Keys(e.kinds))
}

// Permission returns a kind's Kind.Permission.
func (e *Executor) Permission(kind string) auth.Right {
	e.mu.Lock()
	defer e.mu.Unlock()
	if k, ok := e.kinds[kind]; ok {
		return k.permission
	}
	return auth.Administer
}

// Recorded reports whether new operations are stored in Raft. Otherwise, they run on the manager that starts them.
func (e *Executor) Recorded() bool {
	level, err := e.store.FeatureLevel()
	return err != nil || level >= state.Level7 // a proposal reports the error
}

func (e *Executor) request(ctx context.Context, c *state.OperationRequested) (state.Operation, error) {
	if !e.Recorded() {
		return e.memory.request(ctx, c)
	}
	holder, err := e.cfg.Node.Propose(ctx, c)
	if err != nil {
		return state.Operation{}, err
	}
	return holder.(state.Operation), nil
}

// Lead runs the operations that are not pinned, until ctx ends. Only the leader calls it.
func (e *Executor) Lead(ctx context.Context) { e.reconcile(ctx, "") }

// Run runs the operations that are pinned to this manager or kept in its memory, until ctx ends.
func (e *Executor) Run(ctx context.Context) error {
	e.reconcile(ctx, e.cfg.Node.ID())
	return nil
}

// reconcile keeps one execution for each active operation with a value of Operation.Manager.
func (e *Executor) reconcile(ctx context.Context, manager string) {
	changed, stop := e.store.Watch(state.TopicOperations)
	defer stop()
	group := NewGroup[string, struct{}](ctx, func() {})
	defer group.Wait()
	for ctx.Err() == nil {
		var recheck <-chan time.Time
		inMemory := e.memory.changed()
		if again, err := e.reconcileOnce(ctx, group, manager); err != nil || again {
			if recheck = time.After(recheckEvery); err != nil {
				e.cfg.Logger.Error("cannot read the active operations", "error", err)
			}
		}
		select {
		case <-changed:
		case <-inMemory:
		case <-recheck:
		case <-ctx.Done():
		}
	}
}

func (e *Executor) reconcileOnce(ctx context.Context, group *Group[string, struct{}], manager string) (bool, error) {
	var active []state.Operation
	if err := e.store.View(func(tx *state.Tx) (err error) {
		active, err = tx.ActiveOperations()
		return err
	}); err != nil {
		return false, err
	}
	records := len(active)
	if manager != "" {
		active = append(active, e.memory.unowned()...)
	}
	wanted, pinned := make(map[string]bool), false
	for i, op := range active {
		switch {
		case op.Manager == manager:
			wanted[op.ID] = true
			group.Ensure(op.ID, nil, func(work context.Context, _ Attempts[struct{}]) (struct{}, error) {
				return struct{}{}, e.execute(work, ctx, op, i < records)
			})
			if op.Canceling() {
				group.Cancel(op.ID, state.ErrOperationCanceled)
			}
		case manager == "":
			pinned = true
			e.finishIfAbandoned(ctx, &op)
		}
	}
	group.Retain(func(id string, _ Attempts[struct{}]) bool {
		x := e.execution(id)
		return wanted[id] || x != nil && x.finishing.Load() // it may still clean up
	})
	return pinned, nil
}

// finishIfAbandoned finishes a pinned operation that its manager should have finished but cannot.
func (e *Executor) finishIfAbandoned(ctx context.Context, op *state.Operation) {
	var removed bool
	_ = e.store.View(func(tx *state.Tx) error {
		removed = tx.Revoked(op.Manager)
		return nil
	})
	overdue := time.Since(op.Deadline) > cancelGrace || op.Canceling() && time.Since(op.CanceledAt) > cancelGrace
	if !removed && (!overdue || e.ask(ctx, op.Manager, query{ID: op.ID}).has(op.ID)) {
		return
	}
	_, err := e.cfg.Node.Propose(ctx, &state.OperationFinished{ID: op.ID, At: now(), Failure: errAbandoned})
	if err != nil && ctx.Err() == nil {
		e.cfg.Logger.Warn("cannot finish an abandoned operation", "operation", op.ID, "error", err)
	}
}

func (e *Executor) runHere(ctx context.Context, op state.Operation) (state.Operation, error) {
	e.memory.addOwned(op)
	err := e.execute(ctx, ctx, op, false)
	switch op = e.memory.remove(op.ID); {
	case op.Outcome == state.OperationCanceled:
		return op, state.ErrOperationCanceled
	case op.Outcome == state.OperationSucceeded:
		return op, nil
	case err != nil:
		return op, err
	case op.Active():
		return op, ctx.Err()
	}
	return op, op.Err()
}

func (e *Executor) execution(id string) *execution {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.executions[id]
}

// lookup finds an operation in the state or in this manager's memory.
func (e *Executor) lookup(id string) (op state.Operation, ok bool, err error) {
	if op, ok = e.memory.get(id); ok {
		return op, true, nil
	}
	if err = e.store.View(func(tx *state.Tx) (err error) {
		op, ok, err = tx.Operation(id)
		return err
	}); err != nil {
		return op, false, fmt.Errorf("reading the operation %s: %w", id, err)
	}
	return op, ok && !op.Expired(time.Now()), nil
}

// Cancel requests the cancellation of an operation that Get or List has returned, on behalf of a user name. It does
// not wait for the work to stop.
func (e *Executor) Cancel(ctx context.Context, s *Status, user string) error {
	c := &state.OperationCancelRequested{ID: s.ID, User: user, At: now()}
	switch {
	case !s.InMemory:
		_, err := e.cfg.Node.Propose(ctx, c)
		return err
	case s.Manager == e.cfg.Node.ID():
		return e.cancelHere(c)
	}
	_, err := e.call(ctx, s.Manager, query{ID: s.ID, Cancel: c})
	return err
}

func (e *Executor) cancelHere(c *state.OperationCancelRequested) error {
	if err := e.memory.cancel(c); err != nil {
		return err
	}
	if x := e.execution(c.ID); x != nil {
		x.cancel(state.ErrOperationCanceled)
	}
	return nil
}
