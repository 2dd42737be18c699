package operation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
)

const (
	// maxAttempts limits the calls of Kind.Run for errors that Kind.Retry accepts.
	maxAttempts = 6
	// maxFailure limits a stored error message, in bytes.
	maxFailure = 4 << 10
)

var retries = backoff.Policy{First: 500 * time.Millisecond, Max: 15 * time.Second}

var (
	errTooSlow     = fault.New(fault.Unavailable, "The operation was stopped because it took too long.")
	errInternal    = fault.New(fault.Internal, "The operation failed. See the manager's log for details.")
	errUnknownKind = fault.New(fault.Unavailable, "The leader does not support this operation. Upgrade all managers "+
		"to the same version.")
)

// execution is an operation that runs on this manager.
type execution struct {
	e  *Executor
	op state.Operation
	// owner ends with the leadership or the manager. The operation then stays active, for whoever runs it next.
	owner context.Context
	// recorded is false for an operation in memory.
	recorded bool
	cancel   context.CancelCauseFunc

	progress atomic.Pointer[Progress]
	partial  atomic.Pointer[func() any]
	// finishing is set before the outcome is proposed, and cleared if that fails.
	finishing atomic.Bool
}

// execute runs an operation until it has an outcome or the owner ends. It returns the error of the work.
func (e *Executor) execute(ctx, owner context.Context, op state.Operation, recorded bool) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	ctx, stop := context.WithDeadlineCause(ctx, op.Deadline, errTooSlow)
	defer stop()
	x := &execution{e: e, op: op, owner: owner, recorded: recorded, cancel: cancel}
	x.progress.Store(&Progress{})
	e.mu.Lock()
	k, known := e.kinds[op.Kind]
	e.executions[op.ID] = x
	e.mu.Unlock()
	defer func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.executions[op.ID] == x {
			delete(e.executions, op.ID)
		}
	}()

	var result any
	var err error = errUnknownKind
	if known {
		result, err = x.work(ctx, &k)
	}
	switch {
	case x.finishing.Load():
		return err
	case err != nil && errors.Is(context.Cause(ctx), errTooSlow):
		err = fault.New(errTooSlow.Code, cmp.Or(k.tooSlow, errTooSlow.Message))
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	}
	x.conclude(result, err)
	return err
}

// work calls the kind, again after an error that it wants retried.
func (x *execution) work(ctx context.Context, k *kind) (result any, err error) {
	// An operation in memory, or one that is still cleaning up, may have the key.
	release, err := x.acquire(ctx, x.e.keys, x.op.Key)
	if err != nil {
		return nil, err
	}
	defer release()
	if err := x.checkActive(ctx); err != nil {
		return nil, err
	}
	for attempt := 1; ; attempt++ {
		result, err = x.attempt(ctx, k)
		if err == nil || ctx.Err() != nil || x.finishing.Load() || k.retry == nil || !k.retry(err) ||
			attempt == maxAttempts {
			return result, err
		}
		x.e.cfg.Logger.Info("retrying an operation", "operation", x.op.ID, "kind", x.op.Kind, "error", err)
		x.progress.Store(&Progress{Step: "Waiting to retry", Queued: true})
		if backoff.Sleep(ctx, retries.Delay(attempt)) != nil {
			return result, err
		}
		x.progress.Store(&Progress{})
	}
}

// checkActive keeps work from starting that was canceled or has expired while no manager ran it.
func (x *execution) checkActive(ctx context.Context) error {
	if x.recorded && x.op.Manager != "" { // after a restart, this manager's state may be outdated
		if err := x.e.cfg.Node.CatchUp(ctx); err != nil {
			return err
		}
	}
	switch op, _, err := x.e.lookup(x.op.ID); {
	case err != nil:
		return err
	case !op.Active():
		return state.ErrOperationFinished
	case op.Canceling():
		return state.ErrOperationCanceled
	}
	return ctx.Err()
}

func (x *execution) attempt(ctx context.Context, k *kind) (result any, err error) {
	defer func() {
		if p := recover(); p != nil { // otherwise, the operation would stop each leader in turn
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return k.run(ctx, x)
}

func (x *execution) acquire(ctx context.Context, l *limiter.Limiter, keys ...string) (release func(), err error) {
	if release, err = l.Try(keys...); err == nil {
		return release, nil
	}
	defer x.progress.Store(x.progress.Swap(&Progress{Step: "Waiting for other operations to finish", Queued: true}))
	return l.Wait(ctx, keys...)
}

// conclude commits an outcome without an effect. It gives up only when the owner ends.
func (x *execution) conclude(result any, failure error) {
	for failures := 1; x.owner.Err() == nil; failures++ {
		var err error
		if failure != nil && x.recorded && x.op.Manager == "" {
			err = x.e.cfg.Node.VerifyLeader() // losing the leadership may be what made the work fail
		}
		if err == nil {
			_, err = x.finish(Outcome[any]{Result: result, Err: failure})
		}
		switch {
		case err == nil, errors.Is(err, state.ErrOperationFinished), errors.Is(err, state.ErrNoOperation):
			return
		case fault.CodeOf(err) == fault.Invalid && (result != nil || failure != errInternal):
			x.e.cfg.Logger.Error("cannot store an operation's outcome", "operation", x.op.ID, "error", err)
			result, failure = nil, errInternal
		default:
			_ = backoff.Sleep(x.owner, retries.Delay(failures))
		}
	}
}

func (x *execution) finish(o Outcome[any]) (value any, err error) {
	c := &state.OperationFinished{ID: x.op.ID, At: now(), Failure: x.failureOf(o.Err), Event: o.Event}
	if o.Result != nil {
		if c.Result, err = store.Marshal(o.Result); err != nil {
			return nil, fmt.Errorf("encoding the result: %w (%v)", state.ErrUnstorable, err)
		}
	}
	if o.Effect != nil {
		if err := c.SetEffect(o.Effect); err != nil {
			return nil, err
		}
	}
	if x.finishing.Swap(true) {
		return nil, state.ErrOperationFinished
	}
	if x.recorded {
		value, err = x.e.cfg.Node.Propose(x.owner, c)
	} else {
		value, err = x.e.memory.finish(x.owner, c, o.Effect)
	}
	x.finishing.Store(err == nil)
	return value, err
}

// failureOf returns what users see of an error.
func (x *execution) failureOf(err error) *fault.Error {
	if err == nil {
		return nil
	}
	if known, ok := errors.AsType[*fault.Error](err); ok {
		return &fault.Error{Code: known.Code, Message: msg.Truncate(known.Message, maxFailure), Fields: known.Fields}
	}
	if !errors.Is(err, context.Canceled) {
		x.e.cfg.Logger.Error("an operation failed", "operation", x.op.ID, "kind", x.op.Kind, "error", err)
	}
	return errInternal
}
