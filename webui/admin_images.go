package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/images"
)

func (ui *UI) registerImageAllowList(app *fiber.App) {
	app.Get("/kioscadmin/overview/images", ui.page(ui.showImageAllowList))
	app.Post("/kioscadmin/image-allow-list", ui.page(ui.setImageAllowList))
}

// imageAllowListPage tells which images are allowed, and lets administrators change it.
type imageAllowListPage struct {
	adminFrame
	Field field
	// AllowPushed is the state of the checkbox.
	AllowPushed bool
	// All says that all images are allowed.
	All        bool
	NotAllowed []images.NotAllowed
	// Error is why the form came back; empty for none.
	Error msg.Text
}

var imageAllowListTemplate = parse("admin_images.html", "admin.html")

// Render writes the page.
func (p imageAllowListPage) Render(w io.Writer) error { return imageAllowListTemplate.Execute(w, p) }

func (ui *UI) imageAllowListPage(v *request) (p imageAllowListPage, err error) {
	list, err := ui.svc.Images.ImageAllowList(v.Actor)
	if err != nil {
		return p, err
	}
	return imageAllowListPage{
		adminFrame:  ui.adminFrame(v, "images"),
		All:         len(list.Patterns) == 0,
		NotAllowed:  list.NotAllowed,
		AllowPushed: list.AllowPushed,
		Field: field{Name: "patterns", Label: "Patterns (one per line)", Kind: "area",
			Rows: max(6, len(list.Patterns)+2),
			Max:  state.MaxImagePatterns * (state.MaxImagePattern + 2), Value: strings.Join(list.Patterns, "\n"),
			Help: "Examples: registry.example.org/** (a whole registry), rocker/* (a Docker Hub namespace), nginx, " +
				"nginx:1.* (some tags). * matches any characters except /, and ** also matches /. Leave empty to " +
				"allow all images."},
	}, nil
}

func (ui *UI) showImageAllowList(v *request) error {
	p, err := ui.imageAllowListPage(v)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) setImageAllowList(v *request) error {
	p, err := ui.imageAllowListPage(v)
	if err != nil {
		return err
	}
	p.Field.Value = strings.ReplaceAll(strings.Clone(v.FormValue("patterns")), "\r\n", "\n")
	p.AllowPushed = v.FormValue("allow_pushed") != ""
	list, err := ui.svc.Images.SetImageAllowList(v.UserContext(), v.Actor, strings.Split(p.Field.Value, "\n"),
		&p.AllowPushed)
	if err != nil {
		status, fields, message, show := formError(v.Ctx, err)
		if !show {
			return err
		}
		p.Error, p.Field.Errors = message, fields["patterns"]
		return render(v.Ctx, status, p)
	}
	done := flash{Text: "The list was saved."}
	if len(list.Patterns) == 0 {
		done.Text = "All images are allowed."
	}
	ui.setFlash(v.Ctx, done)
	return v.Redirect("/kioscadmin/overview/images")
}
