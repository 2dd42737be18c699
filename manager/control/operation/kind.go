package operation

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/store"
	"kiosc/manager/auth"
)

// The defaults of a Kind.
const (
	defaultTimeout    = time.Hour
	defaultMaxActive  = 100
	defaultMaxPerUser = 8
)

// Kind defines a type of work. In and Out are stored as CBOR, so their field names must not change after a release.
type Kind[In, Out any] struct {
	// Name is the kind in records and in the API: lowercase words with hyphens.
	Name string
	// Permission in the subject's project allows a user to cancel. If it is empty, only administrators can.
	Permission auth.Right
	// Timeout counts from the request, and includes the time in a queue. The default is one hour.
	Timeout time.Duration
	// MaxActive and MaxPerUser limit the queued and running operations. The defaults are 100 and 8.
	MaxActive, MaxPerUser int
	// TooMany and TooSlow replace the general messages for these limits.
	TooMany, TooSlow msg.Text
	// Retry reports whether Run should be called again after an error, with backoff. It is optional.
	Retry func(error) bool
	// Run does the work, and must return soon after ctx ends. Its result is stored even with an error. Users see the
	// message of a *fault.Error; any other error is only logged.
	Run func(ctx context.Context, r *Run[In, Out]) (Out, error)
}

// Request asks for one operation.
type Request[In any] struct {
	Input In
	// Key names what the operation needs exclusively, such as "store" or "task/backup". Kinds may share keys. A request
	// with the key, the kind and the input of an active operation joins it. The default key is the kind and the input.
	Key     string
	Subject state.OperationSubject
	// Title is shown in lists, such as "Take a snapshot of the volume data".
	Title msg.Text
	// Actor is the zero value for Kiosc itself.
	Actor auth.Actor
	// Event and Announce are described at state.Operation.Event. Event is optional.
	Event    *state.Event
	Announce bool
	// Manager pins the operation to a manager's ID, if the leader cannot run it.
	Manager string
	// Timeout overrides the kind's.
	Timeout time.Duration
}

// ErrBusy means that a different operation has the request's key.
var ErrBusy = fault.New(fault.Conflict, "Another operation is using this object. Try again when it has finished.")

// Handle starts operations of a kind. It is safe for concurrent use.
type Handle[In, Out any] struct {
	e    *Executor
	kind Kind[In, Out]
}

// kind is what the executor needs of a Kind, without its types.
type kind struct {
	permission auth.Right
	tooSlow    msg.Text
	retry      func(error) bool
	run        func(context.Context, *execution) (result any, err error)
}

// Register adds a kind. Every manager must register it before it serves requests or leads.
func Register[In, Out any](e *Executor, k Kind[In, Out]) *Handle[In, Out] {
	e.mu.Lock()
	defer e.mu.Unlock()
	if _, taken := e.kinds[k.Name]; taken {
		panic("operation: the kind " + k.Name + " is registered twice")
	}
	e.kinds[k.Name] = kind{
		permission: cmp.Or(k.Permission, auth.Administer),
		tooSlow:    k.TooSlow,
		retry:      k.Retry,
		run: func(ctx context.Context, x *execution) (any, error) {
			r := &Run[In, Out]{Operation: x.op, x: x}
			if err := store.Unmarshal(x.op.Input, &r.Input); err != nil {
				return nil, fmt.Errorf("decoding the input: %w", err)
			}
			return k.Run(ctx, r)
		},
	}
	return &Handle[In, Out]{e: e, kind: k}
}

// Start requests an operation, and returns it without waiting. joined is set if the same request was already active.
// With ErrBusy, it returns the operation that has the key.
//
// Below feature level 7, the operation is kept in this manager's memory, runs here, and is lost if the manager stops.
func (h *Handle[In, Out]) Start(ctx context.Context, r Request[In]) (op state.Operation, joined bool, err error) {
	for {
		c, err := h.command(&r)
		if err != nil {
			return op, false, err
		}
		if op, err = h.e.request(ctx, c); err != nil {
			return op, false, h.explain(err)
		}
		switch {
		case op.ID == c.Operation.ID:
			return op, false, nil
		case op.Canceling() && h.e.finishesSoon(ctx, op.ID): // joining it would cancel this request too
		case op.Canceling() || !op.Repeats(&c.Operation):
			return op, false, ErrBusy
		default:
			return op, true, nil
		}
	}
}

// Wait returns an operation's result and error. progress is optional. The operation continues if ctx ends; the error
// then tells users how to get the outcome, and also matches ctx.Err().
func (h *Handle[In, Out]) Wait(ctx context.Context, id string, progress func(Progress)) (out Out, err error) {
	s, err := h.e.Wait(ctx, id, progress)
	if err != nil && ctx.Err() != nil {
		return out, fmt.Errorf("%w (%w)", h.e.stoppedWaiting(id), ctx.Err())
	} else if err != nil {
		return out, err
	}
	out, err = h.Result(&s.Operation)
	return out, cmp.Or(s.Err(), err)
}

// Do is Start followed by Wait.
func (h *Handle[In, Out]) Do(ctx context.Context, r Request[In], progress func(Progress)) (out Out, err error) {
	op, _, err := h.Start(ctx, r)
	if err != nil {
		return out, err
	}
	return h.Wait(ctx, op.ID, progress)
}

// RunHere runs an operation in the calling goroutine, without a record, and stops it when ctx ends. It is for work that
// the leader derives from the state and would begin again, such as a scheduled run. While it runs, the operation is
// listed and can be canceled. It waits for its key, and the kind's limits on active operations do not apply. The error
// is Run's own, or state.ErrOperationCanceled.
func (h *Handle[In, Out]) RunHere(ctx context.Context, r Request[In]) (out Out, err error) {
	c, err := h.command(&r)
	if err != nil {
		return out, err
	}
	op, err := h.e.runHere(ctx, c.Operation)
	out, undecodable := h.Result(&op)
	return out, cmp.Or(err, undecodable)
}

// Input decodes the input of an operation of this kind.
func (h *Handle[In, Out]) Input(op *state.Operation) (in In, err error) {
	err = h.decode(op, op.Input, &in)
	return in, err
}

// Result decodes the result of an operation of this kind. In the Status of an active one, it is the partial result.
func (h *Handle[In, Out]) Result(op *state.Operation) (out Out, err error) {
	err = h.decode(op, op.Result, &out)
	return out, err
}

func (h *Handle[In, Out]) decode(op *state.Operation, raw []byte, into any) error {
	if op.Kind != h.kind.Name {
		return state.ErrNoOperation
	}
	if len(raw) > 0 {
		if err := store.Unmarshal(raw, into); err != nil {
			return fmt.Errorf("decoding the operation %s: %w", op.ID, err)
		}
	}
	return nil
}

func (h *Handle[In, Out]) command(r *Request[In]) (*state.OperationRequested, error) {
	input, err := store.Marshal(r.Input)
	if err != nil {
		return nil, fmt.Errorf("encoding the input of %s: %w (%v)", h.kind.Name, state.ErrUnstorable, err)
	}
	k, at := &h.kind, now()
	return &state.OperationRequested{
		Operation: state.Operation{
			ID:        uuid.NewString(),
			Kind:      k.Name,
			Key:       cmp.Or(r.Key, fmt.Sprintf("%s/%x", k.Name, sha256.Sum256(input))),
			Subject:   r.Subject,
			Title:     r.Title,
			Requester: r.Actor.Requester(),
			Input:     input,
			Manager:   r.Manager,
			CreatedAt: at,
			Deadline:  at.Add(cmp.Or(r.Timeout, k.Timeout, defaultTimeout)),
			Event:     r.Event,
			Announced: r.Announce,
		},
		MaxActive:  cmp.Or(k.MaxActive, defaultMaxActive),
		MaxPerUser: cmp.Or(k.MaxPerUser, defaultMaxPerUser),
	}, nil
}

func (h *Handle[In, Out]) explain(err error) error {
	if errors.Is(err, state.ErrTooManyOperations) && h.kind.TooMany != "" {
		return fault.New(fault.TooMany, h.kind.TooMany)
	}
	return err
}

func now() time.Time { return time.Now().UTC().Round(0) }
