package tasks

import (
	"context"
	"encoding/json"
	"time"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
)

// Below feature level 7, a requested run has no record, so managers pass it to the leader. This file can be deleted
// when upgrades from level 6 are no longer supported.

const (
	methodRun     = "task-run"
	methodRunning = "task-running"
	// listPatience is the timeout of methodRunning.
	listPatience = 2 * time.Second
)

var errInterrupted = fault.New(fault.Unavailable, "The task was interrupted, because the leader changed. Run it again.")

type runRequest struct {
	Name, User string
	Event      state.Event
}

// runResponse adds the encoded messages of the run, because the JSON of a status is English.
type runResponse struct {
	site.TaskStatus
	SummaryMsg, ErrorMsg []byte `json:",omitempty"`
}

// Serves reports whether Call handles a method.
func Serves(method string) bool { return method == methodRun || method == methodRunning }

// Call handles a call from another manager.
func (r *Runner) Call(ctx context.Context, method string, body []byte) ([]byte, error) {
	if method == methodRunning {
		if r.isPeer(r.cfg.Node.Leader()) { // two managers may each take the other for the leader
			return nil, errNoLeader
		}
		running, err := r.running(ctx)
		if err != nil {
			return nil, err
		}
		return json.Marshal(running)
	}
	var in runRequest
	if err := json.Unmarshal(body, &in); err != nil {
		return nil, fault.New(fault.Invalid, "Cannot decode the other manager's request. Upgrade all managers to the "+
			"same version.")
	}
	w := r.worker(in.Name)
	if w == nil {
		return nil, errNoTask
	}
	out, err := w.runAt(ctx, r.cfg.Self, auth.Actor{User: state.User{Name: in.Event.User}}, in)
	if err != nil {
		return nil, err
	}
	response := runResponse{TaskStatus: out}
	if last := out.Last; last != nil {
		response.SummaryMsg, response.ErrorMsg = last.Summary.Encode(), last.Error.Encode()
	}
	return json.Marshal(response)
}

func (r *Runner) isPeer(manager string) bool {
	return manager != "" && manager != r.cfg.Self && r.cfg.Peers != nil
}

func (r *Runner) runningAt(ctx context.Context, leader string) (running map[string]time.Time) {
	ctx, cancel := context.WithTimeout(ctx, listPatience)
	defer cancel()
	if err := r.cfg.Peers.Call(ctx, leader, methodRunning, struct{}{}, &running); err != nil {
		r.cfg.Logger.Debug("cannot get the running tasks from the leader", "error", err)
	}
	return running
}

func (w *worker) runAt(ctx context.Context, leader string, a auth.Actor, in runRequest) (site.TaskStatus, error) {
	r := w.runner
	if !r.isPeer(leader) {
		if !r.leads() {
			return site.TaskStatus{}, errNoLeader
		}
		return w.runAndWait(ctx, a, in.User, in.Event)
	}
	var out runResponse
	err := r.cfg.Peers.Call(ctx, leader, methodRun, in, &out)
	if last := out.Last; last != nil {
		last.Summary = msg.Stored(last.Summary.String(), msg.Decode(out.SummaryMsg))
		last.Error = msg.Stored(last.Error.String(), msg.Decode(out.ErrorMsg))
	}
	return out.TaskStatus, err
}

func (r *Runner) leads() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.term != nil
}

// whileLeading ends a run with the leadership, because an operation in memory would continue beside the next leader's
// runs. Lead waits until stop is called.
func (r *Runner) whileLeading(ctx context.Context) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	t := r.term
	if t == nil {
		cancel(errInterrupted)
		return ctx, func() {}
	}
	t.running.Add(1)
	detach := context.AfterFunc(t.ctx, func() { cancel(errInterrupted) })
	return ctx, func() {
		detach()
		cancel(nil)
		t.running.Done()
	}
}
