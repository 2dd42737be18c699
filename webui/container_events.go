package webui

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

const (
	// pollProgress is how often the step of an action is looked at; it isn't in the state, so nothing wakes for it.
	pollProgress = 500 * time.Millisecond
	// gatherLog bounds how often a stream sends, so that a chatty app's lines go out in few pieces.
	gatherLog = 50 * time.Millisecond

	// An event has at most so many log lines, and ends after the line that reaches so many bytes.
	pieceLines = 500
	pieceBytes = 64 << 10
)

// eventsPrefix begins the address of a container's events.
const eventsPrefix = "/containers/ajax/events/"

func (ui *UI) registerEvents(app *fiber.App) {
	app.Get("/events", ui.shareEvents)
	app.Get(eventsPrefix+":container", byLink(ui.data(ui.events)))
}

// logCursor is how far a stream has sent a container's log: all before a place of the store, and some lines after it.
type logCursor struct {
	at   uint64
	sent int
}

// parseLogCursor reads "at" or "at.sent", as the page and Last-Event-ID have it.
func parseLogCursor(text string) (p logCursor, ok bool) {
	at, sent, _ := strings.Cut(text, ".")
	n, err := strconv.ParseUint(at, 10, 64)
	if err != nil {
		return p, false
	}
	p.at = n
	if m, err := strconv.Atoi(sent); err == nil && m > 0 {
		p.sent = m
	}
	return p, true
}

func (ui *UI) events(v *request) error {
	get := ui.container
	if asVisitor(v) {
		get = ui.visited
	}
	view, err := get(v)
	if err != nil {
		return err
	}
	filter := logFilter(v.Ctx)
	if err := filter.Validate(); err != nil {
		return err
	}
	s := &containerSource{ui: ui, container: view.ID, project: view.Project, filter: filter, show: ui.svc.Apps.Container}
	if s.stateOnly = asVisitor(v); s.stateOnly {
		s.container, s.show = view.Container.ID, ui.svc.Apps.Visited
		return ui.follow(v, s)
	}
	if s.noLog = v.Query("log") == "false"; s.noLog {
		return ui.follow(v, s)
	}
	var known bool
	if s.place, known = parseLogCursor(v.Get("Last-Event-ID")); !known {
		s.place, known = parseLogCursor(v.Query("place"))
	}
	if !known && view.Rights[auth.ViewLogs] {
		if _, s.place.at, err = ui.svc.Apps.Logs(v.Actor, view.ID, apps.LogFilter{}, 0); err != nil {
			return err
		}
	}
	return ui.follow(v, s)
}

// containerSource sends a container's state, and its log to those who may see it.
type containerSource struct {
	ui        *UI
	container string
	project   string
	filter    apps.LogFilter
	// show is how the container is looked at.
	show func(auth.Actor, string) (apps.ContainerView, error)
	// stateOnly is for the loading page, and noLog for the tabs without a log. Both leave the log out.
	stateOnly, noLog bool
	place            logCursor
	blocked          liveBlocked
	operations       liveOperations
	state            []byte // the last sent one
	awaited          bool   // the loading page opens the app with one of the next changes
}

func (s *containerSource) subject() apps.Subject {
	log := !s.stateOnly && !s.noLog
	return apps.Subject{Container: s.container, Log: log, Blocked: log}
}

func (s *containerSource) gather(*feed) time.Duration {
	if s.awaited {
		return 0
	}
	return gatherLog
}

func (s *containerSource) send(f *feed) (again time.Duration, err error) {
	view, err := s.show(f.actor, s.container)
	if err != nil {
		return 0, err
	}
	s.awaited = s.stateOnly && (view.Status().Pending() || view.Rollout.Starting || view.Status().Silent)
	more, wait, blocked := false, time.Duration(0), ""
	if view.Rights[auth.ViewLogs] && !s.stateOnly && !s.noLog {
		if more, err = s.sendLog(f); err != nil {
			return 0, err
		}
		if wait, err = s.blocked.refresh(f, view); err != nil {
			return 0, err
		}
		blocked = s.blocked.html
	}
	shown, err := s.ui.detailState(f.language, f.actor, view, s.stateOnly)
	if err != nil {
		return 0, err
	}
	if !s.stateOnly {
		soon, err := s.operations.refresh(f, view.Container.ID)
		if err != nil {
			return 0, err
		}
		wait = cmp.Or(soon, wait) // both are checked again then
	}
	shown.Blocked, shown.Operations = blocked, s.operations.html
	now, err := json.Marshal(shown)
	if err != nil {
		return 0, fmt.Errorf("encoding a state: %w", err)
	}
	if !bytes.Equal(now, s.state) {
		s.state = now
		if err := f.event("state", "", now); err != nil {
			return 0, err
		}
	}
	switch {
	case more:
		return 0, nil
	case view.Status().Pending():
		return pollProgress, nil
	}
	return cmp.Or(wait, f.ui.pace.heartbeat), nil // alerts also depend on the time and on the hosts' capacity
}

// sendLog sends the log lines after the place, in pieces.
func (s *containerSource) sendLog(f *feed) (more bool, err error) {
	entries, next, more, err := s.ui.svc.Apps.LogsSince(f.actor, s.container, s.filter, s.place.at)
	if err != nil {
		return false, err
	}
	total := len(entries)
	entries = entries[min(s.place.sent, total):]
	for len(entries) > 0 {
		n, size := 0, 0
		for n < len(entries) && n < pieceLines && size < pieceBytes {
			size += len(entries[n].Text)
			n++
		}
		piece, err := jsonOfHTML(s.ui.logLines(entries[:n], s.filter.Text, time.Time{}))
		if err != nil {
			return false, fmt.Errorf("encoding log lines: %w", err)
		}
		entries = entries[n:]
		s.place.sent = total - len(entries)
		id := fmt.Sprintf("%d.%d", s.place.at, s.place.sent)
		if len(entries) == 0 {
			id = strconv.FormatUint(next, 10)
		}
		if err := f.event("log", id, piece); err != nil {
			return false, err
		}
	}
	s.place = logCursor{at: next}
	return more, nil
}

// ended tells the client that the container is gone, if that is why. NotFound alone may also mean that the role is
// lost.
func (s *containerSource) ended(f *feed, err error) (told bool) {
	if fault.CodeOf(err) != fault.NotFound {
		return false
	}
	if _, err := s.ui.svc.Projects.Get(f.actor, s.project); err != nil {
		return false
	}
	_ = f.event("deleted", "", []byte("{}")) // the stream ends in either case
	return true
}
