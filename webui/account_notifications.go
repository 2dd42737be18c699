package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/notices"
)

const mailsPath = notices.Page + "mails"

func (ui *UI) registerNotices(app *fiber.App) {
	app.Get(notices.Page, ui.page(ui.notices))
	app.Post(notices.Page+"read", ui.page(ui.readNotices))
	app.Post(notices.Page+"test", ui.page(ui.testNotice))
	for _, path := range []string{mailsPath, mailsPath + "/:project"} {
		app.Get(path, ui.page(ui.showMails))
		app.Post(path, ui.page(ui.setMails))
	}
}

// noticeRow is a notice in the list.
type noticeRow struct {
	notices.Received
	When when
}

type noticesPage struct {
	frame
	Notices []noticeRow
	// New are the ids of those that are unread, with blanks between.
	New string
	// Mails says how they are sent.
	Mails msg.Text
	// EmailProblem says why emails cannot arrive, if so.
	EmailProblem msg.Text
	CanTest      bool
}

var noticesTemplate = parse("notices.html")

// Render writes the page.
func (p noticesPage) Render(w io.Writer) error { return noticesTemplate.Execute(w, p) }

func (ui *UI) notices(v *request) error {
	list, err := ui.svc.Notices.List(v.Actor)
	if err != nil {
		return err
	}
	mails, err := ui.svc.Notices.Mails(v.Actor, "")
	if err != nil {
		return err
	}
	p := noticesPage{frame: ui.frame(v, "Notifications"), Mails: mailWays[0].Label, CanTest: v.Actor.Administers()}
	for _, way := range mailWays {
		if way.Value == string(mails) {
			p.Mails = way.Label
		}
	}
	if mails != state.MailsNever {
		if p.EmailProblem, err = ui.emailProblem(v); err != nil {
			return err
		}
	}
	var unread []string
	for _, n := range list {
		n.View = n.In(p.Language)
		p.Notices = append(p.Notices, noticeRow{n, ui.date(n.At)})
		if !n.Read {
			unread = append(unread, n.ID)
		}
	}
	p.New = strings.Join(unread, " ")
	return render(v.Ctx, fiber.StatusOK, p)
}

// readNotices marks those as read that the form names: what has come since stays new.
func (ui *UI) readNotices(v *request) error {
	ids := strings.Fields(v.FormValue("notice"))
	if err := ui.svc.Notices.MarkRead(v.UserContext(), v.Actor, ids); err != nil {
		return err
	}
	return v.Redirect(notices.Page)
}

func (ui *UI) testNotice(v *request) error {
	if err := ui.svc.Notices.Test(v.UserContext(), v.Actor); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "A test notification was created. It is also sent by email and to the webhook, " +
		"if they are configured."})
	return v.Redirect(notices.Page)
}

// mailWays are the ways to be sent notices; the first is the default.
var mailWays = []option{
	{string(state.MailsSoon), "within minutes"},
	{string(state.MailsDaily), "daily digest"},
	{string(state.MailsNever), "off"},
}

// mailsForm is the form for notices of all projects, or of that in the address.
func (ui *UI) mailsForm(v *request) (p formPage, project string, err error) {
	choice := field{Name: "mails", Label: "Email", Kind: "select", Options: mailWays}
	p = formPage{
		frame:  ui.frame(v, "Notification settings"),
		Trail:  []crumb{{"Notifications", notices.Page}},
		Text:   "Choose how often notifications are emailed to you. Each project can override this setting.",
		Action: mailsPath,
		Submit: "Save",
		Cancel: notices.Page,
	}
	if v.Params("project") != "" {
		view, err := ui.viewed(v)
		if err != nil {
			return p, "", err
		}
		project = view.ID
		p.Title = p.Language.Text(msg.New("Notifications for %s", view.Title))
		p.Action, p.Cancel = mailsPath+"/"+project, "/project/"+project
		p.Trail = append(trailOf(view), crumb{msg.Verbatim(view.Title), p.Cancel})
		p.Text = "Owners and delegates are notified when an app fails permanently, is stopped for inactivity, or " +
			"moves to another Docker host. Other members can subscribe by choosing an option."
		choice.Options = append([]option{{"", "use my default"}}, choice.Options...)
		choice.Options = append(choice.Options, option{string(state.MailsOff), "mute this project"})
	}
	if p.Warning, err = ui.emailProblem(v); err != nil {
		return p, "", err
	}
	mails, err := ui.svc.Notices.Mails(v.Actor, project)
	choice.Value = string(mails)
	p.Fields = []field{choice}
	return p, project, err
}

func (ui *UI) showMails(v *request) error {
	p, _, err := ui.mailsForm(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setMails(v *request) error {
	p, project, err := ui.mailsForm(v)
	if err != nil {
		return err
	}
	p.read(v.Ctx)
	if err := ui.svc.Notices.SetMails(v.UserContext(), v.Actor, project, state.Mails(p.value("mails"))); err != nil {
		return p.refused(v.Ctx, err)
	}
	ui.setFlash(v.Ctx, flash{Text: "Your notification settings were saved."})
	return v.Redirect(p.Cancel)
}
