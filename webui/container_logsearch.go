package webui

import (
	"html/template"
	"io"
	"net/url"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// choice is one of several.
type choice struct {
	Value  string
	Label  msg.Text
	Chosen bool
}

// logSearch is what the details show of a log, and how that is chosen.
type logSearch struct {
	filter  apps.LogFilter
	Text    string
	Sources []choice
	Levels  []choice
	// Query is the choice for the events and the downloads; empty for everything.
	Query string
	// LeftOut says how many lines the log doesn't have; empty for none.
	LeftOut msg.Text
	// At is the time around which the lines are, as a form has it; empty for the end of the log.
	At string
	// Instant is At in RFC 3339, from which the script fills the field in the user's zone.
	Instant string
}

// logsPage is the Logs tab.
type logsPage struct {
	appFrame
	Log     template.HTML
	Zone    string // of the times, until the script replaces them
	Search  logSearch
	Lines   int
	Choices []int
	Blocked blockedList
}

var logsTemplate = parse("log.html", "detail_frame.html", "network_parts.html")

// Render writes the page.
func (p logsPage) Render(w io.Writer) error { return logsTemplate.Execute(w, p) }

// lineChoices are how many log lines the tab may show.
var lineChoices = []int{100, 500, apps.DefaultShownLines, 5000, apps.MaxShownLines}

func (ui *UI) logs(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		ui.noteDenial(v, apps.LogRead, err)
		return err
	}
	p := logsPage{
		Zone:    time.Now().In(ui.opts.Zone).Format("MST"),
		Search:  ui.searchOf(v, view),
		Lines:   shownLines(v.Ctx),
		Choices: lineChoices,
	}
	entries, cursor, err := ui.svc.Apps.Logs(v.Actor, view.ID, p.Search.filter, p.Lines)
	if err != nil {
		return err
	}
	if p.appFrame, err = ui.appFrame(v, view, logsPath); err != nil {
		return err
	}
	if p.Blocked, err = ui.blockedOf(v.Actor, view); err != nil {
		return err
	}
	p.Log, p.LogCursor, p.Feed = ui.logHTML(entries, p.Search.filter), cursor, p.Search.Query
	return render(v.Ctx, fiber.StatusOK, p)
}

// logFilter reads which lines somebody wants. A choice that isn't offered is refused by the service.
func logFilter(c *fiber.Ctx) (f apps.LogFilter) {
	f.Text, f.Least = c.Query("text"), state.Level(c.Query("level"))
	if source := c.Query("source"); source != "" {
		f.Sources = []state.Process{state.Process(source)}
	}
	f.Colours = f.Text == "" // else what was found is marked
	return f
}

// inputTime is how browsers send a day and time that was entered, which may be without seconds.
const inputTime = "2006-01-02T15:04:05"

// logTime reads the time around which lines are wanted: as somebody has entered it, in the zone of the form, or
// the exact one of a line, in nanoseconds. It is zero for none.
func logTime(text string, zone *time.Location) time.Time {
	if exact, err := strconv.ParseInt(text, 10, 64); err == nil {
		return time.Unix(0, exact)
	}
	if len(text) == len("2006-01-02T15:04") {
		text += ":00"
	}
	at, _ := time.ParseInLocation(inputTime, text, zone)
	return at
}

var sourceLabels = []choice{{"", "All sources", false}, {"task", "Task", false}, {"docker", "Docker", false},
	{"action", "Action", false},
	{"proxy", "Proxy", false}, {"object", "Object", false}}

func (ui *UI) searchOf(v *request, view apps.ContainerView) logSearch {
	s := logSearch{filter: logFilter(v.Ctx)}
	if at := logTime(v.Query("at"), ui.formZone(v)); !at.IsZero() {
		s.filter.At, s.At, s.Instant = at, at.In(ui.opts.Zone).Format(inputTime), at.UTC().Format(time.RFC3339)
	}
	s.Text = s.filter.Text
	levels := []choice{{"", "All levels", false}, {"warning", "Warnings and errors", false}, {"error", "Errors", false}}
	if v.Actor.User.Superuser {
		levels = []choice{{"", "All levels", false}, {"info", "Info and above", false},
			{"warning", "Warnings and errors", false}, {"error", "Errors", false}}
	}
	source := ""
	if len(s.filter.Sources) > 0 {
		source = string(s.filter.Sources[0])
	}
	s.Sources, s.Levels = chosen(sourceLabels, source), chosen(levels, string(s.filter.Least))
	query := url.Values{}
	for name, value := range map[string]string{"text": s.Text, "source": source, "level": string(s.filter.Least)} {
		if value != "" {
			query.Set(name, value)
		}
	}
	s.Query = query.Encode()
	if n := view.LeftOutLines; n > 0 {
		s.LeftOut = msg.Plural(int(n), "%d line was dropped because the app exceeded the log rate limit.",
			"%d lines were dropped because the app exceeded the log rate limit.")
	}
	return s
}

func chosen(from []choice, value string) []choice {
	all := append([]choice(nil), from...)
	for i := range all {
		all[i].Chosen = all[i].Value == value
	}
	return all
}
