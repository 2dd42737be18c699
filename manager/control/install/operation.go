package install

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/cluster/transfer"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
)

const (
	// The limits of concurrent installations. A project cannot take all of a host's slots.
	maxRunning        = 8
	maxPerHost        = 2
	maxPerHostProject = 1
	// maxActive includes the queued ones. Further starts wait without an operation.
	maxActive = 250
	// operationTimeout allows for a long queue before the longest job.
	operationTimeout = 72 * time.Hour
	// resumeTimeout is how long a new leader waits for a start to ask for an installation that it has inherited.
	resumeTimeout = 30 * time.Second
	resumePoll    = 100 * time.Millisecond
)

var requestRetries = backoff.Policy{First: 100 * time.Millisecond, Max: 30 * time.Second}

var (
	errCanceled = fault.New(fault.Conflict, "The installation of the dependencies was canceled. Start the app again "+
		"to install them.")
	errNotNeeded = fault.New(fault.Conflict, "The installation was stopped, because no start is waiting for it.")
)

// installation is the input of an operation. It names only the result, so all starts that need it join one operation.
type installation struct{ Project, Bundle string }

func (n installation) key() string { return "install/" + n.Project + "/" + n.Bundle }

type run = operation.Run[installation, struct{}]

// waiter is a start that waits for an installation. The command runs on its host, with its limits and its log.
type waiter struct {
	*request
	ctx  context.Context
	fail context.CancelCauseFunc
	// served is held while the command runs for this start, which must not continue before its log is complete.
	served sync.Mutex
}

func (i *Installer) register() {
	i.kind = operation.Register(i.cfg.Operations, operation.Kind[installation, struct{}]{
		Name:       "install",
		Permission: auth.StartContainer,
		Timeout:    operationTimeout,
		MaxActive:  maxActive,
		Run:        func(ctx context.Context, r *run) (struct{}, error) { return struct{}{}, i.run(ctx, r) },
	})
}

// await returns once an operation has stored the bundle of a request.
func (i *Installer) await(ctx context.Context, r *request) error {
	if err := cmp.Or(i.checkNotCanceled(ctx, r), i.failures.check(r)); err != nil {
		return err
	}
	w := &waiter{request: r}
	w.ctx, w.fail = context.WithCancelCause(ctx)
	defer w.fail(nil)
	defer i.join(w)()
	err := i.request(w.ctx, r)
	if err != nil {
		w.fail(err)
	}
	w.served.Lock()
	defer w.served.Unlock()
	return err
}

// request starts or joins operations until one succeeds or ctx ends.
func (i *Installer) request(ctx context.Context, r *request) error {
	for attempt := 1; ctx.Err() == nil; attempt++ {
		event := r.in.Event(uuid.NewString(), "container_install",
			msg.New("install the dependencies of app {container}"), time.Now().UTC())
		_, err := i.kind.Do(ctx, operation.Request[installation]{
			Input: r.installation(),
			Key:   r.installation().key(),
			Subject: state.OperationSubject{
				Type:    state.SubjectContainer,
				Project: r.in.Project,
				ID:      r.in.Container,
				Name:    r.in.Spec.Title,
			},
			Title: msg.New("Install the dependencies of %s", r.in.Spec.Title),
			Event: &event,
		}, nil)
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
		case errors.Is(err, state.ErrOperationCanceled):
			return errCanceled
		case errors.Is(err, state.ErrTooManyOperations), errors.Is(err, operation.ErrBusy):
			r.progress("Waiting for other installations to finish", -1)
		case fault.CodeOf(err) != fault.Conflict: // a conflict is another start's failure, or errNotNeeded
			return err
		}
		_ = backoff.Sleep(ctx, requestRetries.Delay(attempt))
	}
	return context.Cause(ctx)
}

// checkNotCanceled applies a cancellation to the starts that were not waiting at that moment: those that asked late or
// under another leader, and automatic retries.
func (i *Installer) checkNotCanceled(ctx context.Context, r *request) error {
	all, err := i.cfg.Operations.List(ctx, true)
	if err != nil {
		return fmt.Errorf("looking for a canceled installation: %w", err)
	}
	last := slices.IndexFunc(all, func(s operation.Status) bool { return s.Key == r.installation().key() })
	if last < 0 || all[last].CanceledAt.IsZero() || !r.in.Status.Starting() {
		return nil
	}
	if r.in.Status.Retries > 0 || r.in.Status.ActionAt.Before(all[last].CanceledAt) {
		return errCanceled
	}
	return nil
}

// join adds a waiter until leave is called.
func (i *Installer) join(w *waiter) (leave func()) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if slices.ContainsFunc(i.waiters, func(other *waiter) bool { return other.installation() == w.installation() }) {
		w.progress("Waiting for another instance to install the dependencies", -1)
	}
	i.waiters = append(i.waiters, w)
	return func() {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.waiters = slices.DeleteFunc(i.waiters, func(other *waiter) bool { return other == w })
	}
}

// waitersOf returns the starts that still wait for an installation, oldest first.
func (i *Installer) waitersOf(n installation) []*waiter {
	i.mu.Lock()
	defer i.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(i.waiters), func(w *waiter) bool {
		return w.installation() != n || w.ctx.Err() != nil
	})
}

// run installs for the oldest waiter. If that one gives up, it begins again for the next.
func (i *Installer) run(ctx context.Context, op *run) error {
	if _, stored, err := i.findComplete(ctx, op.Input.Project, op.Input.Bundle); err != nil || stored {
		return err // an earlier operation ended between the start's lookup and its request
	}
	for began := time.Now(); len(i.waitersOf(op.Input)) == 0 && time.Since(began) < resumeTimeout; {
		op.Report(operation.Progress{Step: "Waiting for the app's Docker host", Queued: true})
		if err := backoff.Sleep(ctx, resumePoll); err != nil {
			return err
		}
	}
	for waiters := i.waitersOf(op.Input); len(waiters) > 0; waiters = i.waitersOf(op.Input) {
		w := waiters[0]
		err := i.runFor(ctx, op, w)
		if err == nil || ctx.Err() != nil || errors.Is(err, state.ErrOperationCanceled) {
			return err
		}
		if w.ctx.Err() != nil {
			continue
		}
		// The others try for themselves, because another host may work, and another app may have other limits.
		for _, other := range i.waitersOf(op.Input) {
			sameRevision := other.in.Container == w.in.Container && other.in.Revision == w.in.Revision
			if other == w || sameRevision && errors.Is(err, errCommand) {
				other.fail(err)
			}
		}
		return fault.New(fault.Conflict, msg.Capitalize(msg.OfError(err)))
	}
	return errNotNeeded
}

func (i *Installer) runFor(ctx context.Context, op *run, w *waiter) error {
	w.served.Lock()
	defer w.served.Unlock()
	ctx, cancel := context.WithCancel(transfer.WithTerm(ctx, transfer.Term(w.ctx)))
	defer cancel()
	defer context.AfterFunc(w.ctx, cancel)()
	keys := []string{w.node, w.node + "/" + w.in.Project}
	release, err := i.slots.Try(keys...)
	if err != nil {
		w.progress("Waiting for other installations to finish", -1)
		if release, err = op.Acquire(ctx, i.slots, keys...); err != nil {
			return err
		}
	}
	defer release()
	err = i.install(ctx, op, w.request)
	i.failures.note(w.request, err)
	return err
}
