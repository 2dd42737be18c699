package webui

import (
	"encoding/csv"
	"fmt"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/service/timeline"
)

// downloadTimeline sends the newest events that a filter finds as a table for spreadsheets.
func (ui *UI) downloadTimeline(v *request, project string, f timeline.Filter, zone *time.Location) error {
	f.Before, f.Limit = 0, timeline.MaxEvents
	events, err := ui.svc.Timeline.List(v.Actor, project, f)
	if err != nil {
		return err
	}
	v.Attachment("timeline.csv")
	v.Set(fiber.HeaderContentType, "text/csv; charset=utf-8")
	out := csv.NewWriter(v.Response().BodyWriter())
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
	for _, row := range rows {
		for i := range row {
			row[i] = harmless(row[i])
		}
	}
	if err := out.WriteAll(rows); err != nil {
		return fmt.Errorf("writing a table: %w", err)
	}
	return nil
}

// harmless keeps spreadsheets from taking a text for a formula, which could send on what else is in the table.
func harmless(cell string) string {
	if cell != "" && strings.ContainsRune("=+-@\t\r", rune(cell[0])) {
		return "'" + cell
	}
	return cell
}
