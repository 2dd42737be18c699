package site

import (
	"context"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// TaskStatus is the status of a periodic task.
type TaskStatus = client.TaskStatusOf[msg.Text]

// TaskRun is the result of a task's last run.
type TaskRun = client.TaskRunOf[msg.Text]

// Tasks are the leader's periodic tasks.
type Tasks interface {
	Tasks(ctx context.Context) ([]TaskStatus, error)
	// RunNow has the leader run a task. The event is stored with the request.
	RunNow(ctx context.Context, a auth.Actor, name string, e state.Event) (TaskStatus, error)
}

// Tasks lists the periodic tasks with their last runs, for administrators.
func (s *Service) Tasks(ctx context.Context, a auth.Actor) ([]TaskStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return nil, err
	}
	return s.cfg.Tasks.Tasks(ctx)
}

// RunTask runs a periodic task now, for administrators, and waits up to 20 seconds for it. If the run continues, the
// response has no Last.
func (s *Service) RunTask(ctx context.Context, a auth.Actor, name string) (TaskStatus, error) {
	if err := a.CheckAdmin(); err != nil {
		return TaskStatus{}, err
	}
	e := timeline.NewEvent(a, timeline.AppAdmin, "", "task_run", "run the task {task}",
		state.EventObject{Label: "task", Name: name, Model: "Task", ID: name})
	return s.cfg.Tasks.RunNow(ctx, a, name, e)
}
