package webui

import (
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

// logTime reads the time around which lines are wanted: as somebody has entered it, in the zone of the log's times, or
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
	if at := logTime(v.Query("at"), ui.opts.Zone); !at.IsZero() {
		s.filter.At, s.At = at, at.In(ui.opts.Zone).Format(inputTime)
	}
	s.Text = s.filter.Text
	levels := []choice{{"", "All levels", false}, {"warning", "Warnings and errors", false}, {"error", "Errors", false}}
	if v.Actor.User.Superuser {
		levels = []choice{{"", "All levels", false}, {"info", "Without debug", false},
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
	switch n := view.LeftOutLines; n {
	case 0:
	case 1:
		s.LeftOut = "One line was left out, because the container wrote too much at once."
	default:
		s.LeftOut = msg.New("%d lines were left out, because the container wrote too much at once.", n)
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
