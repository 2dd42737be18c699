package webui

import (
	"context"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
)

func (ui *UI) registerActions(app *fiber.App) {
	for _, action := range []state.Action{state.Start, state.Stop, state.Pause, state.Unpause, state.Restart,
		state.UpdateImage} {
		app.Post("/containers/"+string(action)+"/:container", ui.page(ui.act(action)))
		if action != state.Restart {
			app.Get("/containers/"+string(action)+"/:container", ui.page(ui.buttonOn("/containers/detail/:container")))
		}
	}
	app.Get("/containers/restart/:container", ui.page(ui.showRestart))
	app.Get("/containers/delete/:container", ui.page(ui.showDelete))
	app.Post("/containers/delete/:container", ui.page(ui.delete))
}

func (ui *UI) act(action state.Action) handler {
	return func(v *request) error {
		container, err := id(v.Ctx, "container")
		if err != nil {
			return err
		}
		_, err = ui.svc.Apps.Act(v.UserContext(), v.Actor, container, action)
		if wantsJSON(v.Ctx) {
			return ui.sendState(v, container, err)
		}
		if code := fault.CodeOf(err); code == fault.Conflict || code == fault.TooMany {
			// Most often another person was faster: the details show how it is now.
			_, message := answer(err)
			ui.setFlash(v.Ctx, flash{Bad: true, Text: message})
			err = nil
		}
		if err != nil {
			return err
		}
		return v.Redirect(localPath(v.FormValue("next"), "/containers/detail/"+container))
	}
}

// showRestart is for those who come from the bar above an app, which has no token to restart it itself. They go back to
// the app.
func (ui *UI) showRestart(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if right := auth.RightFor(state.Restart); !view.Rights[right] {
		return ui.notAllowed(v, view.Project, right)
	}
	back := lobbyPath + view.Container.ID
	question := msg.New("Restart %s? Its users are disconnected.", view.Spec().Title)
	return render(v.Ctx, fiber.StatusOK, askPage{
		frame:    ui.frame(v, "Confirm restart"),
		Submit:   "Restart",
		Question: languageOf(v.Ctx).Text(msg.Join(" ", question, view.StorageWarning())),
		Action:   v.Path(),
		Back:     back,
		Fields:   []option{{"next", msg.Verbatim(back)}},
	})
}

// sendState answers a script with the container as it is after an action, or with the action's error.
func (ui *UI) sendState(v *request, container string, err error) error {
	if err != nil {
		return err
	}
	view, err := ui.svc.Apps.Container(v.Actor, container)
	if err != nil {
		return err
	}
	return v.JSON(ui.liveState(view).in(languageOf(v.Ctx)))
}

func (ui *UI) showDelete(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	if !view.Rights[auth.DeleteContainer] {
		return ui.notAllowed(v, view.Project, auth.DeleteContainer)
	}
	return ui.ask(v, deletionQuestion(view), "/containers/detail/"+view.ID)
}

// deleteWait bounds how long a page waits for a container to be gone; the deletion itself goes on.
const deleteWait = 30 * time.Second

func (ui *UI) delete(v *request) error {
	view, err := ui.container(v)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(v.UserContext(), deleteWait)
	defer cancel()
	err = ui.svc.Apps.Delete(ctx, v.Actor, view.ID)
	_, message := answer(err)
	switch fault.CodeOf(err) {
	case "":
		ui.setFlash(v.Ctx, flash{Text: "App deleted."})
	case fault.Conflict:
		ui.setFlash(v.Ctx, flash{Bad: true, Text: message})
		return v.Redirect("/containers/detail/" + view.ID)
	case fault.Unavailable:
		ui.setFlash(v.Ctx, flash{Bad: true, Text: message})
	default:
		return err
	}
	return v.Redirect("/containers/" + view.Project)
}
