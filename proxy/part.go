package proxy

import (
	"strings"
	"sync"
	"time"
)

// eventStream is the type of answers without an end of their own.
const eventStream = "text/event-stream"

func isEventStream(contentType string) bool {
	n := len(eventStream) // what may follow is a parameter
	return len(contentType) >= n && strings.EqualFold(contentType[:n], eventStream)
}

// partEvents has an answer with events, if it is one, end in order when the
// server stops: browsers drop an event that is cut off, and open the stream
// again.
func (x *exchange) partEvents(r *reply) {
	if !isEventStream(r.fields.get("Content-Type")) {
		return
	}
	app := x.backend
	if x.req.isRepeatable() {
		app.endless()
	}
	x.c.run.enter(x.c, doing{part: func() {
		x.parted.Store(true)
		app.kill()
	}})
}

// socket is the way to a browser over a WebSocket. The server can end it in the
// app's place, between two frames; the browser's answer tells the app.
type socket struct {
	c *client

	mu      sync.Mutex
	sent    frames
	parting bool
}

// goingAway is a frame that ends a WebSocket with code 1001 (RFC 6455, section
// 7.4.1), on which pages connect again.
var goingAway = []byte{0x88, 2, 1001 >> 8, 1001 & 0xff}

func newSocket(c *client) *socket { return &socket{c: c, sent: frames{message: func() {}}} }

// Write passes on what the app sends, up to the end.
func (s *socket) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.parting {
		s.sent.follow(p)
		return s.c.Write(p)
	}
	if n := s.sent.finish(p); n > 0 {
		if _, err := s.c.Write(p[:n]); err != nil {
			return 0, err
		}
	}
	return len(p), s.end()
}

// part ends the WebSocket as soon as no frame is under way.
func (s *socket) part() {
	_ = s.c.SetWriteDeadline(time.Now().Add(partingTimeout)) // for a browser that takes nothing, and keeps the lock
	s.mu.Lock()
	defer s.mu.Unlock()
	s.parting = true
	_ = s.end()
}

// end sends the last frame, unless one is under way or it was sent.
func (s *socket) end() error {
	if s.sent.closed || !s.sent.between() {
		return nil
	}
	s.sent.closed = true
	_, err := s.c.Write(goingAway)
	return err
}

// closeWrite ends what is sent to the client, which can still send.
func (c *client) closeWrite() {
	if w, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		_ = w.CloseWrite()
	}
}
