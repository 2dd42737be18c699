package webui

import (
	"errors"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
	"kiosc/manager/service/versions"
)

func (ui *UI) registerPermanentURL(app *fiber.App) {
	root, open := versions.Path(":container"), ui.alias(ui.open(ui.openVersion), ui.versionForToken)
	for _, path := range []string{root, strings.TrimSuffix(root, "/") + belowAlias} {
		app.Get(path, open)
		app.Post(path, open)
	}
}

func (ui *UI) versionForToken(v *request) (view apps.ContainerView, err error) {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return view, err
	}
	switch gone, err := ui.svc.Sharing.Withdrawal(v.Actor, container); {
	case err != nil:
		return view, err
	case gone != nil:
		return view, gone
	}
	view, err = ui.svc.Apps.Visited(v.Actor, container)
	if fault.CodeOf(err) == fault.NotFound || err == nil && view.Container.Version == nil {
		return view, versions.ErrNoVersion
	}
	return view, err
}

// openVersion serves the permanent URL. Without access, a GET only shows a public version's landing page, so that
// crawlers start nothing and take no visitor's place.
func (ui *UI) openVersion(c *fiber.Ctx) error {
	container, err := id(c, "container")
	if err != nil {
		return err
	}
	if err := ui.withdrawal(c, container); err != nil {
		return err
	}
	refusal := ui.checkVisitor(c, container)
	if refusal == nil {
		return c.Redirect(lobbyOfAlias(c, container))
	}
	found, err := ui.svc.Sharing.FindPublic(container, clientAddress(c))
	switch {
	case errors.Is(err, sharing.ErrNotPublic) && fault.CodeOf(refusal) == fault.Unauthenticated:
		return c.Redirect("/login/?next=" + url.QueryEscape(withAliasTarget(c, versions.Path(container))))
	case errors.Is(err, sharing.ErrNotPublic) && fault.CodeOf(refusal) == fault.NotFound:
		return versions.ErrNoVersion
	case errors.Is(err, sharing.ErrNotPublic):
		return refusal
	case err != nil:
		return err
	case c.Method() != fiber.MethodPost:
		return render(c, fiber.StatusOK, ui.landingPage(c, found, ""))
	}
	secret, life, err := ui.svc.Sharing.OpenPublic(c.UserContext(), container, c.FormValue("accepted") != "",
		clientAddress(c))
	if err != nil {
		return refuseEntry(c, err, func(why msg.Text) linkPage { return ui.landingPage(c, found, why) })
	}
	ui.setCookie(c, LinkCookie+container, secret, int(life.Seconds()))
	return c.Redirect(lobbyOfAlias(c, container))
}

// checkVisitor returns nil if the request's login or link visit opens the version.
func (ui *UI) checkVisitor(c *fiber.Ctx, container string) error {
	v, err := ui.visitorOf(c, container)
	if err != nil {
		return err
	}
	view, err := ui.svc.Apps.Visited(v.Actor, container)
	if err == nil && v.Actor.App == "" && view.Container.Version == nil { // a link's view never has a Version
		return versions.ErrNoVersion
	}
	return err
}

func (ui *UI) landingPage(c *fiber.Ctx, found sharing.Invited, wrong msg.Text) linkPage {
	p := linkPage{frame: ui.frameFor(c, auth.Actor{}, found.Title), App: found, Error: wrong}
	p.Action = withAliasTarget(c, versions.Path(found.Container))
	if _, err := ui.loggedIn(c); err != nil {
		p.Login = "/login/?account=true&next=" + url.QueryEscape(p.Action)
	}
	return p
}

// withdrawal returns a *sharing.Withdrawal if the ID is that of a withdrawn version.
func (ui *UI) withdrawal(c *fiber.Ctx, container string) error {
	v, _ := ui.loggedIn(c) // the actor is anonymous without a login
	gone, err := ui.svc.Sharing.Withdrawal(v.Actor, container)
	if gone != nil {
		return gone
	}
	return err
}

// towardApp is page for a GET that leads to an app, and so also to a withdrawn or a public version. query returns what
// the landing page passes on to the loading page.
func (ui *UI) towardApp(h handler, query func(c *fiber.Ctx, container string) string) fiber.Handler {
	page := ui.asPage(h)
	return byLink(ui.open(func(c *fiber.Ctx) error {
		container := c.Params("container")
		if err := ui.withdrawal(c, container); err != nil {
			return err
		}
		if ui.svc.Sharing.IsPublic(container) && ui.checkVisitor(c, container) != nil {
			return c.Redirect(withQuery(versions.Path(container), query(c, container)))
		}
		return page(c)
	}))
}

// lobbyQuery makes the URL of a page absolute, because the landing page passes any other next on to the app.
func lobbyQuery(c *fiber.Ctx, container string) string {
	if page, ok := strings.CutPrefix(c.Query("next"), pagePrefix); ok {
		return joinQueries("next="+url.QueryEscape(appURL(container, "")+page), withoutKeys(rawQuery(c), "next"))
	}
	return rawQuery(c)
}

func appLoginQuery(c *fiber.Ctx, container string) string {
	return "next=" + url.QueryEscape(appURL(container, "")+strings.TrimPrefix(c.Query("next"), "/"))
}

// publicEntry returns the landing page for a URL within a public version, or "".
func (ui *UI) publicEntry(target string) string {
	app := proxied.FindStringSubmatch(target)
	if app == nil || !strings.HasPrefix(target, appURL(app[1], "")) || !ui.svc.Sharing.IsPublic(app[1]) {
		return ""
	}
	return versions.Path(app[1]) + "?next=" + url.QueryEscape(target)
}

// withdrawnPage is what remains at a withdrawn version's URLs.
type withdrawnPage struct {
	frame
	Gone *sharing.Withdrawal
	At   msg.Text
	// Login is set if an account might reveal more.
	Login string
}

var withdrawnTemplate = parse("withdrawn.html")

// Render writes the page.
func (p withdrawnPage) Render(w io.Writer) error { return withdrawnTemplate.Execute(w, p) }

func (ui *UI) showWithdrawal(c *fiber.Ctx, gone *sharing.Withdrawal) error {
	v, err := ui.loggedIn(c)
	if wantsJSON(c) {
		return c.Status(fiber.StatusGone).JSON(fiber.Map{"message": languageOf(c).Text(gone.Text())})
	}
	p := withdrawnPage{frame: ui.plainFrame(c, "Version withdrawn"), Gone: gone}
	p.At = msg.Time(gone.At.UTC(), time.DateOnly)
	if p.Neutral = ui.reviews(c); err == nil {
		p.frame = ui.frame(v, "Version withdrawn")
		p.Sidebar = nil
	} else if gone.Title == "" {
		p.Login = "/login/?account=true&next=" + url.QueryEscape(versions.Path(gone.ID))
	}
	return render(c, fiber.StatusGone, p)
}
