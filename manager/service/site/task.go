package site

import (
	"context"
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/timeline"
)

// TaskStatus is one of the leader's periodic tasks.
type TaskStatus struct {
	Name     string   `json:"name"`
	About    msg.Text `json:"about"`
	Schedule string   `json:"schedule"` // an interval, five fields as cron has them, or off
	// Timeout is how long a run may take, in nanoseconds.
	Timeout time.Duration `json:"timeout"`
	// Next is when it is due; null for a task that is off.
	Next *time.Time `json:"next"`
	// RunningSince is null while it doesn't run, as far as is known.
	RunningSince *time.Time `json:"running_since"`
	// Last is null for a task that never ran, or whose run that was asked for goes on.
	Last *TaskRun `json:"last"`
}

// TaskRun is how a task's last run went.
type TaskRun struct {
	At       time.Time     `json:"at"`
	Duration time.Duration `json:"duration"` // nanoseconds
	Summary  msg.Text      `json:"summary"`
	Error    msg.Text      `json:"error"`   // empty where it went well
	Manager  string        `json:"manager"` // name of the leader
	User     string        `json:"user"`    // who asked for it; empty for the schedule
}

// Tasks are the leader's periodic tasks.
type Tasks interface {
	Tasks(ctx context.Context) ([]TaskStatus, error)
	// RunNow has the leader run a task. The event is stored once it has begun.
	RunNow(ctx context.Context, name string, e state.Event) (TaskStatus, error)
}

// Tasks lists the periodic tasks with their last runs, for administrators.
func (s *Service) Tasks(ctx context.Context, a auth.Actor) ([]TaskStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	return s.cfg.Tasks.Tasks(ctx)
}

// RunTask runs a periodic task now, for administrators, and waits for its end, but not longer than half a minute: then
// the answer has no Last, and the run goes on.
func (s *Service) RunTask(ctx context.Context, a auth.Actor, name string) (TaskStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return TaskStatus{}, err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "task_run", "run the task {task}",
		state.EventObject{Label: "task", Name: name, Model: "Task", ID: name})
	return s.cfg.Tasks.RunNow(ctx, name, e)
}
