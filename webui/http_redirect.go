package webui

import (
	"strings"

	"github.com/gofiber/fiber/v2"
)

// moved are addresses of the original whose pages are elsewhere here.
var moved = map[string]string{
	"/tokens/list":                     "/tokens/",
	"/project/list":                    "/",
	"/project/invites/:project":        "/project/members/:project",
	"/project/members/create/:project": "/project/members/:project",
	"/project/remote/sites":            remotePath,
	"/timeline/site/all":               "/timeline/site",
	"/user/profile":                    "/account/",
	"/siteinfo/info":                   "/kioscadmin/overview/nodes",
}

func (ui *UI) registerMoved(app *fiber.App) {
	for from, to := range moved {
		app.Get(from, ui.page(func(v *request) error { return v.Redirect(pathWith(v, to)) }))
	}
}

// buttonOn answers an address that was typed in, linked to or kept as a bookmark, but changes something: it leads to
// the page that has the button for it.
func (ui *UI) buttonOn(page string) handler {
	return func(v *request) error {
		ui.setFlash(v.Ctx, flash{Bad: true, Text: "Nothing was changed, because a link cannot trigger this action. " +
			"Use the button on this page."})
		return v.Redirect(pathWith(v, page))
	}
}

// pathWith puts the parameters of a request's address into a path.
func pathWith(v *request, path string) string {
	for _, name := range v.Route().Params {
		path = strings.ReplaceAll(path, ":"+name, v.Params(name))
	}
	return path
}
