package contentstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/operation"
)

const (
	// The values of request.Kind and client.StoreJob.Kind. The kind of the operation has kindPrefix.
	kindVerify  = "verify"
	kindMigrate = "migrate"
	kindPrefix  = "store-"
	// operationKey allows one verification or migration at a time.
	operationKey     = "store"
	operationTimeout = 7 * 24 * time.Hour
)

var (
	errBusy = fault.New(fault.Conflict, "The content store is being verified or migrated. \"kiosc store status\" "+
		"shows the progress.")
	errNoOperation = fault.New(fault.NotFound, "The job is unknown, or its manager has stopped. Start it again.")
)

// request is the input of a verification or migration.
type request struct {
	Kind        string
	Full        bool   `cbor:",omitempty"`
	Destination string `cbor:",omitempty"`
}

// result is the partial or final result of a verification or migration. See client.StoreJob for the fields.
type result struct {
	Manager                string
	Objects, Bytes, Copied int64
	Problems               []string `cbor:",omitempty"`
	ProblemCount           int
}

// tally collects a result. It is safe for concurrent use.
type tally struct {
	mu     sync.Mutex
	result result
}

func (t *tally) update(f func(*result)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f(&t.result)
}

func (t *tally) get() result {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.result // Problems is only appended to
}

type attempt = operation.Run[request, result]

func (s *Service) register(kind string, work func(context.Context, *attempt, *tally) error) {
	s.kinds[kindPrefix+kind] = operation.Register(s.cfg.Operations, operation.Kind[request, result]{
		Name:    kindPrefix + kind,
		Timeout: operationTimeout,
		Retry: func(err error) bool { // the managers are still starting, or an earlier attempt is still stopping
			return errors.Is(err, errUnchecked) || errors.Is(err, errUnconfirmed) || errors.Is(err, errBusy)
		},
		Run: func(ctx context.Context, run *attempt) (result, error) {
			t := &tally{result: result{Manager: s.nameOf(s.cfg.Node.ID())}}
			run.Partial(t.get)
			err := work(ctx, run, t)
			return t.get(), err
		},
	})
}

// validate fails unless this manager could run a request.
func (s *Service) validate(ctx context.Context, in request) (_ struct{}, err error) {
	if h := s.check(ctx); in.Kind == kindVerify {
		err = h.err
	} else {
		_, err = s.newMigration(ctx, h, in.Destination)
	}
	return struct{}{}, err
}

// origin says who has requested an operation.
type origin struct {
	actor auth.Actor
	event *state.Event
}

// start validates a request on a manager and starts it, or returns the active operation with the same request. Unless
// pin is set, that manager must be the leader.
func (s *Service) start(ctx context.Context, manager string, pin bool, in request, by origin) (client.StoreJob, error) {
	if manager != s.cfg.Node.ID() && !s.cfg.Operations.Recorded() {
		return s.startAt(ctx, manager, in, by)
	}
	if err := s.validateAt(ctx, manager, in); err != nil {
		return client.StoreJob{}, err
	}
	r := operation.Request[request]{
		Input:    in,
		Key:      operationKey,
		Subject:  state.OperationSubject{Type: state.SubjectSite},
		Title:    "Verify the content store",
		Actor:    by.actor,
		Event:    by.event,
		Announce: true, // a migration copies user data, so its event comes first
	}
	if in.Kind == kindMigrate {
		r.Title = msg.New("Migrate the content store to %s", in.Destination)
	}
	if pin {
		r.Manager = manager
	}
	op, joined, err := s.kinds[kindPrefix+in.Kind].Start(ctx, r)
	switch {
	case errors.Is(err, operation.ErrBusy):
		return client.StoreJob{}, errBusy
	case err != nil:
		return client.StoreJob{}, err
	case joined:
		return s.Progress(ctx, op.ID)
	}
	return s.describe(&op)
}

func (s *Service) validateAt(ctx context.Context, manager string, in request) (err error) {
	if manager != s.cfg.Node.ID() {
		return s.cfg.Call(ctx, manager, methodValidate, in, &struct{}{})
	}
	_, err = s.validate(ctx, in)
	return err
}

// describe converts a verification or migration to its form in the store's API.
func (s *Service) describe(op *state.Operation) (client.StoreJob, error) {
	kind := s.kinds[op.Kind]
	in, inputErr := kind.Input(op)
	out, err := kind.Result(op)
	status := client.StoreJob{
		ID:           op.ID,
		Kind:         in.Kind,
		Manager:      cmp.Or(out.Manager, s.nameOf(cmp.Or(op.Manager, s.cfg.Node.Leader()))),
		Started:      op.CreatedAt,
		Destination:  in.Destination,
		Objects:      out.Objects,
		Bytes:        out.Bytes,
		Copied:       out.Copied,
		Problems:     append([]string{}, out.Problems...),
		ProblemCount: out.ProblemCount,
	}
	if !op.Active() {
		status.Finished = &op.FinishedAt
	}
	if failure := op.Err(); failure != nil {
		status.Error = failure.Error()
	}
	return status, cmp.Or(inputErr, err)
}

// operations returns the cluster's active verifications and migrations, and with all also the finished ones, newest
// first.
func (s *Service) operations(ctx context.Context, all bool) (list []client.StoreJob, err error) {
	statuses, err := s.cfg.Operations.List(ctx, all)
	if err != nil {
		return nil, err
	}
	for i := range statuses {
		if op := &statuses[i].Operation; s.kinds[op.Kind] != nil {
			one, err := s.describe(op)
			if err != nil {
				return nil, err
			}
			list = append(list, one)
		}
	}
	return list, nil
}

// Progress returns a verification or migration, whichever manager runs it.
func (s *Service) Progress(ctx context.Context, id string) (client.StoreJob, error) {
	switch status, err := s.cfg.Operations.Get(ctx, id); {
	case err == nil && s.kinds[status.Kind] != nil:
		return s.describe(&status.Operation)
	case err != nil && !errors.Is(err, state.ErrNoOperation):
		return client.StoreJob{}, fmt.Errorf("getting the progress of %s: %w", id, err)
	}
	list := s.legacyOperations(ctx)
	if i := slices.IndexFunc(list, func(o client.StoreJob) bool { return o.ID == id }); i >= 0 {
		return list[i], nil
	}
	return client.StoreJob{}, errNoOperation
}
