package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/service/apps"
)

// askField is the field in which a form brings along the question that is asked before it counts. The page's script
// asks it in a dialog and leaves the field out; without scripts the form comes with it, and a page asks.
const askField = "ask"

// askPage asks before an action that hurts others or can't be undone.
type askPage struct {
	frame
	Question string // in the visitor's language, as forms bring it along
	Submit   msg.Text
	// Action is where the form goes, Back the page that leads away from it.
	Action, Back string
	Fields       []option // by name and value
}

var askTemplate = parse("ask.html")

// Render writes the page.
func (p askPage) Render(w io.Writer) error { return askTemplate.Execute(w, p) }

// askFirst answers a form that still has its question.
func (ui *UI) askFirst(v *request) error {
	p := askPage{frame: ui.frame(v, "Are you sure?"), Question: v.FormValue(askField), Action: v.Path(),
		Back: ui.returnTo(v.Ctx), Submit: "Continue"}
	keep := func(name, value []byte) {
		if field := string(name); field != askField && field != "csrf_token" {
			p.Fields = append(p.Fields, option{field, msg.Verbatim(string(value))})
		}
	}
	v.Request().URI().QueryArgs().VisitAll(keep) // a button that has the question needs its URL for other values
	v.Request().PostArgs().VisitAll(keep)
	return render(v.Ctx, fiber.StatusOK, p)
}

// ask confirms the deletion that a POST to the same URL performs.
func (ui *UI) ask(v *request, question msg.Text, back string) error {
	return render(v.Ctx, fiber.StatusOK, askPage{frame: ui.frame(v, "Confirm deletion"), Submit: "Delete",
		Question: languageOf(v.Ctx).Text(question), Action: v.Path(), Back: back})
}

// deletionQuestion names a container and what goes with it.
func deletionQuestion(view apps.ContainerView) msg.Text {
	if view.Page().Parent != "" { // the volumes of a visitor stay
		text := msg.New("Delete the instance %s and its logs? Its users are disconnected. This cannot be undone.",
			state.InstanceName(view.ID, ""))
		if view.VisitorName != "" {
			text = msg.New("Delete the instance of %s and its logs? The user is disconnected. This cannot be undone.",
				view.VisitorName)
		}
		return msg.Join(" ", text, view.StorageWarning())
	}
	text := msg.New("Delete %s and its logs? Its users are disconnected. This cannot be undone.", view.Spec().Title)
	return msg.Join(" ", text, volumeFateText(view.VolumeFate))
}

// volumeFateText says what deleting a container does to its volumes.
func volumeFateText(fate state.VolumeFate) (text msg.Text) {
	if len(fate.Saved) > 0 {
		text = msg.New("These volumes will be deleted once they have a final snapshot: %s.",
			strings.Join(fate.Saved, ", "))
	}
	if unsaved := fate.Unsaved(); len(unsaved) > 0 {
		text = msg.Join(" ", text, msg.New("These volumes and their data will be deleted: %s.",
			strings.Join(unsaved, ", ")), "They get no final snapshot.",
			"Files that are in no snapshot are deleted permanently.")
	}
	if len(fate.Kept) > 0 {
		text = msg.Join(" ", text, msg.New("These volumes are kept: %s.", strings.Join(fate.Kept, ", ")))
	}
	if len(fate.Personal) > 0 {
		text = msg.Join(" ", text, msg.New("Personal volumes are kept until their users delete them: %s.",
			strings.Join(fate.Personal, ", ")))
	}
	return text
}

// keptVolumesText says which volumes outlive a project, if only as snapshots. Personal volumes are counted, because
// there may be thousands.
func keptVolumesText(fate state.VolumeFate) msg.Text {
	text := volumeFateText(state.VolumeFate{Saved: fate.Saved, Kept: fate.Kept})
	if n := len(fate.Personal); n > 0 {
		text = msg.Join(" ", text, msg.Plural(n, "%d personal volume is kept until its user deletes it.",
			"%d personal volumes are kept until their users delete them."))
	}
	return text
}
