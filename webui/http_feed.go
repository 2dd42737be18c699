package webui

import (
	"errors"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/limiter"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service/apps"
)

const (
	// heartbeat is how often an idle stream sends a comment, so that proxies keep it and a client that has gone is
	// noticed.
	heartbeat = 15 * time.Second
	// recheck is how often at most a stream looks whether its session still stands, unless it hears that one has ended.
	recheck = 5 * time.Second
	// writeWait bounds how long a client may not read. It is longer than heartbeat, before which it is renewed.
	writeWait = 40 * time.Second

	// maxStreams bounds the event streams of this process, and of one user in it: each costs two goroutines.
	maxStreams     = 2700
	maxUserStreams = 100
)

// pace has the intervals of event streams, which tests shorten.
type pace struct{ heartbeat, recheck time.Duration }

// source is what a feed sends.
type source interface {
	// subject decides which changes wake the feed.
	subject() apps.Subject
	// gather is how long a feed waits after a change, so that what comes at once goes out together.
	gather(f *feed) time.Duration
	// send sends what is new. It is called again after a change, and after the time again in any case.
	send(f *feed) (again time.Duration, err error)
	// ended sends why the feed ends with an error, where the source knows better than the feed.
	ended(f *feed, err error) (told bool)
}

// feed sends what a source has to an event stream. It lives longer than its handler and keeps nothing of the request.
type feed struct {
	ui      *UI
	source  source
	actor   auth.Actor
	session string
	checked time.Time
	// language is that of the page.
	language locale.Language
	leave    func() // releases the slot in UI.streams

	watch *apps.PageWatch
	// due is when the source sends next if the feed is gathering changes, and otherwise when it starts to gather.
	due       time.Time
	gathering bool

	to *stream
	of string // the number that its events have where several feeds share the stream; else empty
}

// follow answers a request with a feed. HEAD tells whether there would be one, which a browser doesn't tell its
// scripts.
func (ui *UI) follow(v *request, from source) error {
	if v.Method() == fiber.MethodHead {
		return v.SendStatus(fiber.StatusNoContent)
	}
	leave, err := ui.streams.Try(v.Actor.User.ID)
	if errors.Is(err, limiter.ErrKey) {
		return errTooManyPages
	} else if err != nil {
		return fault.New(fault.Unavailable, "The site has reached its limit of open pages. Try again later.")
	}
	f := &feed{ui: ui, source: from, actor: v.Actor, session: v.Session, language: languageOf(v.Ctx), leave: leave}
	if shared, ok := v.Locals(sharedKey{}).(**feed); ok {
		*shared = f
		return nil
	}
	ui.stream(v.Ctx, func(to *stream) {
		f.to = to
		f.run()
	})
	return nil
}

// run sends until the client goes, the session or the role ends, or there is nothing to follow any more. It reports
// whether the client was told that this is for good.
func (f *feed) run() (told bool) {
	defer f.leave()
	f.watch = f.ui.svc.Apps.WatchPage(f.source.subject())
	defer f.watch.Stop()
	account, stopAccount := f.ui.svc.People.WatchAccount(f.actor.User.ID)
	defer stopAccount()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	if f.to.send(": hello\n\n") != nil {
		return false
	}
	// The account may have changed between the request and the watch.
	f.checked, f.gathering = time.Time{}, true
	for {
		again, err := f.turn()
		if err != nil {
			return f.end(err)
		}
		timer.Reset(again)
		changed := f.watch.Changed()
		if f.gathering {
			changed = nil
		}
		select {
		case <-changed:
			f.gather()
		case <-account:
			f.checked = time.Time{}
			f.gather()
		case <-timer.C:
		case <-f.to.done.Done():
			return false
		}
	}
}

// gather schedules the next send, unless one is scheduled.
func (f *feed) gather() {
	if !f.gathering {
		f.gathering, f.due = true, time.Now().Add(f.source.gather(f))
	}
}

// turn does what is due, and returns the time until the next turn. A heartbeat checks the session, but draws nothing.
func (f *feed) turn() (again time.Duration, err error) {
	if time.Since(f.checked) >= f.ui.pace.recheck {
		actor, err := f.ui.svc.People.Visitor(f.session)
		if err != nil {
			return 0, err
		}
		actor.Address = f.actor.Address
		f.actor, f.checked = actor, time.Now()
	}
	switch {
	case time.Now().Before(f.due):
	case f.gathering:
		if err := f.send(); err != nil {
			return 0, err
		}
	default:
		f.gather()
	}
	idle := f.ui.pace.heartbeat - f.to.silence()
	if idle <= 0 {
		err, idle = f.to.send(": still here\n\n"), f.ui.pace.heartbeat
	}
	return min(time.Until(f.due), idle), err
}

func (f *feed) send() error {
	select {
	case <-f.watch.Changed(): // this send includes the change
	default:
	}
	if err := f.watch.Follow(f.actor); err != nil {
		return err
	}
	again, err := f.source.send(f)
	f.gathering, f.due = again == 0, time.Now().Add(again)
	return err
}

// end tells the client why there is no more, if it is for good. Else the browser comes back by itself.
func (f *feed) end(err error) (told bool) {
	if f.source.ended(f, err) {
		return true
	}
	switch fault.CodeOf(err) {
	case fault.Unauthenticated:
		return f.event("ended", "", []byte("401")) == nil
	case fault.NotFound, fault.Forbidden:
		return f.event("ended", "", []byte("403")) == nil
	}
	return false
}

// event sends an event, whose data is JSON. id is how far the client has come with it; empty to leave that.
func (f *feed) event(name, id string, data []byte) error {
	if f.of != "" {
		return f.to.send("data: {\"of\":%s,\"event\":%q,\"id\":%q,\"data\":%s}\n\n", f.of, name, id, data)
	}
	if id != "" {
		id = "id: " + id + "\n"
	}
	return f.to.send("%sevent: %s\ndata: %s\n\n", id, name, data)
}
