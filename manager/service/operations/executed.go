package operations

import (
	"context"
	"errors"
	"slices"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/control/operation"
)

// executed lists the executor's operations.
func (s *Service) executed(ctx context.Context, a auth.Actor, f Filter) ([]Operation, error) {
	if f.Passive {
		known, err := s.cfg.Executor.Known(f.All)
		if err != nil {
			return nil, err
		}
		list, err := s.describeAll(a, f, known)
		if err != nil || !slices.ContainsFunc(list, func(o Operation) bool { return o.Active() }) {
			return list, err
		}
	}
	all, err := s.cfg.Executor.List(ctx, f.All)
	if err != nil {
		return nil, err
	}
	return s.describeAll(a, f, all)
}

// executedOne returns nil if the actor sees no operation of the executor with the ID.
func (s *Service) executedOne(ctx context.Context, a auth.Actor, id string) (*Operation, error) {
	status, err := s.cfg.Executor.Get(ctx, id)
	if errors.Is(err, state.ErrNoOperation) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	list, err := s.describeAll(a, Filter{All: true}, []operation.Status{status})
	if len(list) == 0 || err != nil {
		return nil, err
	}
	return &list[0], nil
}

func (s *Service) describeAll(a auth.Actor, f Filter, statuses []operation.Status) (list []Operation, err error) {
	err = s.read(a, func(r *reader) error {
		for i := range statuses {
			status := &statuses[i]
			if !f.selectsKind(status.Kind) || !f.maySelect(status.Subject) {
				continue
			}
			in, err := r.standingWith(status.Subject)
			if err != nil {
				return err
			} else if in == nil {
				continue
			}
			if o := r.describeStatus(in, status); f.selects(o) {
				list = append(list, *o)
			}
		}
		return nil
	})
	return list, err
}

func (r *reader) describeStatus(in *standing, s *operation.Status) *Operation {
	o := in.describe(s.ID, s.Kind, s.Title)
	o.State, o.Canceling = client.OperationState(s.Outcome), s.Canceling()
	o.Requester, o.CanceledBy = r.name(in, s.Requester.Name), r.name(in, s.CanceledBy)
	o.CreatedAt, o.FinishedAt = s.CreatedAt, s.FinishedAt
	if s.Active() {
		if o.State = client.OperationRunning; s.Progress.Queued {
			o.State = client.OperationQueued
		}
	}
	switch informed := in.insider || r.requested(s) || r.owns(in); {
	case informed && s.Active():
		o.Progress = s.Progress
	case informed && s.Failure != nil:
		o.Error = s.Failure.Sentence()
	case s.Failure != nil:
		o.Error = hiddenFailure
	}
	o.refusal = r.mayCancel(in, s)
	o.cancel = func(ctx context.Context) error { return r.cfg.Executor.Cancel(ctx, s, r.canceler()) }
	return o
}

// canceler is the actor's name in the timeline. The admin socket has no user.
func (r *reader) canceler() string {
	if r.actor.User.Name == "" {
		return r.actor.Via()
	}
	return r.actor.User.Name
}

func (r *reader) requested(s *operation.Status) bool {
	return s.Requester.User != "" && s.Requester.User == r.actor.User.ID
}

// owns reports whether the subject is the actor's personal volume.
func (r *reader) owns(in *standing) bool {
	return in.volume != nil && in.volume.Personal() && in.volume.Owner.ID == r.actor.User.ID
}

func (r *reader) mayCancel(in *standing, s *operation.Status) error {
	right := r.cfg.Executor.Permission(s.Kind)
	switch project := in.subject.Project; {
	case r.requested(s) && r.actor.Scope == state.ScopeRead:
		return auth.ErrScope
	case r.requested(s):
		// A personal volume stays visible in a project that keeps its user out.
		err := r.check(project, auth.ViewProject)
		if errors.Is(err, auth.ErrBlocked) || errors.Is(err, auth.ErrAddress) {
			return err
		}
		return nil
	case in.volume != nil && in.volume.Personal() && !r.owns(in):
		return r.check(project, auth.Administer) // no role gives control over another user's volume
	case !r.actor.Administers() && !r.actor.Within(project, right):
		return auth.ErrScope
	default:
		return forbidden(r.check(project, right))
	}
}
