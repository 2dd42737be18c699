// Package tasks runs periodic tasks on the leader. It owns their schedules, their timeouts and the record of their last
// run. Each run is an operation. Tasks are registered before the manager starts.
//
// Invariants:
//   - Runs of one task never overlap or queue up: a slow run delays the next one.
//   - Losing leadership stops all runs. The next leader repeats those that a user has requested.
//   - The next leader runs a task once if it became due while there was no leader.
//   - A scheduled run that ends like the previous one writes nothing.
package tasks

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/robfig/cron/v3"

	"kiosc/cluster/consensus"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/control/operation"
	"kiosc/manager/service/site"
)

// DefaultTimeout is the default of Task.Timeout.
const DefaultTimeout = 5 * time.Minute

// Task is periodic work of the leader.
type Task struct {
	// Name identifies the task in commands and settings: lowercase words with hyphens.
	Name string
	// About describes it in one sentence.
	About msg.Text
	// Schedule is an interval such as 30s, a cron expression in the manager's local time, or Off. Settings override it.
	Schedule string
	// Timeout ends a run's context.
	Timeout time.Duration
	// Run must return soon after ctx ends. The summary reports what was done, in a few words. Users see the message of
	// a *fault.Error; any other error is only logged.
	Run func(ctx context.Context) (summary msg.Text, err error)
}

// Off is the schedule of a task that runs only on request.
const Off = "off"

// Peers calls other managers.
type Peers interface {
	Call(ctx context.Context, manager, method string, in, out any) error
}

// Config holds the dependencies of a Runner.
type Config struct {
	Node       *consensus.Node
	Operations *operation.Executor
	// Peers reaches the leader below feature level 7. It may be nil if there are no other managers.
	Peers Peers
	// Self is this manager's node ID.
	Self string
	// Schedules has the operator's schedules by task name.
	Schedules map[string]string
	// Settle is how long a new leader waits for the Docker hosts to connect, before a scheduled or resumed run.
	Settle time.Duration
	Logger *slog.Logger
}

// Runner holds the tasks. It is safe for concurrent use once all tasks are registered.
type Runner struct {
	cfg   Config
	tasks []*worker
	runs  *operation.Handle[runInput, state.TaskRun]

	mu       sync.Mutex
	term     *term                   // nil unless this manager leads
	repeated map[string]wire.TaskRun // runs that only repeat the recorded one, by task
}

// term is one call of Lead.
type term struct {
	ctx     context.Context
	running sync.WaitGroup
}

// New returns a Runner without tasks, and registers its kind of operation.
func New(cfg Config) *Runner {
	r := &Runner{cfg: cfg, repeated: make(map[string]wire.TaskRun)}
	r.runs = operation.Register(cfg.Operations, r.kind())
	return r
}

// Register adds a task. It must be called before Lead and the other methods.
func (r *Runner) Register(t Task) error {
	if text, ok := r.cfg.Schedules[t.Name]; ok {
		t.Schedule = text
	}
	when, err := ParseSchedule(t.Schedule)
	if err != nil {
		return fmt.Errorf("the schedule of the task %s: %w", t.Name, err)
	}
	if t.Timeout <= 0 {
		t.Timeout = DefaultTimeout
	}
	r.tasks = append(r.tasks, &worker{Task: t, runner: r, when: when})
	return nil
}

// shortest is the minimum interval of a task.
const shortest = time.Second

// ParseSchedule reads a Task's Schedule. The result is nil for Off.
func ParseSchedule(text string) (cron.Schedule, error) {
	text = notation.Clean(text)
	if text == Off {
		return nil, nil
	}
	if every, err := notation.Duration(text, 0); err == nil {
		if every < shortest {
			return nil, fmt.Errorf("%s is shorter than the minimum of %s", text, shortest)
		}
		return cron.Every(every), nil
	}
	fields := text
	if strings.Contains(text, "TZ=") {
		fields += " " // the parser panics unless a space follows the time zone
	}
	when, err := cron.ParseStandard(fields)
	if err != nil {
		return nil, fmt.Errorf("%q is not a valid schedule; use an interval such as 30s, %q, or a cron expression "+
			"such as \"11 1 * * *\"", text, Off)
	}
	if when.Next(beforeLeapDay).IsZero() {
		return nil, fmt.Errorf("%q never matches, because its months have no such day; use %q to disable automatic "+
			"runs", text, Off)
	}
	return when, nil
}

// beforeLeapDay is a time after which every calendar day occurs within the five years that cron searches.
var beforeLeapDay = time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC)

func (r *Runner) worker(name string) *worker {
	for _, w := range r.tasks {
		if w.Name == name {
			return w
		}
	}
	return nil
}

// Lead runs the tasks on their schedules until ctx ends. Only the leader calls it.
func (r *Runner) Lead(ctx context.Context) {
	t, began := &term{ctx: ctx}, time.Now()
	defer t.running.Wait()
	r.setTerm(t)
	defer r.setTerm(nil)
	for _, w := range r.tasks {
		t.running.Go(func() { w.lead(ctx, began) })
	}
	<-ctx.Done()
}

func (r *Runner) setTerm(t *term) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.term = t
}

// last returns the last run of a task; the zero TaskRun for never.
func (r *Runner) last(name string) (run state.TaskRun, err error) {
	run, err = r.noted(name)
	r.mu.Lock()
	defer r.mu.Unlock()
	if again := r.repeated[name]; again.At.After(run.At) {
		run.At, run.Duration = again.At, again.Duration
	}
	return run, err
}

// Tasks lists the tasks with their last runs, in the order of their registration. If the leader is unreachable, no
// scheduled run appears to be running.
func (r *Runner) Tasks(ctx context.Context) ([]site.TaskStatus, error) {
	running, err := r.running(ctx)
	if err != nil {
		return nil, err
	}
	var list []site.TaskStatus
	for _, w := range r.tasks {
		run, err := r.last(w.Name)
		if err != nil {
			return nil, err
		}
		one := w.status()
		if since, now := running[w.Name]; now {
			one.RunningSince = &since
		}
		if !run.At.IsZero() {
			one.Last = r.asRun(run)
		}
		if next := w.next(run, time.Now()); !next.IsZero() {
			one.Next = &next
		}
		list = append(list, one)
	}
	return list, nil
}

func (r *Runner) asRun(run state.TaskRun) *site.TaskRun {
	out := &site.TaskRun{At: run.At, Duration: run.Duration, Summary: msg.Stored(run.Summary, run.SummaryMsg),
		Error: msg.Stored(run.Error, run.ErrorMsg), User: run.User}
	r.cfg.Node.Store().View(func(tx *state.Tx) error { // a removed manager has no name
		node, _, err := tx.Node(run.Manager)
		out.Manager = node.Name
		return err
	})
	return out
}

// running returns the start time of each running task.
func (r *Runner) running(ctx context.Context) (map[string]time.Time, error) {
	if leader := r.cfg.Node.Leader(); !r.cfg.Operations.Recorded() && r.isPeer(leader) {
		return r.runningAt(ctx, leader), nil
	}
	active, err := r.active(ctx)
	since := make(map[string]time.Time)
	for name, op := range active {
		since[name] = op.CreatedAt
	}
	return since, err
}

// active returns the oldest active operation of each task that has one.
func (r *Runner) active(ctx context.Context) (map[string]state.Operation, error) {
	list, err := r.cfg.Operations.ListAtLeader(ctx)
	if err != nil {
		return nil, fmt.Errorf("finding the running tasks: %w", err)
	}
	active := make(map[string]state.Operation)
	for _, s := range list {
		if name, ok := strings.CutPrefix(s.Key, keyPrefix); ok {
			active[name] = s.Operation
		}
	}
	return active, nil
}
