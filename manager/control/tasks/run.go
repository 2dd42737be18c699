package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"kiosc/cluster/backoff"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/control/operation"
	"kiosc/manager/service/site"
)

const (
	keyPrefix = "task/"
	// patience is how long a request waits for its run. It is below the timeouts of peer calls and admin commands.
	patience = 20 * time.Second
	// resumeWithin extends an operation's deadline beyond its task's timeout, so that another leader can repeat it.
	resumeWithin = time.Hour
)

var (
	errNoTask   = fault.New(fault.NotFound, "There is no such task. Run \"kiosc task ls\" to list the tasks.")
	errNoLeader = fault.New(fault.Unavailable, "The task was not run, because the cluster has no leader. Try again "+
		"in a few seconds.")
	errFailed = fault.New(fault.Internal, "The task failed. See the leader's log for details.")
)

// runInput is the input of a task operation.
type runInput struct {
	Name string
	// User and Term, the Raft term of the request, are empty for a scheduled run.
	User string `cbor:",omitempty"`
	Term uint64 `cbor:",omitempty"`
}

type asked struct{}

// Asked reports whether a user, rather than the schedule, has requested the run of a task.
func Asked(ctx context.Context) bool { return ctx.Value(asked{}) == true }

func (r *Runner) kind() operation.Kind[runInput, state.TaskRun] {
	// The key already allows only one run of each task.
	return operation.Kind[runInput, state.TaskRun]{Name: "task", MaxPerUser: state.MaxOperations, Run: r.run}
}

func (w *worker) request(in runInput) operation.Request[runInput] {
	return operation.Request[runInput]{
		Input:   in,
		Key:     keyPrefix + w.Name,
		Subject: state.OperationSubject{Type: state.SubjectSite},
		Title:   msg.New("Run the task %s", w.Name),
		Timeout: w.Timeout + resumeWithin,
	}
}

// RunNow has the leader run a task on behalf of the event's user, and waits for it briefly. If the run continues, the
// result has no Last. The error has the code Conflict if the task is already running.
func (r *Runner) RunNow(ctx context.Context, a auth.Actor, name string,
	e state.Event) (out site.TaskStatus, err error) {
	w := r.worker(name)
	if w == nil {
		return out, errNoTask
	}
	user := cmp.Or(e.User, e.Via)
	err = r.cfg.Node.WithLeader(ctx, func(leader string) (err error) {
		if r.cfg.Operations.Recorded() {
			out, err = w.runAndWait(ctx, a, user, e)
		} else {
			out, err = w.runAt(ctx, leader, a, runRequest{Name: name, User: user, Event: e})
		}
		return err
	}, errNoLeader) // after any other error, the task may have run
	return out, err
}

func (w *worker) runAndWait(ctx context.Context, a auth.Actor, user string, e state.Event) (site.TaskStatus, error) {
	r, out := w.runner, w.status()
	errRunning := fault.New(fault.Conflict, msg.New("The task %s is already running.", w.Name))
	active, err := r.active(ctx) // a scheduled run has no record, so Start would queue behind it
	if err != nil {
		return out, err
	} else if op, ok := active[w.Name]; ok && !op.Canceling() {
		return out, errRunning
	}
	request := w.request(runInput{Name: w.Name, User: user, Term: r.cfg.Node.Term()})
	if request.Actor = a; e.ID != "" { // the oldest managers send no event
		request.Event, request.Announce = &e, true
	}
	op, joined, err := r.runs.Start(ctx, request)
	if joined || errors.Is(err, operation.ErrBusy) {
		return out, errRunning
	} else if err != nil {
		return out, err
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	switch run, err := r.runs.Wait(ctx, op.ID, nil); {
	case !run.At.IsZero() && !errors.Is(err, state.ErrOperationCanceled): // the task's own failure is part of the run
		out.Last = r.asRun(run)
	case ctx.Err() != nil:
		out.RunningSince = &op.CreatedAt
	default:
		return out, err
	}
	return out, nil
}

// run is the work of a task operation.
func (r *Runner) run(ctx context.Context, op *operation.Run[runInput, state.TaskRun]) (state.TaskRun, error) {
	w := r.worker(op.Input.Name)
	if w == nil {
		return state.TaskRun{}, errNoTask
	}
	switch {
	case op.Input.Term == 0: // a scheduled run
	case op.Operation.Manager != "":
		var stop func()
		ctx, stop = r.whileLeading(ctx)
		defer stop()
	case op.Input.Term != r.cfg.Node.Term():
		op.Report(operation.Progress{Step: "Waiting for the Docker hosts to connect", Queued: true})
		_ = backoff.Sleep(ctx, r.cfg.Settle)
		op.Report(operation.Progress{})
	}
	if ctx.Err() != nil {
		return state.TaskRun{}, context.Cause(ctx)
	}
	run, failure := w.runOnce(ctx, op.Input.User)
	if ctx.Err() != nil {
		return state.TaskRun{}, context.Cause(ctx)
	}
	if r.repeats(run) {
		return run, failure
	}
	_, err := op.Finish(operation.Outcome[state.TaskRun]{Result: run, Effect: &state.TaskRan{Run: run}, Err: failure})
	if errors.Is(err, state.ErrOperationCanceled) {
		return state.TaskRun{}, err
	} else if err != nil && ctx.Err() == nil {
		r.cfg.Logger.Warn("cannot record a task's run", "task", w.Name, "error", err)
	}
	return run, failure
}

// runOnce runs the task within its timeout. The error is the one that users see.
func (w *worker) runOnce(ctx context.Context, user string) (state.TaskRun, error) {
	bounded, cancel := context.WithTimeout(context.WithValue(ctx, asked{}, user != ""), w.Timeout)
	defer cancel()
	began := time.Now()
	run := state.TaskRun{Name: w.Name, At: began.UTC().Round(0), Manager: w.runner.cfg.Self, User: user}
	summary, err := w.runRecovering(bounded)
	run.Duration = time.Since(began)
	failure, known := errors.AsType[*fault.Error](err)
	switch {
	case err == nil:
		run.SummaryMsg = msg.Truncate(summary, state.MaxTaskSummary)
		run.Summary = run.SummaryMsg.String()
		return run, nil
	case bounded.Err() != nil:
		failure = fault.New(fault.Unavailable, msg.New("The run was canceled because it took longer than %s.",
			msg.Duration(w.Timeout)))
	case !known:
		w.runner.cfg.Logger.Error("a task failed", "task", w.Name, "error", err)
		failure = errFailed
	}
	run.ErrorMsg = msg.Truncate(failure.Message, state.MaxTaskSummary)
	run.Error = run.ErrorMsg.String()
	return run, failure
}

// runRecovering turns a panic into an error, so that it is recorded as a failed run.
func (w *worker) runRecovering(ctx context.Context) (summary msg.Text, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v\n%s", p, debug.Stack())
		}
	}()
	return w.Run(ctx)
}
