package webui

import (
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

func (ui *UI) registerBulk(app *fiber.App) {
	app.Post("/containers/bulk", ui.page(ui.bulk))
	app.Get("/containers/bulk", ui.page(ui.buttonOn(appTablePath)))
}

// bulkButtons are the actions on a selection, in the order in which pages show them.
var bulkButtons = []control{
	{Action: state.Start, Label: "Start", Icon: "play-fill"},
	{Action: state.Restart, Label: "Restart", Icon: "arrow-clockwise",
		Question: "Restart the selected apps? Files saved outside their volumes are discarded."},
	{Action: state.Stop, Label: "Stop", Icon: "stop-fill",
		Question: "Stop the selected apps? Files saved outside their volumes are discarded."},
	{Action: state.Delete, Label: "Delete", Icon: "trash"},
}

// bulkFor are the actions that the visitor may do with at least one of the containers.
func bulkFor(views []apps.ContainerView) (some []control) {
	for _, b := range bulkButtons {
		if slices.ContainsFunc(views, func(v apps.ContainerView) bool { return v.Rights[auth.RightFor(b.Action)] }) {
			if b.Action == state.Stop &&
				slices.ContainsFunc(views, func(v apps.ContainerView) bool { return v.LinkWarning != "" }) {
				b.Question = msg.Join(" ", b.Question,
					"Some apps in this list have active links. Reviewers cannot start a stopped app.")
			}
			some = append(some, b)
		}
	}
	return some
}

// bulkRow is a container that is about to be deleted.
type bulkRow struct {
	ID, Title string
	Running   bool
	Volumes   msg.Text // what happens to them
}

type bulkDeletePage struct {
	frame
	Rows []bulkRow
	Back string
}

var bulkDeleteTemplate = parse("bulk_delete.html")

// Render writes the page.
func (p bulkDeletePage) Render(w io.Writer) error { return bulkDeleteTemplate.Execute(w, p) }

// bulk asks for an action on the selected containers and says what came of it. A deletion is asked for twice.
func (ui *UI) bulk(v *request) error {
	action := state.Action(v.FormValue("action"))
	back := localPath(v.FormValue("back"), "/")
	var ids []string
	for _, raw := range v.Request().PostArgs().PeekMulti("container") {
		if parsed, err := uuid.ParseBytes(raw); err == nil {
			ids = append(ids, parsed.String())
		}
	}
	if action == state.Delete && v.FormValue("sure") == "" && len(ids) > 0 && len(ids) <= apps.MaxSelection {
		return ui.showBulkDelete(v, ids, back)
	}
	outcomes, err := ui.svc.Apps.ActAll(v.UserContext(), v.Actor, ids, action)
	switch {
	case fault.CodeOf(err) == fault.Invalid:
		ui.setFlash(v.Ctx, flash{Bad: true, Text: msg.OfError(err)})
	case err != nil:
		return err
	default:
		ui.setFlash(v.Ctx, bulkFlash(action, outcomes))
	}
	return v.Redirect(back)
}

func (ui *UI) showBulkDelete(v *request, ids []string, back string) error {
	p := bulkDeletePage{frame: ui.frame(v, "Delete apps"), Back: back}
	var views []apps.ContainerView
	for _, id := range ids {
		view, err := ui.svc.Apps.Container(v.Actor, id)
		if fault.CodeOf(err) == fault.NotFound {
			continue // somebody was faster
		}
		if err != nil {
			return err
		}
		if view.Rights[auth.DeleteContainer] {
			views = append(views, view)
		}
	}
	fates, err := ui.svc.Apps.VolumeFates(views)
	if err != nil {
		return err
	}
	for _, view := range views {
		p.Rows = append(p.Rows, bulkRow{
			ID:      view.ID,
			Title:   view.Spec().Title,
			Running: view.Status().State == state.Running,
			Volumes: volumeFateText(fates[view.ID]),
		})
	}
	if len(p.Rows) == 0 {
		return errNotAllowed
	}
	return render(v.Ctx, fiber.StatusOK, p)
}

// shownRefusals is how many refusals a message names.
const shownRefusals = 3

func bulkFlash(action state.Action, outcomes []apps.Outcome) flash {
	var refused []msg.Text
	for _, o := range outcomes {
		if o.Err != nil {
			_, text := answer(o.Err)
			if o.Title != "" {
				text = msg.New("%s: %s", o.Title, text)
			}
			refused = append(refused, text)
		}
	}
	done := len(outcomes) - len(refused)
	name := msg.Capitalize(msg.Enum(action))
	text := msg.New("%s of %d apps was submitted.", name, done)
	if done == 1 {
		text = msg.New("%s of %d app was submitted.", name, done)
	}
	if len(refused) == 0 {
		return flash{Text: text}
	}
	text = msg.New("%s %d rejected: %s", text, len(refused),
		msg.Join(" ", refused[:min(len(refused), shownRefusals)]...))
	if len(refused) > shownRefusals {
		text = msg.New("%s …", text)
	}
	return flash{Bad: true, Text: text}
}
