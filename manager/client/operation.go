package client

import (
	"context"
	"time"
)

// OperationState is queued or running while an operation is active, and otherwise its outcome.
type OperationState string

// The states of an operation.
const (
	OperationQueued    OperationState = "queued"
	OperationRunning   OperationState = "running"
	OperationSucceeded OperationState = "succeeded"
	OperationFailed    OperationState = "failed"
	OperationCanceled  OperationState = "canceled"
)

// Operation is long-running work, such as a snapshot, a volume transfer or a deployment.
type Operation struct {
	ID    string         `json:"id"`
	Kind  string         `json:"kind"`
	State OperationState `json:"state"`
	// Canceling means that a cancellation has been requested, and the work has not stopped yet.
	Canceling bool             `json:"canceling"`
	CanCancel bool             `json:"can_cancel"`
	Title     string           `json:"title"`
	Subject   OperationSubject `json:"subject"`
	// Requester and CanceledBy are usernames. They are empty for Kiosc itself, and if the caller may not know them.
	Requester  string            `json:"requester"`
	CanceledBy string            `json:"canceled_by"`
	CreatedAt  time.Time         `json:"created_at"`
	FinishedAt *time.Time        `json:"finished_at"`
	Progress   OperationProgress `json:"progress"`
	Error      string            `json:"error"` // the reason for a failure
}

// Active reports whether the operation is queued or running.
func (o *Operation) Active() bool { return o.State == OperationQueued || o.State == OperationRunning }

// OperationSubject is the object that an operation works on.
type OperationSubject struct {
	Type         string `json:"type"` // site, container or volume
	ID           string `json:"id"`   // a container's UUID or a volume's name
	Name         string `json:"name"`
	Project      string `json:"project"` // UUID
	ProjectTitle string `json:"project_title"`
}

// OperationProgress is the current step of an active operation. A number is 0 if it is unknown.
type OperationProgress struct {
	Step       string `json:"step"`
	Bytes      int64  `json:"bytes"`
	TotalBytes int64  `json:"total_bytes"`
}

// OperationFilter selects operations. The zero value selects all active ones.
type OperationFilter struct {
	All     bool   // include finished operations
	Project string // UUID
	Kind    string
}

// Operations lists the operations that the caller may see, newest first.
func (c *Client) Operations(ctx context.Context, f OperationFilter) ([]Operation, error) {
	return call[[]Operation](ctx, c,
		get("/operations/api/list").param("all", f.All).param("project", f.Project).param("kind", f.Kind))
}

// Operation returns an operation. If it is active, the manager first waits for it to finish, for up to wait, which is
// in whole seconds and at most 20.
func (c *Client) Operation(ctx context.Context, id string, wait time.Duration) (Operation, error) {
	r := get("/operations/api/detail/{operation}", id).param("wait", int64(wait/time.Second))
	r.extraTime = wait
	return call[Operation](ctx, c, r)
}

// CancelOperation requests a cancellation. The operation stays active until its work has stopped.
func (c *Client) CancelOperation(ctx context.Context, id string) (Operation, error) {
	return call[Operation](ctx, c, post("/operations/api/cancel/{operation}", id))
}
