package webui

import (
	"io"
	"net/url"
	"slices"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/manager/service/apps"
)

const rankingPath = "/kioscadmin/overview/statistics"

// rankingPage lists the site's most used or unused apps.
type rankingPage struct {
	adminFrame
	Unused         bool
	From           string
	Lists, Periods []appTab
	Notice         msg.Text
	Rows           []rankRow
	Pager          pager
}

type rankRow struct {
	apps.Rank
	Used, Created when
}

var rankingTemplate = parse("admin_statistics.html", "admin.html")

// Render writes the page.
func (p rankingPage) Render(w io.Writer) error { return rankingTemplate.Execute(w, p) }

func (ui *UI) showRanking(v *request) error {
	days := v.QueryInt("days")
	if !slices.Contains(periods, days) {
		days = apps.DefaultPeriod
	}
	p := rankingPage{adminFrame: ui.adminFrame(v, "statistics"), Unused: v.QueryBool("unused")}
	query := func(days int, unused bool) url.Values {
		return url.Values{"days": {strconv.Itoa(days)}, "unused": {strconv.FormatBool(unused)}}
	}
	link := func(label msg.Text, d int, unused bool) appTab {
		href := rankingPath + "?" + query(d, unused).Encode()
		return appTab{Label: label, Href: href, Here: d == days && unused == p.Unused}
	}
	p.Lists = []appTab{link("Most used", days, false), link("Unused", days, true)}
	for _, d := range periods {
		p.Periods = append(p.Periods, link(periodLabel(d), d, p.Unused))
	}
	q := queryOf(v).findingBy("Project or title")
	q.keep = query(days, p.Unused)
	ranking, err := ui.svc.Apps.Ranking(v.Actor, days, p.Unused, func(all []apps.Rank) (page []apps.Rank) {
		page, p.Pager = pageOf(q, rankingPath, all, func(r apps.Rank) []string {
			return []string{r.ProjectTitle, r.Title}
		})
		return page
	})
	if err != nil {
		return err
	}
	p.From, p.Notice = ranking.From, coverageNotice(ranking.CountedSince, ranking.From)
	for _, r := range ranking.Ranks {
		p.Rows = append(p.Rows, rankRow{Rank: r, Used: ui.date(r.LastUsed), Created: ui.date(r.CreatedAt)})
	}
	return render(v.Ctx, fiber.StatusOK, p)
}
