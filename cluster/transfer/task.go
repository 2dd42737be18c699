package transfer

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fxamacker/cbor/v2"

	"kiosc/cluster/msg"
	mux "kiosc/cluster/mux/hashicorp"
)

const (
	requestTimeout = 30 * time.Second
	progressEvery  = 250 * time.Millisecond
)

// Task is the agent's side of a running job.
type Task struct {
	session  *mux.Session
	conn     net.Conn
	active   atomic.Bool
	progress atomic.Pointer[Progress] // not sent yet

	mu      sync.Mutex
	streams []*Stream
}

// Open opens a data stream to the manager.
func (t *Task) Open(ctx context.Context) (*Stream, error) {
	stream, err := t.session.Open(ctx)
	if err != nil {
		return nil, fmt.Errorf("opening a transfer stream: %w", err)
	}
	s := &Stream{ctx: ctx, stream: stream, conn: t.conn, active: &t.active}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.streams = append(t.streams, s)
	return s, nil
}

// Report sends the progress to the manager. It never blocks.
func (t *Task) Report(p Progress) { t.progress.Store(&p) }

// Handlers are the jobs that an agent runs, by name.
type Handlers map[string]func(context.Context, *Task, cbor.RawMessage) (any, error)

// Handle registers the function for a job type. Its context is canceled if the connection is lost.
func Handle[J Job, R any](h Handlers, run func(context.Context, *Task, J) (R, error)) {
	var zero J
	h[zero.JobName()] = func(ctx context.Context, t *Task, raw cbor.RawMessage) (any, error) {
		var job J
		if err := cbor.Unmarshal(raw, &job); err != nil {
			return nil, fmt.Errorf("decoding the job: %w", err)
		}
		return run(ctx, t, job)
	}
}

// Serve runs the job that the manager sends on a connection, and closes it. It returns the job's error.
func (h Handlers) Serve(ctx context.Context, conn net.Conn) error {
	t := &Task{session: mux.Client(conn, muxConfig), conn: conn}
	defer t.session.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { t.session.Close() })
	late := time.AfterFunc(requestTimeout, cancel)
	var req request
	control, err := t.session.Accept()
	if err == nil {
		err = read(control, &req)
	}
	if late.Stop(); err != nil {
		return fmt.Errorf("reading the job: %w", err)
	}
	last := update{Done: true, Unsupported: h[req.Name] == nil}
	if !last.Unsupported {
		var result any
		result, err = t.run(ctx, control, func(ctx context.Context) (any, error) { return h[req.Name](ctx, t, req.Job) })
		if err == nil {
			last.Result, err = cbor.Marshal(result)
		}
	}
	if err != nil {
		last.FailureMsg = msg.Truncate(msg.OfError(err), maxFailure)
		last.Failure = last.FailureMsg.String()
		err = fmt.Errorf("%s: %w", req.Name, err)
	}
	t.mu.Lock()
	for _, s := range t.streams {
		if err == nil {
			_ = s.CloseWrite()
		}
	}
	last.Streams = len(t.streams)
	t.mu.Unlock()
	// The manager can read the result and close the session before the write returns.
	if sendErr := write(control, last); sendErr != nil && !errors.Is(sendErr, mux.ErrClosed) {
		return errors.Join(err, sendErr)
	}
	<-t.session.Done() // the manager closes it once it has read everything
	return err
}

// run sends progress while the job runs, and cancels it if the connection is lost.
func (t *Task) run(ctx context.Context, control *mux.Stream, job func(context.Context) (any, error)) (any, error) {
	var reporting sync.WaitGroup
	defer reporting.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	reporting.Go(func() {
		defer cancel()
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				if p := t.progress.Swap(nil); p != nil && write(control, update{Progress: *p}) != nil {
					return
				}
			case <-t.session.Done():
				return
			case <-ctx.Done():
				return
			}
		}
	})
	return job(ctx)
}
