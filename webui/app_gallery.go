package webui

import (
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/projects"
)

// galleryPath lists the apps of all the user's projects. appTablePath is the same list, but a table by default.
const galleryPath, appTablePath = "/apps/", "/containerlist/"

func (ui *UI) registerGallery(app *fiber.App) {
	for _, path := range []string{galleryPath, appTablePath} {
		app.Get(path, ui.page(ui.gallery))
		ui.registerFollowed(app, path, ui.allApps)
	}
	app.Post("/apps/favourite/:container", ui.page(ui.setFavourite))
	app.Get("/apps/favourite/:container", ui.page(ui.buttonOn(galleryPath)))
}

type galleryPage struct {
	frame
	containerTable
	Follow followed
}

var galleryTemplate = parse("gallery.html", "tiles.html")

// Render writes the page.
func (p galleryPage) Render(w io.Writer) error { return galleryTemplate.Execute(w, p) }

func (ui *UI) gallery(v *request) error {
	ui.recallView(v)
	list, follow, err := shown[containerTable](v, ui.allApps)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, galleryPage{ui.frame(v, "Apps"), list, follow})
}

// allApps lists the apps of all projects that an actor may see.
func (ui *UI) allApps(v *request) (lister, error) {
	q, address, view := queryOf(v), galleryPath, tilesView
	if strings.HasSuffix(v.Route().Path, appTablePath) {
		address, view = appTablePath, tableView
	}
	return func(a auth.Actor) (liveContent, error) {
		return ui.appList(a, appListing{address: address, query: q, view: view})
	}, nil
}

// appListing describes a list of apps that can be shown as tiles or as a table.
type appListing struct {
	project string // empty for all
	address string
	query   listQuery
	view    string // unless the query has one
	limit   int    // 0 for a whole page
}

func (ui *UI) appList(a auth.Actor, l appListing) (containerTable, error) {
	favourites := make(map[string]bool)
	t, err := ui.tableOf(func(pick apps.Pick) ([]apps.ContainerView, error) {
		limited := func(all []*apps.Entry) []*apps.Entry {
			page := pick(all)
			if l.limit > 0 {
				page = page[:min(len(page), l.limit)]
			}
			for _, e := range page {
				favourites[e.ID] = e.Favourite
			}
			return page
		}
		if l.project == "" {
			return ui.svc.Apps.Page(a, apps.FavouritesFirst, limited)
		}
		return ui.svc.Apps.PageIn(a, l.project, apps.FavouritesFirst, limited)
	}, l.address, l.query, l.project != "")
	if err != nil {
		return t, err
	}
	t.Tiles, t.switchable = l.query.showsTiles(l.view), true
	for i := range t.Rows {
		row := &t.Rows[i]
		row.Starrable, row.Favourite = row.Controls.CanOpen, favourites[row.ID]
		if !row.pooled || !row.Controls.CanOpen || !row.Controls.Running {
			continue
		}
		// The status is the app's, but the link skips the loading page only if the user's own instance is ready.
		own, err := ui.svc.Apps.Visited(a, row.ID)
		if err != nil && fault.CodeOf(err) != fault.NotFound { // deleted since
			return t, err
		}
		row.Controls.Running = err == nil && controlsOf(own, "").Running
	}
	return t, nil
}

func (ui *UI) setFavourite(v *request) error {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return err
	}
	err = ui.svc.Apps.SetFavourite(v.UserContext(), v.Actor, container, v.FormValue("favourite") == "true")
	if err != nil {
		return err
	}
	if wantsJSON(v.Ctx) {
		return v.SendStatus(fiber.StatusNoContent)
	}
	return v.Redirect(galleryPath)
}

// onlyOpens tells whether somebody can do no more in these projects than open apps.
func onlyOpens(list []*projects.Entry) bool {
	opens := false
	for _, p := range list {
		if p.Can(auth.CreateContainer) || p.Can(auth.CreateProject) || p.Can(auth.ViewLogs) {
			return false
		}
		opens = opens || p.Can(auth.ProxyContainer)
	}
	return opens
}
