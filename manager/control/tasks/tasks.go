// Package tasks runs periodic tasks on the leader. It owns their schedules, their timeouts and the record of their last
// run. Tasks are registered before the manager starts.
//
// Invariants:
//   - Runs of one task never overlap or queue up: a slow run delays the next one.
//   - Losing leadership cancels all runs, and Lead returns only after they have stopped.
//   - The next leader runs a task once if it became due while there was no leader.
package tasks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/robfig/cron/v3"

	"kiosc/cluster/consensus"
	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/cluster/wire"
	"kiosc/manager/service/site"
)

const (
	// DefaultTimeout bounds a run of a task that says nothing else.
	DefaultTimeout = 5 * time.Minute
	// patience is how long somebody who asked for a run waits for its end; the run goes on. It is less than callers of
	// other managers and of admin commands wait.
	patience = 20 * time.Second
	// listPatience bounds the question to the leader what runs at the moment.
	listPatience = 2 * time.Second
)

// Task is something that the leader does now and then.
type Task struct {
	// Name is what people and settings call it: lower-case words with hyphens.
	Name string
	// About says in a sentence what it does.
	About msg.Text
	// Schedule is when it runs: an interval such as 30s, five fields as cron has them, in the manager's local time, or
	// Off. Settings may say something else.
	Schedule string
	// Timeout ends a run's context; 0 for DefaultTimeout.
	Timeout time.Duration
	// Run does it once. It must return soon after ctx has ended. The summary says what was done, in a few words. An
	// error that is a *fault.Error is shown to people; the cause of any other goes to the leader's log.
	Run func(ctx context.Context) (summary msg.Text, err error)
}

// Off is the schedule of a task that runs only when somebody asks for it.
const Off = "off"

// Peers asks other managers.
type Peers interface {
	Call(ctx context.Context, manager, method string, in, out any) error
}

// Config is what a Runner works with.
type Config struct {
	Node *consensus.Node
	// Peers reaches the leader; nil in tests of one manager.
	Peers Peers
	// Self is this manager's node id.
	Self string
	// Schedules has the operator's schedules by the tasks' names.
	Schedules map[string]string
	// Settle is how long a new leader waits before the first scheduled run, so that the Docker hosts have found it.
	Settle time.Duration
	Logger *slog.Logger
}

// Runner has the tasks. Its methods may be called from any goroutine once all tasks are registered.
type Runner struct {
	cfg   Config
	tasks []*worker

	mu       sync.Mutex
	leading  bool
	repeated map[string]wire.TaskRun // runs that only repeat what the state tells, by task
}

// New makes a Runner without tasks.
func New(cfg Config) *Runner { return &Runner{cfg: cfg, repeated: make(map[string]wire.TaskRun)} }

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
	r.tasks = append(r.tasks, &worker{Task: t, runner: r, when: when, asked: make(chan request, 1)})
	return nil
}

// shortest is the least interval of a task.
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

// beforeLeapDay is a time from which every day that there is comes within the five years in which cron looks for it.
var beforeLeapDay = time.Date(2024, time.January, 1, 0, 0, 0, 0, time.UTC)

func (r *Runner) worker(name string) *worker {
	for _, w := range r.tasks {
		if w.Name == name {
			return w
		}
	}
	return nil
}

// Lead runs the tasks until ctx ends. It is for the leader alone.
func (r *Runner) Lead(ctx context.Context) {
	r.setLeading(true)
	defer r.setLeading(false)
	began := time.Now()
	var running sync.WaitGroup
	defer running.Wait()
	for _, w := range r.tasks {
		running.Add(1)
		go func() {
			defer running.Done()
			w.lead(ctx, began)
		}()
	}
	<-ctx.Done()
}

func (r *Runner) setLeading(leading bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.leading = leading
}

func (r *Runner) leads() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leading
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

// Tasks lists the tasks with their last runs, in the order of their registration. What runs at the moment is the
// leader's to say; where it can't be asked, nothing seems to run.
func (r *Runner) Tasks(ctx context.Context) ([]site.TaskStatus, error) {
	running := r.running(ctx)
	var list []site.TaskStatus
	for _, w := range r.tasks {
		run, err := r.last(w.Name)
		if err != nil {
			return nil, err
		}
		one := site.TaskStatus{Name: w.Name, About: w.About, Schedule: w.Schedule, Timeout: w.Timeout}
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
	r.cfg.Node.Store().View(func(tx *state.Tx) error { // a manager that is gone has no name
		node, _, err := tx.Node(run.Manager)
		out.Manager = node.Name
		return err
	})
	return out
}

// The methods that managers call at each other.
const (
	methodRun     = "task-run"
	methodRunning = "task-running"
)

// Serves tells whether Call is for the method.
func Serves(method string) bool { return method == methodRun || method == methodRunning }

// runRequest asks the leader for a run.
type runRequest struct {
	Name, User string
	// Event tells of the request in the timeline.
	Event state.Event
}

// runResponse adds the encoded messages of the run, because the JSON of a status is English.
type runResponse struct {
	site.TaskStatus
	SummaryMsg, ErrorMsg []byte `json:",omitempty"`
}

// Call serves the methods that other managers call.
func (r *Runner) Call(ctx context.Context, method string, body []byte) ([]byte, error) {
	if method == methodRunning {
		return json.Marshal(r.runningHere())
	}
	var in runRequest
	if err := json.Unmarshal(body, &in); err != nil {
		return nil, fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to the "+
			"same version.")
	}
	out, err := r.runHere(ctx, in)
	if err != nil {
		return nil, err
	}
	response := runResponse{TaskStatus: out}
	if last := out.Last; last != nil {
		response.SummaryMsg, response.ErrorMsg = last.Summary.Encode(), last.Error.Encode()
	}
	return json.Marshal(response)
}

func (r *Runner) running(ctx context.Context) map[string]time.Time {
	leader := r.cfg.Node.Leader()
	if leader == r.cfg.Self || leader == "" || r.cfg.Peers == nil {
		return r.runningHere()
	}
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()
	var out map[string]time.Time
	if err := r.cfg.Peers.Call(ctx, leader, methodRunning, struct{}{}, &out); err != nil {
		r.cfg.Logger.Debug("cannot get the running tasks from the leader", "error", err)
		return nil
	}
	return out
}

func (r *Runner) runningHere() map[string]time.Time {
	out := make(map[string]time.Time)
	for _, w := range r.tasks {
		if since := w.runningSince(); !since.IsZero() {
			out[w.Name] = since
		}
	}
	return out
}

var (
	errNoTask   = fault.New(fault.NotFound, "There is no such task. Run \"kiosc task ls\" to list the tasks.")
	errNoLeader = fault.New(fault.Unavailable, "The task was not run, because the cluster has no leader. Try again "+
		"in a few seconds.")
)

// RunNow has the leader run a task, on behalf of the event's user, and waits for its end, but not too long: then the
// answer has no Last. The error has code Conflict where it is running already.
func (r *Runner) RunNow(ctx context.Context, name string, e state.Event) (out site.TaskStatus, err error) {
	w := r.worker(name)
	if w == nil {
		return site.TaskStatus{}, errNoTask
	}
	in := runRequest{Name: name, User: cmp.Or(e.User, e.Via), Event: e}
	err = r.cfg.Node.WithLeader(ctx, func(leader string) (err error) {
		out, err = r.runAt(ctx, leader, in)
		return err
	}, errNoLeader) // after any other error, the task may have run
	return out, err
}

func (r *Runner) runAt(ctx context.Context, leader string, in runRequest) (site.TaskStatus, error) {
	if leader == r.cfg.Self || r.cfg.Peers == nil {
		return r.runHere(ctx, in)
	}
	var out runResponse
	err := r.cfg.Peers.Call(ctx, leader, methodRun, in, &out)
	if last := out.Last; last != nil {
		last.Summary = msg.Stored(last.Summary.String(), msg.Decode(out.SummaryMsg))
		last.Error = msg.Stored(last.Error.String(), msg.Decode(out.ErrorMsg))
	}
	return out.TaskStatus, err
}

func (r *Runner) runHere(ctx context.Context, in runRequest) (out site.TaskStatus, err error) {
	w := r.worker(in.Name)
	if w == nil {
		return out, errNoTask
	}
	if !r.leads() {
		return out, errNoLeader
	}
	out = site.TaskStatus{Name: w.Name, About: w.About, Schedule: w.Schedule, Timeout: w.Timeout}
	answer, err := w.ask(in.User)
	if err != nil {
		return out, err
	}
	if in.Event.ID != "" { // else from a manager of the version before
		// Whoever no longer waits has asked for the run all the same.
		record, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
		defer cancel()
		if _, err := r.cfg.Node.Propose(record, &state.Recorded{Event: in.Event}); err != nil {
			return out, err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case run, ended := <-answer:
		if !ended {
			return out, errNoLeader
		}
		out.Last = r.asRun(run)
	case <-ctx.Done():
		since := w.runningSince()
		out.RunningSince = &since
	}
	return out, nil
}

// sentence is what people see of a failure.
func (r *Runner) sentence(name string, err error) msg.Text {
	var refused *fault.Error
	if errors.As(err, &refused) {
		return refused.Message
	}
	r.cfg.Logger.Error("a task failed", "task", name, "error", err)
	return "The task failed. See the leader's log for details."
}
