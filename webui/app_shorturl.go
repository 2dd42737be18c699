package webui

import (
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/versions"
)

var errSeveralApps = fault.New(fault.Conflict, "Several apps have this name. Use the short URL with the app's ID.")

func (ui *UI) registerShortURL(app *fiber.App) {
	open := ui.alias(ui.page(ui.appByName), ui.namedAppForToken)
	app.Get(galleryPath+":name", open)
	app.Get(galleryPath+":name"+belowAlias, open)
}

// sharedPath is the URL to pass on: an app's short URL, or a version's permanent URL.
func sharedPath(view *apps.ContainerView) string {
	if view.Container.Version != nil {
		return versions.Path(view.Container.ID)
	}
	return apps.ShortPath(view.Container.ID, view.Spec().Title)
}

// titleName is a title as it appears in short URLs without an ID.
func titleName(title string) string {
	name, separated := make([]byte, 0, 64), false
	for _, r := range title {
		if strings.ContainsRune(" -_.,:;/\\()[]{}'\"&+?!#%", r) {
			separated = len(name) > 0
			continue
		}
		if separated {
			name, separated = append(name, '-'), false
		}
		name = utf8.AppendRune(name, unicode.ToLower(r))
	}
	return string(name)
}

// appsNamed returns the apps that a short URL stands for: by ID, else by title, else by an earlier title.
func (ui *UI) appsNamed(a auth.Actor, name string) ([]apps.Openable, error) {
	exact, plain := titleName(name), apps.Slug(name)
	if id := plain[strings.LastIndexByte(plain, '-')+1:]; len(id) == apps.ShortIDLength {
		if found, err := ui.svc.Apps.OpenableByIDPrefix(a, id); err != nil || len(found) > 0 {
			return found, err
		}
	}
	matches := func(title string) bool {
		return titleName(title) == exact || plain != "" && apps.Slug(title) == plain
	}
	return ui.svc.Apps.OpenableWhere(a, func(all []*state.ContainerSummary) (found []*state.ContainerSummary) {
		for _, fits := range []func(*state.ContainerSummary) bool{
			func(app *state.ContainerSummary) bool { return titleName(app.Title) == exact },
			func(app *state.ContainerSummary) bool { return slices.ContainsFunc(app.FormerTitles, matches) },
			func(app *state.ContainerSummary) bool { return matches(app.Title) },
		} {
			for _, app := range all {
				if fits(app) {
					found = append(found, app)
				}
			}
			if len(found) > 0 {
				break
			}
		}
		return found
	})
}

func (ui *UI) namedAppForToken(v *request) (view apps.ContainerView, err error) {
	name, err := url.PathUnescape(v.Params("name"))
	if err != nil {
		return view, errNoPage
	}
	switch named, err := ui.appsNamed(v.Actor, name); {
	case err != nil:
		return view, err
	case len(named) == 0:
		return view, errNoPage
	case len(named) > 1:
		return view, errSeveralApps
	default:
		return ui.svc.Apps.Visited(v.Actor, named[0].ID)
	}
}

// appByName opens the app of a short URL. If there are several, it lets the user choose.
func (ui *UI) appByName(v *request) error {
	name, err := url.PathUnescape(v.Params("name"))
	if err != nil {
		return errNoPage
	}
	named, err := ui.appsNamed(v.Actor, name)
	if err != nil {
		return err
	}
	page, _ := aliasPage(v.Ctx)
	var found []option
	for _, app := range named {
		found = append(found, option{lobbyOfAlias(v.Ctx, app.ID), msg.Verbatim(app.ProjectTitle + " / " + app.Title)})
	}
	switch {
	case len(found) == 1:
		return v.Redirect(found[0].Value)
	case len(found) == 0:
		return ui.noAppNamed(v, name)
	case page+rawQuery(v.Ctx) != "" || titleName(named[0].Title) != titleName(name):
		// The gallery's links would drop the page and the query, and its search knows only current titles.
		return render(v.Ctx, fiber.StatusOK, choosePage{frame: ui.frame(v, "Open the app"), Projects: found})
	}
	return v.Redirect(similarApps(name))
}
