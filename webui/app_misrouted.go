package webui

import (
	"net/url"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
)

// appPrefix is where apps are that have no host of their own.
const appPrefix = "/containers/proxy/"

// askedByBrowsers is how the paths begin that browsers ask for by themselves, whatever page they show.
var askedByBrowsers = []string{"/favicon.ico", "/apple-touch-icon", "/.well-known/"}

// misrouted finds the app whose page has sent the visitor here, where the app doesn't reach. That happens to apps which
// take the root of the site for their own, below Kiosc's own address. It notes the request for the app's log.
func (ui *UI) misrouted(c *fiber.Ctx) (app apps.ContainerView, ok bool) {
	if slices.ContainsFunc(askedByBrowsers, func(begin string) bool { return strings.HasPrefix(c.Path(), begin) }) {
		return app, false
	}
	from, err := url.Parse(c.Get(fiber.HeaderReferer))
	if err != nil || !ui.isHere(c, from.Scheme+"://"+from.Host) {
		return app, false
	}
	rest, below := strings.CutPrefix(from.Path, appPrefix)
	container, _, _ := strings.Cut(rest, "/")
	if !below || uuid.Validate(container) != nil {
		return app, false
	}
	v, err := ui.visitor(c)
	if err != nil {
		return app, false
	}
	app, err = ui.svc.Apps.Container(v.Actor, container)
	if err != nil || !app.Rights[auth.ProxyContainer] {
		return app, false
	}
	if ui.opts.Misrouted != nil {
		ui.opts.Misrouted(app.ID, strings.Clone(v.Actor.User.Name), c.Method()+" "+strings.Clone(c.Path()))
	}
	return app, true
}

// misroutedMessage says what an app has done and who can mend it.
func misroutedMessage(app apps.ContainerView, path string) msg.Text {
	return msg.New("The app “%s” linked to %s, which is outside its URL. Ask the app's maintainer to set its base URL "+
		"to %s%s/.", app.Spec().Title, path, appPrefix, app.ID)
}
