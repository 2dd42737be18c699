package webui

import (
	"html/template"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/web/markdown"
)

// readmeView is a stored readme. One from an older version, an import or an upstream site may exceed the limits of
// Markdown; it is then shown as plain text, with the reason.
type readmeView struct {
	HTML   template.HTML
	Plain  string
	Reason msg.Text
}

func readmeOf(text string) readmeView {
	html, err := markdown.Render(text)
	if err != nil {
		return readmeView{Plain: text, Reason: msg.OfError(err)}
	}
	return readmeView{HTML: noEmptyHeaders(html)}
}

// previewReadme renders a readme that is being edited, as the project's page will show it.
func (ui *UI) previewReadme(v *request) error {
	text := v.FormValue("readme")
	if len(text) > state.MaxReadme {
		return fault.New(fault.Invalid, msg.New("The readme exceeds the limit of %s.", msg.Bytes(state.MaxReadme)))
	}
	html, err := markdown.Render(text)
	if err != nil {
		return err
	}
	return v.JSON(fiber.Map{"html": noEmptyHeaders(html)})
}
