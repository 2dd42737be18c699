package webui

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/spec"
)

// registerTyping adds what scripts ask while somebody fills in the form for a container.
func (ui *UI) registerTyping(app *fiber.App) {
	app.Post("/containers/image/:project", ui.page(ui.findImage))
	app.Post("/containers/command", ui.page(ui.splitCommand))
}

// findImage tells whether there is an image.
func (ui *UI) findImage(v *request) error {
	project, err := id(v.Ctx, "project")
	if err != nil {
		return err
	}
	found, err := ui.svc.Images.FindImage(v.UserContext(), v.Actor, project,
		spec.Spec{Repository: v.FormValue("repository"), Tag: v.FormValue("tag")})
	if err != nil {
		return err
	}
	return v.JSON(found)
}

// splitCommand gives back a command as the list of arguments that Docker gets.
func (ui *UI) splitCommand(v *request) error {
	arguments, err := (&spec.Spec{Command: v.FormValue("command")}).Arguments()
	if err != nil {
		return v.JSON(fiber.Map{"problem": "A quote in the command isn't closed."})
	}
	return v.JSON(fiber.Map{"arguments": arguments})
}
