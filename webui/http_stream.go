package webui

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/valyala/fasthttp"

	"kiosc/cluster/fault"
	"kiosc/manager/web/incoming"
)

// stream is an answer of events. Several feeds may send to it at once.
type stream struct {
	done context.Context // ends when the feeds have to
	conn net.Conn

	mu     sync.Mutex
	out    *bufio.Writer
	sentAt time.Time
}

// stream answers with the events that run sends.
func (ui *UI) stream(c *fiber.Ctx, run func(*stream)) {
	conn := c.Context().Conn()
	c.Set(fiber.HeaderContentType, "text/event-stream")
	c.Set("X-Accel-Buffering", "no") // nginx would gather events
	c.Context().SetBodyStreamWriter(func(out *bufio.Writer) {
		defer conn.SetWriteDeadline(time.Time{}) // the connection may serve another request
		run(&stream{done: ui.done, conn: conn, out: out})
	})
}

// send fails once the client has gone or hasn't read for writeWait.
func (s *stream) send(format string, values ...any) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sentAt = time.Now()
	if err := s.conn.SetWriteDeadline(s.sentAt.Add(writeWait)); err != nil {
		return fmt.Errorf("setting a deadline: %w", err)
	}
	fmt.Fprintf(s.out, format, values...)
	if err := s.out.Flush(); err != nil {
		return fmt.Errorf("sending events: %w", err)
	}
	return nil
}

// silence is for how long nothing was sent.
func (s *stream) silence() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.sentAt)
}

// sharedKey is where a request has room for the feed that answers it, instead of an answer.
type sharedKey struct{}

// shareEvents answers with the events of several addresses at once. A browser opens only six connections to a site in
// HTTP/1.1, so all its windows share one; see frontend/src/shared.ts.
func (ui *UI) shareEvents(c *fiber.Ctx) error {
	ui.headers(c)
	if err := incoming.CheckHead(c); err != nil {
		return ui.fail(c, err)
	}
	addresses := c.Context().QueryArgs().PeekMulti("of")
	if len(addresses) > maxUserStreams {
		return ui.fail(c, errTooManyPages)
	}
	feeds := make([]*feed, len(addresses))
	statuses := make([]int, len(addresses))
	for i, address := range addresses {
		feeds[i], statuses[i] = ui.feedOf(c, string(address))
	}
	ui.stream(c, func(to *stream) {
		// The client comes back for all where one feed has ended, and might go on.
		done, again := context.WithCancel(to.done)
		defer again()
		to.done = done
		var all sync.WaitGroup
		defer all.Wait()
		for i, f := range feeds {
			if f == nil {
				f = &feed{to: to, of: strconv.Itoa(i)}
				_ = f.event("refused", "", strconv.AppendInt(nil, int64(statuses[i]), 10)) // or the feeds notice
				continue
			}
			f.to, f.of = to, strconv.Itoa(i)
			all.Go(func() {
				if !f.run() {
					again()
				}
			})
		}
	})
	return nil
}

// feedOf asks the address's own handler for its feed, so that it decides who may have it. Where there is none, the
// status says why.
func (ui *UI) feedOf(c *fiber.Ctx, address string) (f *feed, status int) {
	if !strings.HasPrefix(address, followPrefix+"/") && !strings.HasPrefix(address, eventsPrefix) {
		return nil, fiber.StatusNotFound
	}
	ask := new(fasthttp.RequestCtx)
	ask.Init2(c.Context().Conn(), nil, false)
	c.Request().Header.CopyTo(&ask.Request.Header)
	ask.Request.SetRequestURI(address)
	ask.SetUserValue(sharedKey{}, &f)
	c.App().Handler()(ask)
	return f, ask.Response.StatusCode()
}

var errTooManyPages = fault.New(fault.TooMany, "You have too many Kiosc pages open. Close some tabs and try again.")
