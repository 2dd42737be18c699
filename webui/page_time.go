package webui

import (
	"fmt"
	"html/template"
	"strings"
	"time"
)

// when is a time as pages show it: in the site's zone, which the pages' script changes to the visitor's.
type when = template.HTML

// date is a time to the minute; "" for none.
func (ui *UI) date(t time.Time) when { return ui.when(t, "2006-01-02 15:04") }

// moment is a time to the second, where that matters.
func (ui *UI) moment(t time.Time) when { return ui.when(t, time.DateTime) }

// formZone is the zone of the times that a user has entered: the browser's, which time.ts adds to the form, or else the
// site's.
func (ui *UI) formZone(v *request) *time.Location {
	if name := v.Query("zone"); name != "" {
		if zone, err := time.LoadLocation(strings.Clone(name)); err == nil {
			return zone
		}
	}
	return ui.opts.Zone
}

func (ui *UI) when(t time.Time, layout string) when {
	if t.IsZero() {
		return ""
	}
	t = t.In(ui.opts.Zone)
	return when(fmt.Sprintf(`<time datetime="%s" title="%s">%s</time>`, t.UTC().Format(time.RFC3339),
		t.Format(time.DateTime+" MST"), t.Format(layout)))
}
