package state

import (
	"time"

	"kiosc/cluster/msg"
	"kiosc/cluster/validate"
)

var bucketTasks = bucket("tasks") // name of a periodic task → TaskRun

// Limits of what is kept of a task's run, in bytes.
const (
	MaxTaskName    = 64
	MaxTaskSummary = 1024
)

// TaskRun is the last run of one of the leader's periodic tasks. It is part of the state so that every manager shows
// the same, and so that a new leader knows what is due.
type TaskRun struct {
	Name string
	// At is when it began.
	At       time.Time
	Duration time.Duration
	// Summary says what was done; Error, a sentence for people, why it failed. One of them is empty.
	Summary, Error string
	Manager        string // node id of the leader
	User           string // name of who asked for it; empty for the schedule
	// SummaryMsg and ErrorMsg are Summary and Error for translation; see msg.Stored.
	SummaryMsg, ErrorMsg msg.Text `cbor:",omitempty" json:"-"`
}

// TaskRan notes a run in place of the one before.
type TaskRan struct {
	Run TaskRun
}

func (c *TaskRan) apply(tx *Tx) (any, error) {
	f := validate.New(tx.FeatureLevel())
	validate.Required(f, "name", c.Run.Name, MaxTaskName)
	validate.Text(f, "summary", c.Run.Summary, MaxTaskSummary)
	validate.Text(f, "error", c.Run.Error, MaxTaskSummary)
	if err := f.Err(); err != nil {
		return nil, err
	}
	c.Run.SummaryMsg = tx.message(c.Run.Summary, c.Run.SummaryMsg)
	c.Run.ErrorMsg = tx.message(c.Run.Error, c.Run.ErrorMsg)
	return c.Run, tx.put(bucketTasks, []byte(c.Run.Name), c.Run)
}

// TaskRun returns the last run of a task; ok is false where it never ran.
func (tx *Tx) TaskRun(name string) (run TaskRun, ok bool, err error) {
	return get[TaskRun](tx, bucketTasks, []byte(name))
}
