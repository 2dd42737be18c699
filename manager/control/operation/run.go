package operation

import (
	"context"

	"kiosc/cluster/limiter"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

// Progress is the current step of an operation. It is kept in the memory of the manager that runs it.
type Progress struct {
	Step msg.Text
	// Bytes have been processed in this step, out of TotalBytes. Either is 0 if it is unknown.
	Bytes, TotalBytes int64
	// Queued means that the work is waiting for its turn.
	Queued bool
}

// Run is one attempt at an operation, as its kind sees it.
type Run[In, Out any] struct {
	Operation state.Operation
	Input     In

	x *execution
}

// Outcome finishes an operation together with a state change.
type Outcome[Out any] struct {
	Result Out
	// Effect is applied in the same transaction. If it is refused, the operation stays active.
	Effect state.Command
	// Event replaces the request's, if that was not announced. It is optional.
	Event *state.Event
	// Err makes the operation fail despite its effect.
	Err error
}

// Report sets the progress. It is cheap, and safe for concurrent use.
func (r *Run[In, Out]) Report(p Progress) { r.x.progress.Store(&p) }

// Partial sets the source of the result that is shown while the operation runs. f must be safe for concurrent use.
func (r *Run[In, Out]) Partial(f func() Out) { r.x.partial.Store(new(func() any { return f() })) }

// Acquire waits for a slot, and shows the operation as queued meanwhile.
func (r *Run[In, Out]) Acquire(ctx context.Context, l *limiter.Limiter, keys ...string) (release func(), err error) {
	return r.x.acquire(ctx, l, keys...)
}

// Actor returns the requester with the current account. Permissions may have changed since the request.
func (r *Run[In, Out]) Actor() (a auth.Actor, err error) {
	err = r.x.e.store.View(func(tx *state.Tx) (err error) {
		a, err = auth.ActorOf(tx, r.Operation.Requester)
		return err
	})
	return a, err
}

// Finish commits the outcome, and returns the effect's result. Afterwards, Kind.Run may still clean up, but its return
// values are ignored. Finish fails with state.ErrOperationCanceled once a cancellation has been requested; Kind.Run
// should return any error of Finish.
func (r *Run[In, Out]) Finish(o Outcome[Out]) (any, error) {
	return r.x.finish(Outcome[any]{Result: o.Result, Effect: o.Effect, Event: o.Event, Err: o.Err})
}
