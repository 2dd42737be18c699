package tasks

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/robfig/cron/v3"

	"kiosc/cluster/backoff"
	"kiosc/cluster/state"
	"kiosc/manager/service/site"
)

// worker runs one task on its schedule.
type worker struct {
	Task
	runner *Runner
	when   cron.Schedule // nil for a task that is off
	// unrecorded is the time from which the schedule counts after a run that left no record, such as a canceled one.
	unrecorded atomic.Pointer[time.Time]
}

func (w *worker) status() site.TaskStatus {
	return site.TaskStatus{Name: w.Name, About: w.About, Schedule: w.Schedule, Timeout: w.Timeout}
}

// lead runs the task whenever it is due, until ctx ends.
func (w *worker) lead(ctx context.Context, began time.Time) {
	for ctx.Err() == nil {
		switch wait, due := w.wait(began); {
		case !due:
			return
		case wait > 0: // a requested run may postpone the task meanwhile
			_ = backoff.Sleep(ctx, wait)
		default:
			w.runDue(ctx)
		}
	}
}

// runDue runs the task, or waits for a requested run that takes its place.
func (w *worker) runDue(ctx context.Context) {
	r, from := w.runner, time.Now()
	active, err := r.active(ctx)
	if op, ok := active[w.Name]; ok {
		_, err = r.runs.Wait(ctx, op.ID, nil)
	} else if err == nil {
		_, err = r.runs.RunHere(ctx, w.request(runInput{Name: w.Name}))
	}
	if errors.Is(err, state.ErrOperationCanceled) {
		from = time.Now() // the run may have lasted longer than the interval
	}
	if ctx.Err() == nil {
		w.unrecorded.Store(&from)
	}
}

// wait returns the time until the next scheduled run. due is false if there is none.
func (w *worker) wait(began time.Time) (wait time.Duration, due bool) {
	last, err := w.runner.last(w.Name)
	if err != nil { // the store is closing or damaged, which is reported elsewhere
		return time.Minute, true
	}
	at := w.next(last, began)
	if at.IsZero() {
		return 0, false
	}
	if first := began.Add(w.runner.cfg.Settle); at.Before(first) {
		at = first
	}
	return max(0, time.Until(at)), true
}

// next returns when the task is due after its last run, or zero for never. A task that never ran counts from began.
func (w *worker) next(last state.TaskRun, began time.Time) time.Time {
	if w.when == nil {
		return time.Time{}
	}
	from := began
	if !last.At.IsZero() && last.At.Before(time.Now()) {
		from = last.At
	}
	if at := w.unrecorded.Load(); at != nil && at.After(from) && at.Round(0).Before(time.Now()) {
		from = *at
	}
	return w.when.Next(from.Local())
}
