package webui

import (
	"io"
	"math"
	"strconv"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/notices"
)

const (
	announcementsPath = "/kioscadmin/overview/announcements"
	announcementPath  = "/kioscadmin/announcement/"
)

func (ui *UI) registerAnnouncements(app *fiber.App) {
	app.Get(announcementsPath, ui.page(ui.announcements))
	for _, path := range []string{announcementPath + "create", announcementPath + "update/:announcement"} {
		app.Get(path, ui.page(ui.showAnnouncement))
		app.Post(path, ui.page(ui.announce))
	}
	app.Post(announcementPath+"delete/:announcement", ui.page(ui.deleteAnnouncement))
	app.Post(notices.Page+"dismiss/:announcement", ui.page(ui.dismiss))
}

// announcementRow is an announcement in the list.
type announcementRow struct {
	client.Announcement
	Ends, Written when
}

type announcementsPage struct {
	adminFrame
	Rows []announcementRow
}

var announcementsTemplate = parse("admin_announcements.html", "admin.html")

// Render writes the page.
func (p announcementsPage) Render(w io.Writer) error { return announcementsTemplate.Execute(w, p) }

func (ui *UI) announcements(v *request) error {
	all, err := ui.svc.Notices.Announcements(v.Actor)
	if err != nil {
		return err
	}
	p := announcementsPage{adminFrame: ui.adminFrame(v, "announcements")}
	for _, one := range all {
		row := announcementRow{Announcement: one, Written: ui.date(one.Modified)}
		if one.Expires != nil {
			row.Ends = ui.date(*one.Expires)
		}
		p.Rows = append(p.Rows, row)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// announcementForm is the form for a new announcement, or for that of the address.
func (ui *UI) announcementForm(v *request) (p formPage, id string, err error) {
	if !v.Actor.Administers() {
		return p, "", auth.ErrNotAdmin
	}
	id = v.Params("announcement")
	old, days, title, submit := client.Announcement{}, "", msg.Text("Create announcement"), msg.Text("Publish")
	if id != "" {
		old, err = ui.svc.Notices.Announcement(v.Actor, id)
		title, submit = "Edit announcement", "Save"
	}
	if old.Expires != nil {
		days = strconv.Itoa(int(math.Ceil(time.Until(*old.Expires).Hours() / 24)))
	}
	p = formPage{
		frame:  ui.frame(v, title),
		Trail:  []crumb{{"Announcements", announcementsPath}},
		Action: v.Path(),
		Submit: submit,
		Cancel: announcementsPath,
		Fields: []field{
			{Name: "message", Label: "Message", Kind: "area", Value: old.Message, Required: true, Rows: 3,
				Help: "Shown on every page until the user dismisses it."},
			{Name: "days", Label: "Duration, in days", Kind: "number", Value: days,
				Help: "Leave empty to show it until you remove it."},
			{Name: "public", Label: "Also show it to users who are not logged in", Kind: "check",
				Value: map[bool]string{true: "true"}[old.Public]},
			{Name: "mail", Label: "Also send it to all users by email", Kind: "check"},
		},
	}
	p.Sidebar = adminSidebar("announcements")
	return p, id, err
}

func (ui *UI) showAnnouncement(v *request) error {
	p, _, err := ui.announcementForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) announce(v *request) error {
	p, id, err := ui.announcementForm(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	in := client.AnnouncementInput{Message: p.value("message"), Public: p.value("public") != "",
		Mail: p.value("mail") != ""}
	if days := p.value("days"); days != "" {
		if in.Days, err = notation.Count(days, notation.Day); err != nil {
			in.Days = -1 // which is refused with the right words
		}
	}
	if _, err := ui.svc.Notices.Announce(v.UserContext(), v.Actor, id, in); err != nil {
		return p.refused(v.Ctx, err)
	}
	return v.Redirect(announcementsPath)
}

func (ui *UI) deleteAnnouncement(v *request) error {
	if err := ui.svc.Notices.RemoveAnnouncement(v.UserContext(), v.Actor, v.Params("announcement")); err != nil {
		return err
	}
	return v.Redirect(announcementsPath)
}

// dismiss no longer shows an announcement to the visitor, who stays on the same page.
func (ui *UI) dismiss(v *request) error {
	if err := ui.svc.Notices.Dismiss(v.UserContext(), v.Actor, v.Params("announcement")); err != nil {
		return err
	}
	return v.Redirect(ui.returnTo(v.Ctx))
}
