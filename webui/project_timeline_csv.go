package webui

import (
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/client"
	"kiosc/manager/service/timeline"
)

// downloadTimeline sends the newest events that a filter finds as a table for spreadsheets.
func (ui *UI) downloadTimeline(v *request, project string, f timeline.Filter, zone *time.Location) error {
	f.Before, f.Limit = 0, timeline.MaxEvents
	events, err := ui.svc.Timeline.List(v.Actor, project, f)
	if err != nil {
		return err
	}
	name := zone.String()
	if zone == time.Local {
		name = time.Now().Format("MST")
	}
	rows := [][]string{{"Time (" + name + ")", "User", "Name", "By", "Event", "What", "Status", "Later",
		"Details"}}
	for _, e := range events {
		var later []string
		for _, l := range e.Later {
			later = append(later, l.Time.In(zone).Format(time.DateTime)+" "+laterText(&l))
		}
		rows = append(rows, []string{e.Time.In(zone).Format(time.DateTime), e.User, e.FullName, e.Via, e.Name,
			e.Sentence(), string(e.Outcome()), strings.Join(later, "\n"), strings.Join(extraTexts(&e.Event), "\n")})
	}
	return sendCSV(v, "timeline.csv", rows)
}

// sendCSV sends rows as a download, with formulas disabled.
func sendCSV(v *request, name string, rows [][]string) error {
	v.Attachment(name)
	v.Set(fiber.HeaderContentType, "text/csv; charset=utf-8")
	return client.WriteCSV(v.Response().BodyWriter(), rows)
}
