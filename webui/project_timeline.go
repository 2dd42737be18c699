package webui

import (
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service/timeline"
)

func (ui *UI) registerTimeline(app *fiber.App) {
	app.Get("/timeline/site", ui.page(ui.siteTimeline))
	app.Get("/timeline/:project", ui.page(ui.timeline))
}

// eventRow is an event as the list shows it.
type eventRow struct {
	Time                      when
	User, FullName, Via, Name string
	Parts                     []eventPart
	Status                    msg.Text
	Color                     string
	Extra                     []string
	Later                     []laterRow // how it went on
	Classified                bool
}

// laterRow is something that an event led to.
type laterRow struct {
	Time  when
	Parts []eventPart
	// Detail is more of it, in English.
	Detail msg.Text
}

// eventPart is a piece of an event's description; Href is empty for plain text.
type eventPart struct{ Text, Href string }

type timelinePage struct {
	frame
	Project *projectHead // nil for the whole site
	Rows    []eventRow
	Filter  []field
	Action  string
	OfOne   bool   // shows only what is about one object
	Older   string // address of the next part; empty at the end
}

var timelineTemplate = parse("timeline.html", "events.html")

// Render writes the page.
func (p timelinePage) Render(w io.Writer) error { return timelineTemplate.Execute(w, p) }

// objectPages are where the objects of events can be seen.
var objectPages = map[string]string{"Container": "/containers/detail/", "Project": "/project/"}

// statusColors are those of an event's status.
var statusColors = map[state.EventStatus]string{state.EventOK: "success", state.EventFailed: "danger",
	state.EventSubmit: "primary",
	state.EventCancel: "secondary", state.EventInfo: "secondary"}

func (ui *UI) timeline(v *request) error {
	view, err := ui.viewedFor(v, auth.ViewTimeline)
	if err != nil {
		return err
	}
	head := headOf(view)
	return ui.showTimeline(v, view.ID, timelinePage{
		frame:   ui.frame(v, msg.New("Timeline of %s", view.Title)),
		Project: &head,
		Action:  "/timeline/" + view.ID,
	})
}

func (ui *UI) siteTimeline(v *request) error {
	return ui.showTimeline(v, "", timelinePage{frame: ui.adminFrame(v, "timeline").frame, Action: "/timeline/site"})
}

func (ui *UI) showTimeline(v *request, project string, p timelinePage) error {
	p.Filter = []field{{Name: "find", Label: "User, app or action", Value: v.Query("find")},
		{
			Name:  "status",
			Label: "Status",
			Value: v.Query("status"),
			Kind:  "select",
			Options: []option{{"", "any"}, {"OK", "OK"}, {"FAILED", "FAILED"},
				{"SUBMIT", "SUBMIT"}, {"CANCEL", "CANCEL"}, {"INFO", "INFO"}},
		},
		{Name: "from", Label: "From", Value: v.Query("from"), Kind: "date"},
		{Name: "to", Label: "To", Value: v.Query("to"), Kind: "date"},
		{Name: "object", Value: v.Query("object"), Kind: "hidden"},
		{Name: "zone", Value: v.Query("zone"), Kind: "hidden"}} // of the browser, whose script fills it in
	filter, zone, err := ui.timelineFilter(v)
	if err != nil {
		return err
	}
	p.OfOne = filter.Object != ""
	if v.Query("format") == "csv" {
		return ui.downloadTimeline(v, project, filter, zone)
	}
	events, err := ui.svc.Timeline.List(v.Actor, project, filter)
	if err != nil {
		return err
	}
	for _, e := range events {
		p.Rows = append(p.Rows, ui.eventRow(p.Language, e))
	}
	if len(events) == timeline.DefaultEvents {
		query := fiber.AcquireArgs()
		defer fiber.ReleaseArgs(query)
		for _, f := range p.Filter {
			if f.Value != "" {
				query.Set(f.Name, f.Value)
			}
		}
		query.Set("before", strconv.FormatUint(events[len(events)-1].Number, 10))
		p.Older = p.Action + "?" + query.String()
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// timelineFilter reads which events somebody wants, and the zone in which their days are.
func (ui *UI) timelineFilter(v *request) (f timeline.Filter, zone *time.Location, err error) {
	f = timeline.Filter{Text: v.Query("find"), Status: state.EventStatus(v.Query("status")), Object: v.Query("object")}
	if l := languageOf(v.Ctx); l != locale.English {
		f.Shown = func(e *state.Event) string { return eventText(l, e) }
	}
	f.Before, _ = strconv.ParseUint(v.Query("before"), 10, 64)
	zone = ui.opts.Zone
	if name := v.Query("zone"); name != "" {
		if known, err := time.LoadLocation(name); err == nil {
			zone = known
		}
	}
	for name, at := range map[string]*time.Time{"from": &f.From, "to": &f.Until} {
		if day := v.Query(name); day != "" {
			if *at, err = time.ParseInLocation(time.DateOnly, day, zone); err != nil {
				return f, zone, fault.New(fault.Invalid, "Enter a date such as 2026-01-31.")
			}
		}
	}
	if !f.Until.IsZero() {
		f.Until = f.Until.AddDate(0, 0, 1) // the last day is within
	}
	return f, zone, nil
}

func (ui *UI) eventRow(l locale.Language, e timeline.Event) eventRow {
	row := eventRow{
		Time:       ui.moment(e.Time),
		User:       e.User,
		FullName:   e.FullName,
		Via:        e.Via,
		Name:       e.Name,
		Status:     msg.Enum(e.Outcome()),
		Color:      statusColors[e.Outcome()],
		Classified: e.Classified,
		Parts:      eventParts(l, &e.Event),
	}
	for _, later := range e.Later {
		row.Later = append(row.Later,
			laterRow{ui.moment(later.Time), eventParts(l, &later), msg.Stored(later.Extra["detail"], later.DetailMsg)})
	}
	row.Extra = extraTexts(&e.Event)
	return row
}

// eventParts are what an event says in a language. Only its description is translated, where objects have no names yet:
// what people have called them stays.
func eventParts(l locale.Language, e *state.Event) (parts []eventPart) {
	text := msg.Stored(e.Description, e.DescriptionMsg).Render(braceEscaper{l.Renderer()})
	for text != "" {
		open := strings.IndexByte(text, '{')
		end := strings.IndexByte(text, '}')
		if open < 0 || end < open {
			break
		}
		parts = append(parts, eventPart{Text: restoreBraces.Replace(text[:open])}, partOf(e, text[open+1:end]))
		text = text[end+1:]
	}
	return append(parts, eventPart{Text: restoreBraces.Replace(text)})
}

// braceEscaper prevents braces in a user's value from being read as the label of an object.
type braceEscaper struct{ msg.Renderer }

func (braceEscaper) Verbatim(text string) string { return escapeBraces.Replace(text) }

// Stored text is valid UTF-8, so it never contains these bytes.
var (
	escapeBraces  = strings.NewReplacer("{", "\xfe", "}", "\xff")
	restoreBraces = strings.NewReplacer("\xfe", "{", "\xff", "}")
)

// eventText is what eventParts say.
func eventText(l locale.Language, e *state.Event) string {
	var text strings.Builder
	for _, part := range eventParts(l, e) {
		text.WriteString(part.Text)
	}
	return text.String()
}

func laterText(e *state.Event) string {
	if detail := e.Extra["detail"]; detail != "" {
		return e.Sentence() + ": " + detail
	}
	return e.Sentence()
}

func extraTexts(e *state.Event) (texts []string) {
	for _, k := range slices.Sorted(maps.Keys(e.Extra)) {
		if e.Extra[k] != "" {
			texts = append(texts, k+": "+e.Extra[k])
		}
	}
	return texts
}

func partOf(e *state.Event, label string) eventPart {
	for _, o := range e.Objects {
		if o.Label == label {
			part := eventPart{Text: o.Name}
			if page, ok := objectPages[o.Model]; ok {
				part.Href = page + o.ID
			}
			return part
		}
	}
	return eventPart{Text: label}
}
