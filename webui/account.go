package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/locale"
)

func (ui *UI) registerAccount(app *fiber.App) {
	app.Get("/account/", ui.page(ui.account))
	app.Post("/account/password", ui.page(ui.changePassword))
	app.Post("/account/language", ui.page(ui.setLanguage))
	app.Post("/account/email", ui.page(ui.setEmail))
	app.Post("/account/logout-everywhere", ui.page(ui.logoutEverywhere))
	app.Get("/account/:action", ui.page(ui.buttonOn("/account/")))
}

type accountPage struct {
	frame
	FullName, Email string
	Superuser       bool
	// Elsewhere says who keeps the password; empty where it is changed here.
	Elsewhere        msg.Text
	Old, New, Repeat field
	Speaks           field
	Mail             emailPanel
	Error            msg.Text
}

var accountTemplate = parse("account.html")

// Render writes the page.
func (p accountPage) Render(w io.Writer) error { return accountTemplate.Execute(w, p) }

func (ui *UI) accountPage(v *request) (accountPage, error) {
	mail, err := ui.emailPanel(v)
	return accountPage{frame: ui.frame(v, "Account"), FullName: v.Actor.User.FullName, Email: v.Actor.User.Email,
		Superuser: v.Actor.User.Superuser, Elsewhere: ui.svc.People.PasswordElsewhere(v.Actor.User),
		Mail:   mail,
		Speaks: languageField(v.Actor.User.Language),
		Old:    field{Name: "old_password", Label: "Current password", Kind: "password", Required: true},
		New: field{Name: "new_password", Label: "New password", Kind: "password", Required: true,
			Help: "At least 8 characters; changing it logs you out everywhere else."},
		Repeat: field{Name: "repeat_password", Label: "Repeat new password", Kind: "password", Required: true}}, err
}

func languageField(setting string) field {
	f := field{Name: "language", Label: "Language", Kind: "select", Names: true, Value: setting,
		Options: []option{{"", "Browser default"}}}
	for _, l := range locale.Languages {
		f.Options = append(f.Options, option{string(l.Language), msg.Verbatim(l.Name)})
	}
	return f
}

func (ui *UI) setLanguage(v *request) error {
	language := locale.Language(strings.Clone(v.FormValue("language")))
	if err := ui.svc.People.SetLanguage(v.UserContext(), v.Actor, language); err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p, err := ui.accountPage(v)
		if err != nil {
			return err
		}
		if p.Speaks.Errors = fields["language"]; p.Speaks.Errors == nil {
			p.Speaks.Errors = []msg.Text{message}
		}
		return render(v.Ctx, status, p)
	}
	return v.Redirect("/account/")
}

func (ui *UI) account(v *request) error {
	p, err := ui.accountPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) changePassword(v *request) error {
	p, err := ui.accountPage(v)
	if err != nil {
		return err
	}
	if v.FormValue("new_password") != v.FormValue("repeat_password") {
		p.Repeat.Errors, p.Error = []msg.Text{"The passwords do not match."}, fault.CorrectFields
		return render(v.Ctx, fiber.StatusBadRequest, p)
	}
	err = ui.svc.People.ChangePassword(v.UserContext(), v.Actor, v.Session, clientAddress(v.Ctx),
		v.FormValue("old_password"), v.FormValue("new_password"))
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p.Old.Errors, p.New.Errors, p.Error = fields["old_password"], fields["new_password"], message
		return render(v.Ctx, status, p)
	}
	ui.setFlash(v.Ctx, flash{Text: "Your password was changed, and your other sessions were logged out."})
	return v.Redirect("/account/")
}

func (ui *UI) logoutEverywhere(v *request) error {
	if err := ui.svc.People.LogOutElsewhere(v.UserContext(), v.Actor, v.Session); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "Your other sessions were logged out."})
	return v.Redirect("/account/")
}
