package client

import (
	"context"
	"time"
)

// TaskStatus is the status of a periodic task.
type TaskStatus = TaskStatusOf[string]

// TaskStatusOf is TaskStatus with messages of type T.
type TaskStatusOf[T ~string] struct {
	Name         string        `json:"name"`
	About        T             `json:"about"`
	Schedule     string        `json:"schedule"` // an interval, a cron expression or off
	Timeout      time.Duration `json:"timeout"`
	Next         *time.Time    `json:"next"` // nil if the task is off
	RunningSince *time.Time    `json:"running_since"`
	Last         *TaskRunOf[T] `json:"last"` // nil if it never ran, or the requested run continues
}

// TaskRun is the result of a task's run.
type TaskRun = TaskRunOf[string]

// TaskRunOf is TaskRun with messages of type T.
type TaskRunOf[T ~string] struct {
	At       time.Time     `json:"at"`
	Duration time.Duration `json:"duration"`
	Summary  T             `json:"summary"`
	Error    T             `json:"error"`
	Manager  string        `json:"manager"` // name of the leader
	User     string        `json:"user"`    // empty for a scheduled run
}

// Tasks lists the periodic tasks.
func (c *Client) Tasks(ctx context.Context) ([]TaskStatus, error) {
	return call[[]TaskStatus](ctx, c, get("/kioscadmin/api/tasks/list"))
}

// RunTask runs a periodic task, and waits up to 20 seconds for its result.
func (c *Client) RunTask(ctx context.Context, name string) (TaskStatus, error) {
	return call[TaskStatus](ctx, c, post("/kioscadmin/api/tasks/run/{name}", name))
}
