package webui

import (
	"io"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
)

const logoPath = "/kioscadmin/overview/logo"

func (ui *UI) registerLogo(app *fiber.App) {
	app.Get(logoPath, ui.page(ui.showLogo))
	app.Post(logoPath, ui.uploading(ui.setLogo))
	app.Get("/kioscadmin/logo/remove", ui.page(ui.buttonOn(logoPath)))
	app.Post("/kioscadmin/logo/remove", ui.page(ui.removeLogo))
}

type logoPage struct {
	adminFrame
	Errors []msg.Text
}

var logoTemplate = parse("admin_logo.html", "admin.html")

// Render writes the page.
func (p logoPage) Render(w io.Writer) error { return logoTemplate.Execute(w, p) }

func (ui *UI) showLogo(v *request) error {
	if err := v.Actor.CheckAdmin(); err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, logoPage{adminFrame: ui.adminFrame(v, "logo")})
}

func (ui *UI) setLogo(v *request) error {
	if err := v.Actor.CheckAdmin(); err != nil {
		return err
	}
	if err := checkImageForm(v); err != nil {
		return err
	}
	err := withUploadedImage(v, func(file io.Reader) error {
		return ui.svc.Site.SetLogo(v.UserContext(), v.Actor, file)
	})
	if err == nil {
		ui.setFlash(v.Ctx, flash{Text: "The logo was saved."})
		return v.Redirect(logoPath)
	}
	status, fields, message, show := formError(v.Ctx, err)
	if !show {
		return err
	}
	p := logoPage{ui.adminFrame(v, "logo"), fields["picture"]}
	if p.Errors == nil {
		p.Errors = []msg.Text{message}
	}
	return render(v.Ctx, status, p)
}

func (ui *UI) removeLogo(v *request) error {
	if err := ui.svc.Site.RemoveLogo(v.UserContext(), v.Actor); err != nil {
		return err
	}
	return v.Redirect(logoPath)
}
