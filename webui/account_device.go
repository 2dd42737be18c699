package webui

import (
	"io"
	"net/url"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/service/people"
)

func (ui *UI) registerDeviceLogin(app *fiber.App) {
	app.Get(people.DeviceLoginPath+":request", ui.page(ui.showDeviceLogin))
	// Not ui.page, which offers to resend a stale form from a page that does not show the code.
	app.Post(people.DeviceLoginPath+":request", ui.open(ui.decideDeviceLogin))
}

// deviceLoginPage asks the user to approve a request of "kiosc login".
type deviceLoginPage struct {
	frame
	Action, Code, Device, Address string
	Scope                         option
	Expires                       when // of the token; empty for never
	// Confirm prevents approval by a single stray click on a page that another site or an app has opened.
	Confirm field
}

var deviceLoginTemplate = parse("token_approve.html")

// Render writes the page.
func (p deviceLoginPage) Render(w io.Writer) error { return deviceLoginTemplate.Execute(w, p) }

// keyLoginPage asks the user to approve a publishing client, which shows no code to compare.
type keyLoginPage struct {
	frame
	Action, Target, Address string
	// Elsewhere is set if the request came from another IP address than the browser's.
	Elsewhere bool
	Confirm   field
}

var keyLoginTemplate = parse("token_approve_publishing.html")

// Render writes the page.
func (p keyLoginPage) Render(w io.Writer) error { return keyLoginTemplate.Execute(w, p) }

func (ui *UI) showKeyLogin(v *request, d people.DeviceLogin) error {
	project, err := ui.svc.Projects.Head(v.Actor, d.Project)
	if err != nil {
		return err
	}
	p := keyLoginPage{
		frame:     ui.frame(v, "Publishing login"),
		Action:    v.Path(),
		Target:    project.Title,
		Address:   d.Address,
		Elsewhere: d.Address != clientAddress(v.Ctx),
		Confirm:   field{Name: "confirmed", Label: "I just started this login in RStudio or R", Kind: "check"},
	}
	if v.Method() == fiber.MethodPost {
		p.Confirm.Errors = append(p.Confirm.Errors, "Select this checkbox to approve.")
		return render(v.Ctx, fiber.StatusBadRequest, p)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) showDeviceLogin(v *request) error {
	d, err := ui.svc.People.PendingDeviceLogin(v.Actor, v.Params("request"))
	if err != nil {
		return err
	}
	if d.Project != "" {
		return ui.showKeyLogin(v, d)
	}
	p := deviceLoginPage{
		frame:   ui.frame(v, "Command-line login"),
		Action:  v.Path(),
		Code:    d.UserCode(),
		Device:  d.Device,
		Address: d.Address,
		Confirm: field{Name: "confirmed", Label: "My terminal shows the same code", Kind: "check"},
	}
	for _, scope := range scopeLabels {
		if scope.Value == string(d.Scope) {
			p.Scope = scope
		}
	}
	if d.Life > 0 {
		p.Expires = ui.date(time.Now().Add(d.Life))
	}
	if v.Method() == fiber.MethodPost {
		p.Confirm.Errors = append(p.Confirm.Errors, "Compare the codes and select this checkbox to approve.")
		return render(v.Ctx, fiber.StatusBadRequest, p)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) decideDeviceLogin(c *fiber.Ctx) error {
	v, err := ui.visit(c)
	if fault.CodeOf(err) == fault.Unauthenticated {
		return c.Redirect("/login/?next=" + url.QueryEscape(c.Path()))
	}
	if err != nil {
		return err
	}
	approve := v.FormValue("decision") == "approve"
	if approve && v.FormValue("confirmed") != "true" {
		return ui.showDeviceLogin(v)
	}
	if err := ui.svc.People.DecideDeviceLogin(v.UserContext(), v.Actor, v.Params("request"), approve); err != nil {
		return err
	}
	if approve {
		ui.setFlash(c, flash{Text: "Login approved. You can return to the program that requested it."})
	} else {
		ui.setFlash(c, flash{Text: "The login request was denied."})
	}
	return v.Redirect("/tokens/")
}
