package webui

import (
	"cmp"
	"html/template"
	"io"
	"slices"
	"strconv"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/spec"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/files"
	"kiosc/manager/service/timeline"
)

// detailPage is the Overview tab.
type detailPage struct {
	appFrame
	Alerts      alerts
	Description string
	Face        face
	// Address is the app's URL, if the user may open it.
	Address     string
	About       []detailRow
	Storage     msg.Text
	Usage       usagePart
	CanViewLogs bool
	Log         template.HTML
	Lines       int
	Blocked     blockedList
	Events      []eventRow
	// Frozen is set for a published version.
	Frozen   *versionPart
	Packages packageList
}

var detailTemplate = parse("detail.html", "detail_frame.html", "problem.html", "usage.html", "events.html",
	"published_parts.html", "network_parts.html", "package_parts.html")

// Render writes the page.
func (p detailPage) Render(w io.Writer) error { return detailTemplate.Execute(w, p) }

// The overview shows recentLines of the log, and shownEvents among the project's last scannedEvents.
const (
	recentLines   = 12
	shownEvents   = 5
	scannedEvents = 1000
)

// logParameters belong to the Logs tab. Older links have them in the overview's URL.
var logParameters = []string{"at", "text", "source", "level", "log_lines"}

func (ui *UI) detail(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if view.Rights[auth.ViewLogs] && slices.ContainsFunc(logParameters, v.Request().URI().QueryArgs().Has) {
		return v.Redirect(logsPath + view.ID + "?" + rawQuery(v.Ctx))
	}
	p := detailPage{
		Description: view.Spec().Description,
		Face:        face{view.Container.ID, view.Spec().Title, view.Container.Picture},
		About:       ui.aboutRows(view),
		CanViewLogs: view.Rights[auth.ViewLogs],
		Storage:     storageNotice(view),
		Lines:       recentLines,
	}
	if p.appFrame, err = ui.appFrame(v, view, detailPath); err != nil {
		return err
	}
	if p.Alerts, err = ui.alertsOf(v.Actor, view); err != nil {
		return err
	}
	p.Alerts.Build = ui.buildWarnings(v.Actor, view)
	if p.Controls.CanOpen {
		p.Address = cmp.Or(ui.opts.Site, v.BaseURL()) + sharedPath(&view)
	}
	if view.Page().Version != nil {
		if err := cmp.Or(ui.withdrawal(v.Ctx, view.ID), ui.addVersion(v, &p)); err != nil {
			return err
		}
	}
	if view.Page().Version != nil && p.CanViewLogs {
		if p.Packages, err = ui.packageList(v, view.Container.ID, 0); err != nil {
			return err
		}
	}
	if p.Page.ShowsInternals {
		p.Usage = ui.usage(v, "container", view.ID, (*apps.Service).ContainerUsage)
	}
	if p.CanViewLogs {
		if err := ui.addActivity(v, &p, view); err != nil {
			return err
		}
		if p.Blocked, err = ui.blockedOf(v.Actor, view); err != nil {
			return err
		}
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// addActivity adds the last log lines, and the latest events, which can reveal as much as the log.
func (ui *UI) addActivity(v *request, p *detailPage, view apps.ContainerView) error {
	entries, cursor, err := ui.svc.Apps.Logs(v.Actor, view.ID, apps.LogFilter{Colours: true}, recentLines)
	p.Log, p.LogCursor, p.Feed = ui.logHTML(entries, apps.LogFilter{}), cursor, ""
	if err != nil || !view.Rights[auth.ViewTimeline] {
		return err
	}
	events, err := ui.svc.Timeline.List(v.Actor, view.Project, timeline.Filter{
		Object: p.App,
		Except: []string{apps.LogRead.Event, files.AppReadEvent}, // routine, and they would displace the changes
		Limit:  shownEvents,
		Scan:   scannedEvents,
	})
	for _, e := range events {
		p.Events = append(p.Events, ui.eventRow(p.Language, e))
	}
	return err
}

// imageOf marks a pushed image, so that nobody takes it for that of the registry in its name.
func imageOf(view *apps.ContainerView) msg.Text {
	if view.PushedImage {
		return msg.New("%s (pushed)", view.Spec().Image())
	}
	if view.Spec().Image() == spec.StaticImage {
		return "Built-in file server"
	}
	return msg.Verbatim(view.Spec().Image())
}

// aboutRows are what people look for on the page of a container.
func (ui *UI) aboutRows(view apps.ContainerView) []detailRow {
	rows := []detailRow{{Label: "Image", Value: imageOf(&view)}}
	if view.Page().ShowsDocker {
		rows = append(rows, detailRow{Label: "Host", Key: "node", Value: view.Location()})
	} else {
		rows = append(rows, detailRow{Label: "Instances", Value: view.Scaling()},
			detailRow{Label: "Running", Key: "instances", Value: view.Location()})
	}
	if view.Revision != 0 && view.Rights[auth.ViewLogs] {
		rows = append(rows, detailRow{Label: "Revision", Value: msg.Verbatim(strconv.FormatUint(view.Revision, 10)),
			Key: "revision", Href: revisionsPath + view.Container.ID})
	}
	rows = append(rows, detailRow{Label: "Last used", Time: ui.date(view.LastAccess), By: view.LastVisitor},
		detailRow{Label: "Modified", Time: ui.date(view.Container.ModifiedAt)})
	if t := view.From; t != nil {
		rows = append(rows, detailRow{Label: "Template", Value: msg.Verbatim(t.Title), Href: templateURL(t, "detail")})
	}
	return rows
}
