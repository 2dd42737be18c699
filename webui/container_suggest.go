package webui

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/spec"
)

// registerTyping adds what scripts ask while somebody fills in the form for a container.
func (ui *UI) registerTyping(app *fiber.App) {
	app.Post("/containers/image/:project", ui.page(ui.findImage))
	app.Post("/containers/command", ui.page(ui.splitCommand))
	app.Post("/containers/variables", ui.page(ui.parseVariables))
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
	command, err := notation.Command(v.FormValue("command"))
	if err != nil {
		return v.JSON(fiber.Map{"problem": languageOf(v.Ctx).Text(msg.OfError(err))})
	}
	arguments, err := (&spec.Spec{Command: command}).Arguments()
	if err != nil {
		return err
	}
	return v.JSON(fiber.Map{"arguments": arguments})
}

// parseVariables converts pasted variables to JSON for the form's row editor.
func (ui *UI) parseVariables(v *request) error {
	object, wrong := spec.EnvironmentJSON(v.FormValue("environment"))
	if _, err := spec.ParseEnvironment(object); wrong == "" && err != nil {
		wrong = msg.OfError(err)
	}
	if wrong != "" {
		return v.JSON(fiber.Map{"problem": languageOf(v.Ctx).Text(wrong)})
	}
	return v.JSON(fiber.Map{"json": string(object)})
}
