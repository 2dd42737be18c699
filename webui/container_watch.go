package webui

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
)

func (ui *UI) registerWatch(app *fiber.App) {
	app.Post("/containers/watch/:container", ui.page(ui.setWatching))
	app.Get("/containers/watch/:container", ui.page(ui.buttonOn(galleryPath)))
}

func (ui *UI) setWatching(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	watching := v.FormValue("watching") == "true"
	if err := ui.svc.Apps.SetWatching(v.UserContext(), v.Actor, container, watching); err != nil {
		return err
	}
	text := msg.Text("You no longer watch this app.")
	if watching {
		text = "You watch this app, and are notified when it fails and recovers."
	}
	ui.setFlash(v.Ctx, flash{Text: text})
	return v.Redirect(localPath(v.FormValue("next"), detailPath+container))
}
