package volumejobs

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"kiosc/agent/engine"
	"kiosc/agent/helper"
	"kiosc/cluster/transfer"
)

const (
	// maxIdle is how long a helper waits for the next pass of its move.
	maxIdle    = 10 * time.Minute
	bufferSize = 256 << 10
)

var (
	errFinished = errors.New("the operation has finished")
	errEnded    = errors.New("the helper container has terminated")
)

// session is a helper container that runs one request at a time.
type session struct {
	move     string
	requests chan *request
	cancel   context.CancelCauseFunc
	gone     chan struct{} // closed when the container is removed
	err      error         // set by then

	current *request // only for the session's goroutine
}

type request struct {
	command command
	task    *transfer.Task
	stream  *transfer.Stream // optional
	// keep leaves the helper running for another pass.
	keep   bool
	result transfer.VolumeResult
	done   chan struct{} // closed on success
}

func (s *session) run(ctx context.Context, e *engine.Engine, h engine.Helper) {
	h.Mode, h.Report = mode, s.report
	s.err = cmp.Or(e.RunHelper(ctx, h, func(conn *engine.HelperStream) error {
		for ctx := conn.Context(); ; {
			select {
			case s.current = <-s.requests:
			case <-time.After(maxIdle):
				return errEnded
			case <-ctx.Done():
				return context.Cause(ctx)
			}
			if err := s.current.relay(ctx, conn); err != nil {
				return err
			}
			if close(s.current.done); !s.current.keep {
				return errEnded
			}
		}
	}), errEnded)
}

func (s *session) report(r helper.Report) error {
	var st status
	if err := r.Decode(&st); err != nil {
		return err
	}
	if s.current.task.Report(st.Progress); st.Result == nil {
		return nil
	}
	s.current.result = *st.Result
	return errFinished
}

// submit runs a request. If it fails, the helper is gone when submit returns.
func (s *session) submit(ctx context.Context, r *request) (transfer.VolumeResult, error) {
	defer context.AfterFunc(ctx, func() { s.cancel(context.Cause(ctx)) })()
	r.done = make(chan struct{})
	select {
	case s.requests <- r:
		select {
		case <-r.done:
		case <-s.gone:
		}
	case <-s.gone:
	}
	select {
	case <-r.done:
		return r.result, nil
	default:
		return transfer.VolumeResult{}, s.err
	}
}

// relay connects the helper with the data stream until the operation ends.
func (r *request) relay(ctx context.Context, conn *engine.HelperStream) error {
	input := helper.NewConn(nil, conn)
	if err := input.Report(r.command); err != nil {
		return err
	}
	if r.stream == nil {
		_, err := io.Copy(io.Discard, conn)
		return outcome(err)
	}
	// The stream is not closed on failure: the peer could then report its end before this job reports the cause.
	interrupt := func() { _ = r.stream.SetDeadline(time.Unix(1, 0)) }
	defer context.AfterFunc(ctx, interrupt)()
	forwarded := make(chan struct{})
	go func() {
		defer close(forwarded)
		_, _ = io.CopyBuffer(input, r.stream, make([]byte, bufferSize))
		_ = input.Report(command{Op: opEndInput}) // the helper fails if that is too early
	}()
	_, err := io.CopyBuffer(r.stream, conn, make([]byte, bufferSize))
	if err = outcome(err); err != nil {
		conn.Close()
	}
	_ = r.stream.SetReadDeadline(time.Unix(1, 0))
	<-forwarded
	return err
}

// outcome interprets the end of a helper's output.
func outcome(err error) error {
	if errors.Is(err, errFinished) {
		return nil
	}
	return cmp.Or(err, errEnded)
}
