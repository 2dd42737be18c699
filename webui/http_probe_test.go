package webui

import (
	"bufio"
	"bytes"
	"net"
	"testing"
	"time"

	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"
	"github.com/valyala/fasthttp"

	"kiosc/cluster/fault"
)

// Probe steps through a page's feed without its timers.
type Probe struct {
	feed    *feed
	sent    bytes.Buffer
	refusal error
}

// Probe opens the feed at a URL with one session and continues it with another, whose user may have no access yet.
func (ui *UI) Probe(t *testing.T, app *fiber.App, url, opener, session string) *Probe {
	var p Probe
	var request fasthttp.RequestCtx
	request.Init(&fasthttp.Request{}, nil, nil)
	request.Request.SetRequestURI(url)
	request.Request.Header.SetCookie(SessionCookie, opener)
	request.SetUserValue(sharedKey{}, &p.feed)
	app.Handler()(&request)
	require.NotNil(t, p.feed, "%s: status %d", url, request.Response.StatusCode())
	f := p.feed
	f.leave()
	conn, _ := net.Pipe() // only takes deadlines
	f.session, f.to = session, &stream{conn: conn, out: bufio.NewWriter(&p.sent)}
	f.watch = ui.svc.Apps.WatchPage(f.source.subject())
	t.Cleanup(f.watch.Stop)
	f.watch.Wake()
	p.Step()
	return &p
}

// Step reports whether the page was woken since the last step, and what it would send if it were drawn now.
func (p *Probe) Step() (woken bool, change string) {
	f := p.feed
	select {
	case <-f.watch.Changed():
		woken = true
	default:
	}
	if s, ok := f.source.(*containerSource); ok {
		s.blocked.read = time.Time{}
	}
	p.sent.Reset()
	actor, err := f.ui.svc.People.Visitor(f.session)
	switch {
	case err != nil:
	case woken:
		f.actor = actor
		err = f.send()
	default: // keeps the topics, as a page does that is not woken
		f.actor = actor
		_, err = f.source.send(f)
	}
	before := p.refusal
	if p.refusal = err; (before == nil) != (err == nil) {
		return woken, "access changed: " + string(fault.CodeOf(err))
	}
	return woken, p.sent.String()
}

func TestRedrawBudget_SpacesOutRedraws(t *testing.T) {
	var b redrawBudget
	now, cost := time.Now(), 30*time.Millisecond
	for i := range 100 {
		require.Equal(t, time.Duration(i)*redrawShare*cost, b.reserve(now, cost))
	}
	now = now.Add(time.Hour)
	require.Zero(t, b.reserve(now, time.Hour), "unused time is not owed")
	require.Equal(t, redrawShare*maxRedrawCost, b.reserve(now, cost), "after a stalled redraw")
}
