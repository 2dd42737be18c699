package webui

import (
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/web/incoming"
)

// An alias is a URL of two segments that stands for an app: a permanent URL, a short URL or a share link. The rest of
// its path and its query belong to the app.

// belowAlias matches the rest of an alias's path.
const belowAlias = "/*"

// pagePrefix marks the lobby's next as a page that is opened like the start page, and so below the app's bar.
const pagePrefix = "./"

// aliasPage returns the escaped path after an alias. The router's wildcard would drop a trailing slash.
func aliasPage(c *fiber.Ctx) (page string, ok bool) {
	parts := strings.SplitN(c.Path(), "/", 4)
	if len(parts) < 4 || strings.Trim(parts[3], "/") == "" {
		return "", true
	}
	page = escapePath(parts[3])
	return page, page != ""
}

// withAliasTarget adds the request's page and query to an alias.
func withAliasTarget(c *fiber.Ctx, alias string) string {
	if page, _ := aliasPage(c); page != "" {
		alias = strings.TrimSuffix(alias, "/") + "/" + page
	}
	return withQuery(alias, rawQuery(c))
}

// lobbyOfAlias returns the lobby's URL for a request to an alias.
func lobbyOfAlias(c *fiber.Ctx, container string) string {
	query := rawQuery(c)
	if page, _ := aliasPage(c); page != "" {
		query = "next=" + url.QueryEscape(withQuery(pagePrefix+page, query))
	} else if query != withoutKeys(query, lobbyKeys...) && !strings.HasPrefix(c.Query("next"), appURL(container, "")) {
		query = "next=" + url.QueryEscape("?"+query) // these keys are meant for the app
	}
	return withQuery(lobbyPath+container, query)
}

// resolver returns the app that an alias stands for, if the request's API token may open it.
type resolver func(v *request) (apps.ContainerView, error)

// alias serves an alias: by resolve if the request has an API token, and otherwise by page.
func (ui *UI) alias(page fiber.Handler, resolve resolver) fiber.Handler {
	return func(c *fiber.Ctx) error {
		if _, ok := aliasPage(c); !ok {
			return ui.ErrorHandler(c, errNoPage)
		}
		token, _ := auth.ParseAuthorization(c.Get(fiber.HeaderAuthorization))
		if !strings.HasPrefix(token, auth.TokenPrefix) { // as in the proxy, other values are meant for the app
			return page(c)
		}
		ui.headers(c)
		ui.catchUp(c)
		c.Request().Header.Set(fiber.HeaderAccept, fiber.MIMEApplicationJSON)
		if err := ui.openWithToken(c, strings.Clone(token), resolve); err != nil {
			if fault.CodeOf(err) == fault.Unauthenticated {
				c.Set(fiber.HeaderWWWAuthenticate, "Token")
			}
			return ui.fail(c, err)
		}
		return nil
	}
}

// openWithToken redirects to the app's URL on the site's own origin, where the proxy accepts tokens even if apps have
// another one. Clients drop the Authorization header if a redirect changes the host or port.
func (ui *UI) openWithToken(c *fiber.Ctx, token string, resolve resolver) error {
	if err := incoming.CheckHead(c); err != nil {
		return err
	}
	actor, err := ui.svc.People.ByToken(token)
	if err != nil {
		return err
	}
	v := &request{Ctx: c, Actor: actor.From(clientAddress(c))}
	view, err := resolve(v)
	if err != nil {
		ui.noteDenial(v, apps.Visit, err)
		return err
	}
	if isAsleep(view) { // a script cannot use the lobby
		choice, err := ui.svc.Apps.Choose(v.Actor, view.Container.ID, apps.RequestedValues(rawQuery(c)))
		if err == nil {
			_, err = ui.svc.Apps.Open(c.UserContext(), v.Actor, view.Container.ID, choice.Requested, "false")
		}
		if err != nil {
			return err
		}
	}
	page, _ := aliasPage(c)
	if page == "" {
		page = view.Spec().Path
	}
	return c.Redirect(withQuery(appURL(view.Container.ID, page), rawQuery(c)), fiber.StatusTemporaryRedirect)
}

// isAsleep reports whether an app may be started without its user having seen why it is not running.
func isAsleep(view apps.ContainerView) bool {
	status := view.Status()
	return (status.State == state.Initial || status.State == state.Exited) && !status.Pending() &&
		!view.Instance.ShowsDiskStop()
}
