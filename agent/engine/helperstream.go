package engine

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"sync/atomic"

	"github.com/docker/docker/api/types"
	"github.com/docker/docker/pkg/stdcopy"

	"kiosc/agent/helper"
)

// stderrTail is how much of a helper's standard error is kept.
const stderrTail = 2 << 10

// HelperStream is the standard input and output of a helper container. One goroutine may read while another writes.
type HelperStream struct {
	ctx    context.Context
	conn   types.HijackedResponse
	frames *attachReader
	output *helper.Output
	broken atomic.Bool // a write has failed
}

func newHelperStream(conn types.HijackedResponse, report func(helper.Report) error) *HelperStream {
	frames := &attachReader{in: bufio.NewReaderSize(conn.Reader, 256<<10)}
	return &HelperStream{conn: conn, frames: frames, output: helper.NewOutput(frames, report)}
}

// Context ends if the helper is canceled or evicted.
func (s *HelperStream) Context() context.Context { return s.ctx }

// Read returns io.EOF only after the mode has succeeded. A mode that fails may stop reading its input without closing
// it, so read while writing.
func (s *HelperStream) Read(p []byte) (int, error) { return s.output.Read(p) }

func (s *HelperStream) Write(p []byte) (int, error) {
	n, err := s.conn.Conn.Write(p)
	if err != nil {
		s.broken.Store(true)
	}
	return n, err
}

// CloseWrite ends the helper's input. That also happens if the agent crashes, so it does not prove completeness.
func (s *HelperStream) CloseWrite() error { return s.conn.CloseWrite() }

// Close interrupts reads and writes.
func (s *HelperStream) Close() error { return s.conn.Conn.Close() }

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
