package webui

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

const statisticsPath = "/containers/statistics/"

func (ui *UI) registerStatistics(app *fiber.App) {
	app.Get(statisticsPath+":container", ui.page(ui.showStatistics))
	app.Get(rankingPath, ui.page(ui.showRanking))
}

// periods are the lengths, in days, that pages offer.
var periods = []int{7, apps.DefaultPeriod, 90, 365}

func periodLabel(days int) msg.Text { return msg.New("Last %d days", days) }

// coverageNotice explains that statistics which start on the day since lack a part of the period that starts on from.
func coverageNotice(since, from string) msg.Text {
	switch {
	case since == "":
		return "This site has not counted any visits yet."
	case since > from:
		return msg.New("This site's statistics start on %s, so they cover only a part of this period.", since)
	}
	return ""
}

// statisticsPage is the Statistics tab.
type statisticsPage struct {
	appFrame
	From, To, Zone string
	Periods        []appTab
	// Problem is why the requested period was replaced by the default one.
	Problem, Notice msg.Text
	Download        string
	// Own has its newest day first.
	Own      client.StatisticsSeries
	Versions []client.StatisticsSeries
	Chart    visitChart
}

var statisticsTemplate = parse("detail_frame.html", "detail_statistics.html")

// Render writes the page.
func (p statisticsPage) Render(w io.Writer) error { return statisticsTemplate.Execute(w, p) }

func (ui *UI) showStatistics(v *request) error {
	view, err := ui.codeOwner(v)
	if err != nil {
		return err
	}
	var p statisticsPage
	status, download := fiber.StatusOK, v.Query("format") == "csv"
	s, err := ui.svc.Apps.Statistics(v.Actor, view.ID, v.Query("from"), v.Query("to"))
	if wrong, ok := errors.AsType[*fault.Error](err); ok && wrong.Code == fault.Invalid {
		status, download, p.Problem = fiber.StatusBadRequest, false, wrong.Sentence()
		s, err = ui.svc.Apps.Statistics(v.Actor, view.ID, "", "")
	}
	if err != nil {
		return err
	}
	if download {
		return sendCSV(v, "visits-"+s.From+"-to-"+s.To+".csv", s.Rows())
	}
	if p.appFrame, err = ui.appFrame(v, view, statisticsPath); err != nil {
		return err
	}
	p.From, p.To, p.Zone, p.Own, p.Versions = s.From, s.To, s.TimeZone, s.Series[0], s.Series[1:]
	p.Download = p.Here + "?" + url.Values{"from": {s.From}, "to": {s.To}, "format": {"csv"}}.Encode()
	for _, days := range periods {
		from := apps.FirstOfLast(days)
		current := s.From == from && s.To == apps.FirstOfLast(1)
		p.Periods = append(p.Periods, appTab{Label: periodLabel(days), Href: p.Here + "?from=" + from, Here: current})
	}
	if s.CountedSince != nil {
		p.Notice = coverageNotice(*s.CountedSince, s.From)
	}
	p.Chart = drawVisits(s.From, s.To, p.Own.Days)
	slices.Reverse(p.Own.Days)
	return render(v.Ctx, status, p)
}

// visitChart has two SVG paths with a bar for each day. A day is ten units wide, and a visit one unit high.
type visitChart struct {
	Width int
	// Top is even, so that Middle is a whole number.
	Top, Middle   int
	Visits, Users string
}

func drawVisits(from, to string, days []client.StatisticsDay) visitChart {
	left := func(day string) int {
		first, _ := time.Parse(time.DateOnly, from) // the service has validated both
		at, _ := time.Parse(time.DateOnly, day)
		return 10 * int(at.Sub(first)/(24*time.Hour))
	}
	c := visitChart{Width: left(to) + 10, Middle: 1}
	for _, d := range days {
		c.Middle = max(c.Middle, (d.Visits+1)/2)
	}
	c.Top = 2 * c.Middle
	var visits, users strings.Builder
	for _, d := range days {
		fmt.Fprintf(&visits, "M%d %dv-%dh8V%[2]dz", left(d.Date)+1, c.Top, d.Visits)
		if d.Users > 0 {
			fmt.Fprintf(&users, "M%d %dv-%dh4V%[2]dz", left(d.Date)+3, c.Top, d.Users)
		}
	}
	c.Visits, c.Users = visits.String(), users.String()
	return c
}
