package appcheck

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/coder/websocket"
)

const (
	// maxMessage is the size above which a message is skipped. Errors are far smaller than plots and tables.
	maxMessage = 1 << 20
	// maxSession bounds the bytes that a session reads.
	maxSession = 256 << 20
)

var errFlood = errors.New("the session has sent too much")

// session is a WebSocket connection to the app.
type session struct {
	conn   *websocket.Conn
	left   int64
	linger time.Duration
}

// open connects to the first of the URLs that accepts. It returns nil if none does.
func (v *visit) open(ctx context.Context, urls ...string) *session {
	for _, url := range urls {
		conn, _, err := websocket.Dial(ctx, url, &websocket.DialOptions{HTTPClient: v.client, HTTPHeader: v.header()})
		if err == nil {
			conn.SetReadLimit(-1) // see read
			v.Session = true
			return &session{conn, maxSession, v.Linger}
		}
	}
	return nil
}

// read returns the next message, or only its beginning if it is large.
func (s *session) read(ctx context.Context) ([]byte, error) {
	_, r, err := s.conn.Reader(ctx)
	if err != nil {
		return nil, err
	}
	message, err := io.ReadAll(io.LimitReader(r, maxMessage))
	var skipped int64
	if err == nil && len(message) == maxMessage {
		skipped, err = io.Copy(io.Discard, io.LimitReader(r, s.left))
	}
	if s.left -= int64(len(message)) + skipped; s.left <= 0 {
		return nil, errFlood
	}
	return message, err
}

// died reports whether the app, rather than a limit of the check, has ended a session with err.
func died(ctx context.Context, err error) bool {
	return err != nil && ctx.Err() == nil && !errors.Is(err, errFlood)
}

// close skips the closing handshake, for which a busy app has no time.
func (s *session) close() {
	if s.linger == 0 {
		_ = s.conn.CloseNow()
		return
	}
	time.AfterFunc(s.linger, func() { _ = s.conn.CloseNow() })
}
