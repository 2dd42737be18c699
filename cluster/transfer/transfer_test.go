package transfer_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"kiosc/cluster/transfer"
)

type send struct {
	Size int
	Fail bool
}

type receive struct{ Fail bool }

type hang struct{}

func (send) JobName() string    { return "send" }
func (receive) JobName() string { return "receive" }
func (hang) JobName() string    { return "hang" }

// hosts runs each job over a TCP connection on loopback.
type hosts struct {
	t        *testing.T
	handlers transfer.Handlers
	canceled chan struct{}
}

func newHosts(t *testing.T) *hosts {
	h := &hosts{t, make(transfer.Handlers), make(chan struct{})}
	transfer.Handle(h.handlers, func(ctx context.Context, task *transfer.Task, job send) (int, error) {
		s, err := task.Open(ctx)
		if err != nil {
			return 0, err
		}
		n, err := s.Write(bytes.Repeat([]byte("x"), job.Size))
		if job.Fail {
			return n, errors.New("the disk is unreadable")
		}
		return n, err
	})
	transfer.Handle(h.handlers, func(ctx context.Context, task *transfer.Task, job receive) (int64, error) {
		s, err := task.Open(ctx)
		if err != nil || job.Fail {
			return 0, errors.Join(err, errors.New("the disk is full"))
		}
		return io.Copy(io.Discard, s)
	})
	transfer.Handle(h.handlers, func(ctx context.Context, task *transfer.Task, _ hang) (struct{}, error) {
		task.Report(transfer.Progress{Done: 1, Total: 2})
		<-ctx.Done()
		close(h.canceled)
		return struct{}{}, ctx.Err()
	})
	return h
}

func (h *hosts) Run(ctx context.Context, _ string, call transfer.Call) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(h.t, err)
	defer l.Close()
	agent, err := net.Dial("tcp", l.Addr().String())
	require.NoError(h.t, err)
	manager, err := l.Accept()
	require.NoError(h.t, err)
	var serving sync.WaitGroup
	defer serving.Wait()
	serving.Go(func() { _ = h.handlers.Serve(h.t.Context(), agent) })
	return call.Run(ctx, manager, transfer.NewLimiter(func() int64 { return 1 << 30 }))
}

func TestRun_DeliversDataThatOutlastsTheResult(t *testing.T) {
	for _, size := range []int{0, 10, 8 << 20} {
		var sent int
		received := int64(-1)
		require.NoError(t, newHosts(t).Run(t.Context(), "a", transfer.Call{Job: send{Size: size}, Result: &sent,
			Stream: func(_ context.Context, s *transfer.Stream) (err error) {
				received, err = io.Copy(io.Discard, s)
				return err
			}}))
		require.Equal(t, size, sent)
		require.EqualValues(t, size, received)
	}
}

func TestRun_ReportsTheFirstCause(t *testing.T) {
	h := newHosts(t)
	discard := func(_ context.Context, s *transfer.Stream) error {
		_, err := io.Copy(io.Discard, s)
		return err
	}
	err := h.Run(t.Context(), "a", transfer.Call{Job: send{Size: 10, Fail: true}, Stream: discard})
	require.EqualError(t, err, "the disk is unreadable")
	require.ErrorAs(t, err, new(*transfer.Failure))

	full := errors.New("the store is full")
	require.ErrorIs(t, h.Run(t.Context(), "a", transfer.Call{Job: send{Size: 8 << 20},
		Stream: func(context.Context, *transfer.Stream) error { return full }}), full)

	require.ErrorIs(t, h.Run(t.Context(), "a", transfer.Call{Job: transfer.ExportVolume{}}), transfer.ErrUnsupported)
}

func TestRun_CancelsTheJobWithTheCall(t *testing.T) {
	h := newHosts(t)
	ctx, cancel := context.WithCancel(t.Context())
	var seen transfer.Progress
	require.ErrorIs(t, h.Run(ctx, "a", transfer.Call{Job: hang{}, Progress: func(p transfer.Progress) {
		seen = p
		cancel()
	}}), context.Canceled)
	require.Equal(t, transfer.Progress{Done: 1, Total: 2}, seen)
	<-h.canceled
}

func TestPipe_ConnectsTwoJobs(t *testing.T) {
	h := newHosts(t)
	var received int64
	pipe := func(from send, to receive) error {
		return transfer.Pipe(t.Context(), h, transfer.End{Node: "a", Call: transfer.Call{Job: from}},
			transfer.End{Node: "b", Call: transfer.Call{Job: to, Result: &received}})
	}
	require.NoError(t, pipe(send{Size: 8 << 20}, receive{}))
	require.EqualValues(t, 8<<20, received)

	var failed *transfer.PipeError
	require.ErrorAs(t, pipe(send{Size: 8 << 20}, receive{Fail: true}), &failed)
	require.Equal(t, "b", failed.Node)
	require.EqualError(t, failed, "the disk is full")

	require.ErrorAs(t, pipe(send{Size: 10, Fail: true}, receive{}), &failed)
	require.Equal(t, "a", failed.Node)
}
