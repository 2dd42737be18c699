package webui

import (
	"errors"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

func (ui *UI) registerImages(app *fiber.App) {
	app.Get("/containers/images/:project", ui.page(ui.images))
	app.Get("/containers/images/remove/:project", ui.page(ui.buttonOn("/containers/images/:project")))
	app.Post("/containers/images/remove/:project", ui.page(ui.removeImage))
}

type projectImageRow struct {
	Name, ID, Platform, UsedBy string
	Source, Size               msg.Text
	At                         when
	// Damage has the remedy if the stored copy is damaged.
	Damage msg.Text
	// Remove is the name or ID by which the user can remove it; empty if that is not possible.
	Remove string
}

type imagesPage struct {
	frame
	Head    projectHead
	Project string
	CanPush bool
	// Refusal is why the site accepts no pushes.
	Refusal msg.Text
	Rows    []projectImageRow
}

var imagesTemplate = parse("images.html")

// Render writes the page.
func (p imagesPage) Render(w io.Writer) error { return imagesTemplate.Execute(w, p) }

func (ui *UI) images(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	list, err := ui.svc.Images.Images(v.Actor, project)
	if err != nil {
		return err
	}
	about, err := ui.svc.Projects.Get(v.Actor, project)
	if err != nil {
		return err
	}
	p := imagesPage{
		frame:   ui.frame(v, "Images"),
		Head:    headOf(about),
		Project: project,
		CanPush: about.Rights[auth.ManageImages],
	}
	err = ui.svc.Images.PushRefusal()
	if refused, ok := errors.AsType[*fault.Error](err); ok {
		p.Refusal = refused.Sentence()
	} else if err != nil {
		return err
	}
	for _, i := range list {
		row := projectImageRow{
			Name:     state.ShortImage(i.Name),
			ID:       human.ID(i.Config.Digest),
			Platform: i.Platform,
			UsedBy:   i.UsedBy,
			Source:   "Archived automatically",
			Size:     msg.Bytes(i.Size()),
			At:       ui.date(i.At),
			Damage:   i.Damage.Text(),
		}
		if i.Current {
			row.Source, row.Remove = "Pushed", row.Name
		} else if i.Pushed {
			row.Source, row.Remove = "Earlier push", i.Config.Digest
		}
		if !p.CanPush || i.UsedBy != "" {
			row.Remove = ""
		}
		p.Rows = append(p.Rows, row)
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

func (ui *UI) removeImage(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	image := strings.Clone(v.FormValue("image"))
	if err := ui.svc.Images.RemoveImage(v.UserContext(), v.Actor, project, image); err != nil {
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "The image was removed."})
	return v.Redirect("/containers/images/" + project)
}
