package transfer

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	mux "kiosc/cluster/mux/hashicorp"
)

// The library queues pings behind data, so the timeout must allow for a full window on a slow link.
var muxConfig = mux.Config{
	Window:      2 << 20,
	Backlog:     maxStreams,
	KeepAlive:   5 * time.Second,
	PingTimeout: 45 * time.Second,
	OpenTimeout: time.Minute,
}

const (
	// maxStreams limits the concurrent data streams of a job.
	maxStreams = 32
	// maxChunk is the unit in which the bandwidth limit is applied.
	maxChunk = 256 << 10
	// minLimit keeps a tiny limit from blocking a transfer for hours after the setting is corrected.
	minLimit = 64 << 10
)

// Limiter limits the total bandwidth of a manager's transfers.
type Limiter struct {
	perSecond func() int64
	limiter   *rate.Limiter
}

// NewLimiter returns a limiter that follows a setting in bytes per second. 0 means no limit.
func NewLimiter(perSecond func() int64) *Limiter {
	return &Limiter{perSecond, rate.NewLimiter(rate.Inf, maxChunk)}
}

func (l *Limiter) wait(ctx context.Context, bytes int) error {
	if l == nil {
		return nil
	}
	limit := rate.Limit(l.perSecond())
	if limit <= 0 {
		return nil
	}
	limit = max(limit, minLimit)
	if limit != l.limiter.Limit() {
		l.limiter.SetLimit(limit)
	}
	return l.limiter.WaitN(ctx, bytes)
}

// Stream is a data stream of a job. It ends with the job at the latest.
type Stream struct {
	ctx     context.Context
	stream  *mux.Stream
	conn    net.Conn
	limiter *Limiter
	active  *atomic.Bool // set by any traffic of the job
}

var _ net.Conn = (*Stream)(nil)

func (s *Stream) Read(p []byte) (int, error) {
	n, err := s.stream.Read(p[:min(len(p), maxChunk)])
	s.active.Store(true)
	if err == nil {
		err = s.limiter.wait(s.ctx, n)
	}
	return n, err
}

func (s *Stream) Write(p []byte) (written int, err error) {
	for written < len(p) && err == nil {
		chunk, n := p[written:min(len(p), written+maxChunk)], 0
		if err = s.limiter.wait(s.ctx, len(chunk)); err == nil {
			n, err = s.stream.Write(chunk)
		}
		written += n
		s.active.Store(true)
	}
	return written, err
}

// CloseWrite sends the end of the data. Reading continues.
func (s *Stream) CloseWrite() error { return s.stream.CloseWrite() }

// Close sends the end of the data and interrupts reads.
func (s *Stream) Close() error {
	_ = s.stream.SetReadDeadline(time.Unix(1, 0))
	return s.stream.CloseWrite()
}

// Abort fails the stream on both sides, and discards unread data.
func (s *Stream) Abort() { s.stream.Reset() }

// SetDeadline sets both deadlines.
func (s *Stream) SetDeadline(t time.Time) error {
	if err := s.stream.SetReadDeadline(t); err != nil {
		return err
	}
	return s.stream.SetWriteDeadline(t)
}

// SetReadDeadline implements net.Conn.
func (s *Stream) SetReadDeadline(t time.Time) error { return s.stream.SetReadDeadline(t) }

// SetWriteDeadline implements net.Conn.
func (s *Stream) SetWriteDeadline(t time.Time) error { return s.stream.SetWriteDeadline(t) }

// LocalAddr returns the address of the job's connection.
func (s *Stream) LocalAddr() net.Addr { return s.conn.LocalAddr() }

// RemoteAddr returns the other side's address.
func (s *Stream) RemoteAddr() net.Addr { return s.conn.RemoteAddr() }
