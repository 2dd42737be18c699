package engine

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/pkg/stdcopy"

	"kiosc/agent/helper"
)

// stderrTail is how much of a helper's standard error is kept.
const stderrTail = 2 << 10

// HelperStream is the input and output of a helper's mode. One goroutine may read while another writes.
type HelperStream struct {
	ctx      context.Context
	attached types.HijackedResponse
	frames   *attachReader
	draining sync.WaitGroup // reads frames if conn is a socket
	conn     net.Conn
	output   *helper.Output
	broken   atomic.Bool // a write has failed
}

// newHelperStream waits until the helper has chosen its connection. socket is optional.
func newHelperStream(attached types.HijackedResponse, socket *helperSocket,
	report func(helper.Report) error) (*HelperStream, error) {
	frames := &attachReader{in: bufio.NewReaderSize(attached.Reader, 64<<10)}
	s := &HelperStream{attached: attached, frames: frames, conn: attached.Conn}
	s.output = helper.NewOutput(frames, report)
	// If the helper has already exited, Read finds that out.
	var choice [1]byte
	if _, _ = io.ReadFull(frames, choice[:]); choice[0] != helper.UsesSocket || socket == nil {
		return s, nil
	}
	_ = socket.listener.SetDeadline(time.Now().Add(exitTimeout))
	conn, err := socket.listener.AcceptUnix()
	if err != nil {
		return nil, err
	}
	_ = conn.SetWriteBuffer(helper.SocketBuffer)
	s.conn, s.output = conn, helper.NewOutput(conn, report)
	s.draining.Go(func() { _, _ = io.Copy(io.Discard, frames) })
	return s, nil
}

// Context ends if the helper is canceled or evicted.
func (s *HelperStream) Context() context.Context { return s.ctx }

// Read returns io.EOF only after the mode has succeeded. A mode that fails may stop reading its input without closing
// it, so read while writing.
func (s *HelperStream) Read(p []byte) (int, error) { return s.output.Read(p) }

func (s *HelperStream) Write(p []byte) (int, error) {
	n, err := s.conn.Write(p)
	if err != nil && !errors.Is(err, net.ErrClosed) {
		s.broken.Store(true)
	}
	return n, err
}

// CloseWrite ends the helper's input. That also happens if the agent crashes, so it does not prove completeness.
func (s *HelperStream) CloseWrite() error {
	return (&types.HijackedResponse{Conn: s.conn}).CloseWrite()
}

// Close interrupts reads and writes.
func (s *HelperStream) Close() error { return s.conn.Close() }

func (s *HelperStream) release() {
	s.conn.Close()
	s.attached.Close()
	s.draining.Wait()
}

// stderr returns the last output of a helper that is exiting.
func (s *HelperStream) stderr() []byte {
	_ = s.attached.Conn.SetReadDeadline(time.Now().Add(exitTimeout))
	s.draining.Wait()
	return s.frames.stderr
}

// attachReader extracts standard output from Docker's multiplexed stream. Unlike stdcopy, it needs no goroutine.
type attachReader struct {
	in     *bufio.Reader
	left   int // of the current frame
	stdout bool
	stderr []byte
}

func (r *attachReader) Read(p []byte) (int, error) {
	for {
		if r.left == 0 {
			var header [8]byte
			if _, err := io.ReadFull(r.in, header[:]); err != nil {
				return 0, err
			}
			r.stdout, r.left = header[0] == byte(stdcopy.Stdout), int(binary.BigEndian.Uint32(header[4:]))
			continue
		}
		n, err := r.in.Read(p[:min(len(p), r.left)])
		if r.left -= n; r.stdout || len(p) == 0 {
			return n, err
		}
		r.stderr = append(r.stderr, p[:n]...)
		if r.stderr = r.stderr[max(0, len(r.stderr)-stderrTail):]; err != nil {
			return 0, err
		}
	}
}
