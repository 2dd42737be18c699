package consensus

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// failure is why a node can't go on. The first one counts.
type failure struct {
	once  sync.Once
	known chan struct{} // closed once cause is set
	cause error
}

func newFailure() *failure { return &failure{known: make(chan struct{})} }

func (f *failure) set(err error) {
	if err == nil {
		return
	}
	f.once.Do(func() {
		f.cause = err
		close(f.known)
	})
}

// err is the failure, nil for none.
func (f *failure) err() error {
	select {
	case <-f.known:
		return f.cause
	default:
		return nil
	}
}

// await returns the result of a future, or the node's failure. A failure can end Raft's goroutines (see guardedLog),
// which leaves futures unresolved. The waiting goroutine then ends with the process.
func (f *failure) await(future raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- future.Error() }()
	select {
	case err := <-done:
		return err
	case <-f.known:
		return f.cause
	}
}

// failedShutdownTimeout is how long a failed node waits for Raft's goroutines.
const failedShutdownTimeout = 3 * time.Second

// awaitShutdown waits for Raft's goroutines, but not indefinitely after a failure: a goroutine that guardedLog ends
// never stops those that it has started, such as a pipeline's decoder. They end with the process, and can neither use
// the log nor apply entries.
func (f *failure) awaitShutdown(shutdown raft.Future) error {
	done := make(chan error, 1)
	go func() { done <- shutdown.Error() }()
	select {
	case err := <-done:
		return err
	case <-f.known:
	}
	select {
	case err := <-done:
		return err
	case <-time.After(failedShutdownTimeout):
		return nil
	}
}

// Failed waits until ctx ends, or returns why this node can't go on. It must be closed then; it has stopped to apply
// commands, and its state is that of some time in the past.
func (n *Node) Failed(ctx context.Context) error {
	select {
	case <-n.failure.known:
		return n.failure.cause
	case <-ctx.Done():
		return nil
	}
}
