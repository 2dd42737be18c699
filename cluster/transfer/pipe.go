package transfer

import (
	"context"
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

// End is a job on one of the two Docker hosts of a Pipe. Its Call has no Stream function.
type End struct {
	Node string
	Call Call
}

// PipeError is the failure of one end of a Pipe.
type PipeError struct {
	Node string
	Err  error
}

func (e *PipeError) Error() string { return e.Err.Error() }
func (e *PipeError) Unwrap() error { return e.Err }

// Pipe runs two jobs that each open one data stream, and connects the streams in both directions. If one job fails,
// the other is canceled, and the error is a *PipeError.
func Pipe(ctx context.Context, runner Runner, source, target End) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	target.Call.unlimited = true
	streams := [2]chan *Stream{make(chan *Stream, 1), make(chan *Stream, 1)}
	copied := [2]chan struct{}{make(chan struct{}), make(chan struct{})}
	var running sync.WaitGroup
	for i, end := range []End{source, target} {
		var opened atomic.Bool
		end.Call.Stream = func(ctx context.Context, own *Stream) error {
			if opened.Swap(true) {
				return errors.New("the agent has opened a second stream")
			}
			streams[i] <- own
			select {
			case other := <-streams[1-i]:
				// Errors are left to the jobs' results, which have the cause.
				if _, err := io.CopyBuffer(other, own, make([]byte, maxChunk)); err == nil {
					_ = other.CloseWrite()
				}
			case <-ctx.Done():
			}
			close(copied[i])
			select {
			case <-copied[1-i]:
			case <-ctx.Done():
			}
			return nil
		}
		running.Go(func() {
			if err := runner.Run(ctx, end.Node, end.Call); err != nil {
				fail(&PipeError{end.Node, err})
			} else if !opened.Load() {
				fail(&PipeError{end.Node, errors.New("the agent has opened no stream")})
			}
		})
	}
	running.Wait()
	return context.Cause(ctx)
}
