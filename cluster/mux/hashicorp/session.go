// Package hashicorp has the methods of cluster/mux over the library github.com/hashicorp/yamux.
//
// It owns what the library lacks: resetting a stream, contexts, and the errors that callers of cluster/mux know. The
// build tag yamux makes cluster/wire use it instead of cluster/mux; see docs/internals/decisions/0002-multiplexer.md.
// The tests of cluster/mux use it as their reference.
//
// Two things are weaker here: Close doesn't wait until what was written has arrived, and Stream.Quiet may not run
// beside a Read.
package hashicorp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"

	"github.com/hashicorp/yamux"

	"kiosc/cluster/mux"
)

// Config is that of cluster/mux. FlushTimeout has no effect.
type Config = mux.Config

// The errors of cluster/mux.
var (
	ErrClosed = mux.ErrClosed
	ErrReset  = mux.ErrReset
)

// Session is like that of cluster/mux.
type Session struct {
	yamux *yamux.Session
	conn  *resetConn
}

// Client begins the dialling side of a session. It panics if a limit is missing.
func Client(conn net.Conn, config Config) *Session { return begin(conn, config, yamux.Client) }

// Server begins the accepting side, see Client.
func Server(conn net.Conn, config Config) *Session { return begin(conn, config, yamux.Server) }

func begin(
	conn net.Conn,
	config Config,
	start func(io.ReadWriteCloser, *yamux.Config) (*yamux.Session, error),
) *Session {
	s := &Session{conn: &resetConn{Conn: conn}}
	var err error
	s.yamux, err = start(s.conn, &yamux.Config{
		AcceptBacklog:          config.Backlog,
		EnableKeepAlive:        true,
		KeepAliveInterval:      config.KeepAlive,
		ConnectionWriteTimeout: config.PingTimeout,
		MaxStreamWindowSize:    uint32(config.Window),
		StreamOpenTimeout:      config.OpenTimeout,
		Logger:                 log.New(io.Discard, "", 0), // it reports each reset; what matters is an error, too
	})
	if err != nil {
		panic(fmt.Sprintf("invalid session limits: %v", err))
	}
	return s
}

// Open begins a stream. ctx bounds the wait while too many are not yet accepted.
func (s *Session) Open(ctx context.Context) (*Stream, error) {
	type result struct {
		stream *yamux.Stream
		err    error
	}
	opened := make(chan result, 1)
	go func() { // ends with the session at the latest
		stream, err := s.yamux.OpenStream()
		opened <- result{stream, err}
	}()
	select {
	case r := <-opened:
		if r.err != nil {
			return nil, known(r.err)
		}
		return &Stream{yamux: r.stream, session: s}, nil
	case <-ctx.Done():
		go func() {
			if r := <-opened; r.err == nil {
				(&Stream{yamux: r.stream, session: s}).Reset()
			}
		}()
		return nil, ctx.Err()
	}
}

// Accept waits for the next stream of the other side.
func (s *Session) Accept() (*Stream, error) {
	stream, err := s.yamux.AcceptStream()
	if err != nil {
		return nil, known(err)
	}
	return &Stream{yamux: stream, session: s}, nil
}

// Streams is the number of streams that have not ended in both directions.
func (s *Session) Streams() int { return s.yamux.NumStreams() }

// Done is closed when the session has ended.
func (s *Session) Done() <-chan struct{} { return s.yamux.CloseChan() }

// Err is ErrClosed when the session has ended. The library keeps the reason for Accept.
func (s *Session) Err() error {
	if s.yamux.IsClosed() {
		return ErrClosed
	}
	return nil
}

// Ping returns once the other side has answered.
func (s *Session) Ping(ctx context.Context) error {
	answered := make(chan error, 1)
	go func() {
		_, err := s.yamux.Ping()
		answered <- err
	}()
	select {
	case err := <-answered:
		return known(err)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Close ends the session and all its streams.
func (s *Session) Close() error { return s.yamux.Close() }

// known turns the library's errors into those of cluster/mux.
func known(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, yamux.ErrTimeout):
		return os.ErrDeadlineExceeded
	case errors.Is(err, yamux.ErrConnectionReset):
		return ErrReset
	case errors.Is(err, yamux.ErrStreamClosed):
		return net.ErrClosed
	}
	return fmt.Errorf("%w: %w", ErrClosed, err)
}
