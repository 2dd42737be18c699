// Package operations lists, follows and cancels long-running work: the executor's operations, and in the same shape the
// volume transfers, deployments and key rotations, which keep their own records. It knows no kind of the executor.
//
// Invariants:
//   - An actor sees an operation only if it may see the operation's subject now. Any other appears not to exist.
//   - Nothing returns an operation's input, its result or its requester's IP address.
//   - Reading commits nothing.
package operations

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/operation"
	"kiosc/manager/node/health"
	"kiosc/manager/service/volumes"
)

// Config holds the dependencies of a Service.
type Config struct {
	Store    *state.Store
	Health   *health.Health
	Executor *operation.Executor
	Volumes  *volumes.Service
}

// Service is safe for concurrent use.
type Service struct{ cfg Config }

// New returns a Service.
func New(cfg Config) *Service { return &Service{cfg} }

// Operation is long-running work as an actor may see it.
type Operation struct {
	ID, Kind string
	State    client.OperationState
	// Canceling means that a cancellation has been requested, and the work has not stopped yet.
	Canceling bool
	Title     msg.Text
	// Subject has the object's current project and name, if it still exists.
	Subject      state.OperationSubject
	ProjectTitle string
	// SubjectExists is false for a deleted container or volume.
	SubjectExists bool
	// Requester and CanceledBy are user names. They are empty for Kiosc itself, and if the actor may not know them.
	Requester, CanceledBy string
	CreatedAt, FinishedAt time.Time
	// Progress is the zero value once the operation has finished.
	Progress operation.Progress
	// Error is the reason for a failure.
	Error msg.Text

	// refusal says why the actor cannot cancel the operation. If it is nil, cancel does that.
	refusal error
	cancel  func(context.Context) error
}

// Active reports whether the operation is queued or running.
func (o *Operation) Active() bool {
	return o.State == client.OperationQueued || o.State == client.OperationRunning
}

// CanCancel reports whether the actor can cancel the operation now.
func (o *Operation) CanCancel() bool { return o.Active() && !o.Canceling && o.refusal == nil }

// Filter selects operations. The zero value selects all active ones that the actor may see.
type Filter struct {
	// All adds the finished operations.
	All           bool
	Project, Kind string
	// Container is an ID, and Volume a name in Project. Either selects the operations on that object.
	Container, Volume string
	// Passive calls no other manager unless a selected operation is active. It may therefore miss work that another
	// manager keeps in its memory, such as a scheduled snapshot.
	Passive bool
}

// List returns the operations that the actor may see, newest first.
func (s *Service) List(ctx context.Context, a auth.Actor, f Filter) ([]Operation, error) {
	if a.App != "" {
		return nil, state.ErrNoOperation
	}
	kinds := append(s.cfg.Executor.Kinds(), KindDeployment, KindRotation, KindTransfer)
	if slices.Sort(kinds); f.Kind != "" && !slices.Contains(kinds, f.Kind) {
		return nil, fault.Field("kind",
			msg.New("The kind is unknown. Use one of these: %s.", strings.Join(kinds, ", ")))
	}
	list, err := s.executed(ctx, a, f)
	if err != nil {
		return nil, err
	}
	err = s.read(a, func(r *reader) error {
		for _, source := range []func(Filter) ([]Operation, error){r.transfers, r.deployments, r.rotations} {
			more, err := source(f)
			if err != nil {
				return err
			}
			list = append(list, more...)
		}
		// Users who have left a project still see the operations on their personal volumes.
		if len(list) == 0 && f.Project != "" && f.Volume == "" && !a.Administers() {
			return a.Check(r.tx, f.Project, auth.ViewContainer)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(list, func(a, b Operation) int {
		return cmp.Or(b.CreatedAt.Compare(a.CreatedAt), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

func (f *Filter) selectsKind(kind string) bool { return f.Kind == "" || f.Kind == kind }

// maySelect ignores the project of a container, which may have moved since the request.
func (f *Filter) maySelect(s state.OperationSubject) bool {
	switch {
	case f.Container != "":
		return s.Type == state.SubjectContainer && s.ID == f.Container
	case f.Volume != "":
		return s.Type == state.SubjectVolume && s.ID == f.Volume && s.Project == f.Project
	}
	return s.Type == state.SubjectContainer || f.Project == "" || s.Project == f.Project
}

func (f *Filter) selects(o *Operation) bool {
	return (f.All || o.Active()) && (f.Project == "" || o.Subject.Project == f.Project)
}

var errStale = fault.New(fault.Unavailable, "The operation cannot be looked up, because this manager has no current "+
	"state. Try again in a moment.")

// Get returns one operation.
func (s *Service) Get(ctx context.Context, a auth.Actor, id string) (Operation, error) {
	if a.App != "" {
		return Operation{}, state.ErrNoOperation
	}
	o, err := s.recorded(a, id)
	if o == nil && err == nil {
		o, err = s.executedOne(ctx, a, id)
	}
	if o == nil && err == nil { // the executor has caught up with the leader meanwhile
		o, err = s.recorded(a, id)
	}
	switch {
	case err != nil:
		return Operation{}, err
	case o != nil:
		return *o, nil
	case s.cfg.Health.Stale():
		return Operation{}, errStale
	}
	return Operation{}, state.ErrNoOperation
}

// recorded finds work that keeps its own record. It returns nil if the actor sees none with the ID.
func (s *Service) recorded(a auth.Actor, id string) (o *Operation, err error) {
	err = s.read(a, func(r *reader) (err error) {
		for _, source := range []func(string) (*Operation, error){r.transferByID, r.deploymentByID, r.rotationByID} {
			if o, err = source(id); o != nil || err != nil {
				break
			}
		}
		return err
	})
	return o, err
}

// Cancel requests a cancellation, and returns the operation without waiting for its work to stop. Repeating the request
// changes nothing.
func (s *Service) Cancel(ctx context.Context, a auth.Actor, id string) (Operation, error) {
	o, err := s.Get(ctx, a, id)
	switch {
	case err != nil:
		return Operation{}, err
	case fault.CodeOf(o.refusal) == fault.Forbidden, o.refusal != nil && o.Active():
		return Operation{}, o.refusal
	case o.State == client.OperationCanceled:
		return o, nil
	case !o.Active():
		return Operation{}, state.ErrOperationFinished
	}
	if err := o.cancel(ctx); err != nil {
		return Operation{}, err
	}
	return s.Get(ctx, a, id)
}

// recheckEvery bounds how late Wait notices a deployment's outcome, or that of work in another manager's memory.
const recheckEvery = 500 * time.Millisecond

// Wait returns an operation once it has finished, or as it is after the patience. Each look is authorized again.
func (s *Service) Wait(ctx context.Context, a auth.Actor, id string, patience time.Duration) (Operation, error) {
	changed, stop := s.cfg.Store.Watch(state.TopicOperations, state.TopicTransfers, state.TopicRotation)
	defer stop()
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	tick := time.NewTicker(recheckEvery)
	defer tick.Stop()
	for {
		o, err := s.Get(ctx, a, id)
		if err != nil || !o.Active() || errors.Is(waiting.Err(), context.DeadlineExceeded) {
			return o, err
		}
		select {
		case <-changed:
		case <-tick.C:
		case <-waiting.Done():
		}
		if ctx.Err() != nil {
			return o, nil
		}
	}
}
