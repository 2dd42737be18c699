package webui

import (
	"io"
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/projects"
)

// galleryPath is the address of all apps that a visitor may open.
const galleryPath = "/apps/"

func (ui *UI) registerGallery(app *fiber.App) {
	app.Get(galleryPath, ui.page(ui.gallery))
	ui.registerFollowed(app, galleryPath, ui.openable)
	app.Post("/apps/favourite/:container", ui.page(ui.setFavourite))
	app.Get("/apps/favourite/:container", ui.page(ui.buttonOn(galleryPath)))
}

// appTile is an app in the gallery.
type appTile struct {
	apps.Openable
	Controls controls
	State    liveState
	// Details says that the visitor may see the page of the container.
	Details bool
	// InProject hides the project, whose own page this is.
	InProject bool
	Assets    *assets
}

// Face is how people recognise the app.
func (t appTile) Face() face { return face{t.ID, t.Title, t.Picture} }

// tiles are a page of the gallery.
type tiles struct {
	Tiles []appTile
	Pager pager
}

func (t tiles) pieces() (from localized, rows, parts []piece) {
	for _, tile := range t.Tiles {
		if t.Pager.View == tableView {
			rows = append(rows, piece{tile.ID, "approw", tile})
		} else {
			rows = append(rows, piece{tile.ID, "tile", tile})
		}
	}
	return galleryTemplate, rows, []piece{{"pages", "pages", t.Pager}}
}

// moves tells whether an app is on its way, so that how far it is changes without the state.
func (t tiles) moves() bool {
	for i := range t.Tiles {
		if t.Tiles[i].State.Ongoing {
			return true
		}
	}
	return false
}

type galleryPage struct {
	frame
	tiles
	Follow followed
}

var galleryTemplate = parse("gallery.html", "tiles.html")

// Render writes the page.
func (p galleryPage) Render(w io.Writer) error { return galleryTemplate.Execute(w, p) }

func (ui *UI) gallery(v *request) error {
	ui.recallView(v)
	list, follow, err := shown[tiles](v, ui.openable)
	if err != nil {
		return err
	}
	return render(v.Ctx, fiber.StatusOK, galleryPage{ui.frame(v, "Apps"), list, follow})
}

// openable lists the apps that an actor may open.
func (ui *UI) openable(v *request) (lister, error) {
	q := queryOf(v)
	return func(a auth.Actor) (liveContent, error) {
		all, err := ui.svc.Apps.Openable(a)
		if err != nil {
			return nil, err
		}
		return ui.tilesOf(a, all, galleryPath, q)
	}, nil
}

// tilesOf returns the page of apps that a query selects.
func (ui *UI) tilesOf(a auth.Actor, all []apps.Openable, address string, q listQuery) (t tiles, err error) {
	all = slices.DeleteFunc(all, func(o apps.Openable) bool { return q.excludes(&o.Status) })
	all, t.Pager = pageOf(q, address, all, func(o apps.Openable) []string {
		return []string{o.Title, o.Description, o.ProjectTitle}
	})
	for _, app := range all {
		view, err := ui.svc.Apps.Visited(a, app.ID)
		if fault.CodeOf(err) == fault.NotFound {
			continue // deleted since
		}
		if err != nil {
			return t, err
		}
		view.ID = app.ID // a per-user instance is opened through its container
		t.Tiles = append(t.Tiles, appTile{app, controlsOf(view, ""), ui.liveState(view),
			view.Rights[auth.ViewContainer], address != galleryPath, ui.assets})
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
