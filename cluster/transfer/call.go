package transfer

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"

	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	mux "kiosc/cluster/mux/hashicorp"
)

const (
	// maxSilence cancels a job that has neither traffic nor progress, for example because Docker hangs.
	maxSilence = 15 * time.Minute
	// causeTimeout is how long a broken stream waits for the agent's explanation.
	causeTimeout = 5 * time.Second
)

// Runner runs jobs on Docker hosts; *agents.Hub is one.
type Runner interface {
	// Run returns after the job and all of the call's functions have returned.
	Run(ctx context.Context, node string, call Call) error
}

// Call is the manager's side of a job. Only Job is required.
type Call struct {
	Job Job
	// Result points to the value into which the job's result is decoded. Agents are not trusted, so validate it.
	Result any
	// Progress must not block.
	Progress func(Progress)
	// Stream is called concurrently for each data stream that the agent opens. An error fails the job.
	Stream func(context.Context, *Stream) error
	// Private keeps file names out of a Failure, for a personal volume whose errors others can see.
	Private bool
	// unlimited exempts one half of a Pipe, whose bytes would otherwise count twice.
	unlimited bool
}

// Run runs the call on an agent's connection, and closes it. limiter is optional.
func (c Call) Run(ctx context.Context, conn net.Conn, limiter *Limiter) error {
	if c.unlimited {
		limiter = nil
	}
	r := &runningCall{Call: c, conn: conn, session: mux.Server(conn, muxConfig), limiter: limiter,
		expected: make(chan int, 1), finished: make(chan struct{})}
	ctx, r.fail = context.WithCancelCause(ctx)
	context.AfterFunc(ctx, func() { r.session.Close() })
	var watching sync.WaitGroup
	watching.Go(func() { r.watchSilence(ctx) })
	served := make(chan struct{})
	go func() {
		defer close(served)
		r.serveStreams(ctx)
	}()
	streams, err := r.follow(ctx)
	if err != nil {
		r.fail(err)
	}
	r.expected <- streams
	close(r.finished)
	<-served
	err = context.Cause(ctx)
	r.fail(nil)
	r.session.Close()
	watching.Wait()
	return err
}

type runningCall struct {
	Call
	conn     net.Conn
	session  *mux.Session
	limiter  *Limiter
	active   atomic.Bool
	fail     context.CancelCauseFunc
	expected chan int      // the number of data streams, once the job has ended
	finished chan struct{} // closed when the job has ended
}

// follow sends the job, and reads updates up to its result.
func (r *runningCall) follow(ctx context.Context) (streams int, err error) {
	job, err := cbor.Marshal(r.Job)
	if err != nil {
		return 0, err
	}
	control, err := r.session.Open(ctx)
	if err == nil {
		err = write(control, request{r.Job.JobName(), job})
	}
	var u update
	for err == nil && !u.Done {
		u = update{}
		err = read(control, &u)
		r.active.Store(true)
		if err == nil && !u.Done && r.Progress != nil {
			r.Progress(Progress{max(0, u.Progress.Done), max(0, u.Progress.Total)})
		}
	}
	switch {
	case err != nil:
		return 0, msg.Error("the connection to the Docker host was lost", err)
	case u.Unsupported:
		return 0, ErrUnsupported
	case u.Failure != "" && r.Private && mayNameFiles(u.Failure):
		return 0, &Failure{withoutFileNames(u.Failure)}
	case u.Failure != "":
		return 0, &Failure{msg.Truncate(msg.Stored(human.Sanitize(u.Failure), u.FailureMsg), maxFailure)}
	case r.Result != nil:
		if err := cbor.Unmarshal(u.Result, r.Result); err != nil {
			return 0, fmt.Errorf("decoding the result of %s: %w", r.Job.JobName(), err)
		}
	}
	return u.Streams, nil
}

// serveStreams returns when all streams of the job have been served. Their data may outlast its result.
func (r *runningCall) serveStreams(ctx context.Context) {
	var serving sync.WaitGroup
	defer serving.Wait()
	accepted := make(chan *mux.Stream)
	go func() { // ends with the session
		for {
			stream, err := r.session.Accept()
			if err != nil {
				return
			}
			select {
			case accepted <- stream:
			case <-ctx.Done():
				return
			}
		}
	}()
	room := make(chan struct{}, maxStreams)
	for seen, expected := 0, -1; expected < 0 || seen < expected; {
		select {
		case expected = <-r.expected:
			expected = max(0, expected)
		case <-ctx.Done():
			return
		case stream := <-accepted:
			seen++
			select {
			case room <- struct{}{}:
				serving.Go(func() {
					defer func() { <-room }()
					r.serve(ctx, &Stream{ctx, stream, r.conn, r.limiter, &r.active})
				})
			default:
				stream.Reset()
			}
		}
	}
}

func (r *runningCall) serve(ctx context.Context, s *Stream) {
	if r.Stream == nil {
		r.fail(errors.New("the agent has opened an unexpected stream"))
		return
	}
	served := make(chan struct{})
	defer close(served)
	go func() { // nobody reads after the job has ended
		select {
		case <-r.finished:
			_ = s.SetWriteDeadline(time.Unix(1, 0))
		case <-served:
		}
	}()
	err := r.Stream(ctx, s)
	if err == nil {
		_ = s.CloseWrite()
		return
	}
	if broken(err) {
		s.Abort()
		select {
		case <-r.finished:
		case <-time.After(causeTimeout):
		}
	}
	r.fail(err)
}

// broken reports whether an error is a likely consequence of a failure on the other side.
func broken(err error) bool {
	return errors.Is(err, mux.ErrReset) || errors.Is(err, mux.ErrClosed) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, io.EOF)
}

func (r *runningCall) watchSilence(ctx context.Context) {
	tick := time.NewTicker(maxSilence)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			if !r.active.Swap(false) {
				r.fail(msg.Error("the transfer has stalled"))
			}
		}
	}
}
