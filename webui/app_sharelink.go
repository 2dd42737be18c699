package webui

import (
	"io"
	"regexp"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/sharing"
)

// LinkCookie begins the names of the cookies of those who have opened a link to an app, before the container's id and
// behind Options.CookiePrefix. Each app has its own, so that links to several apps can be used side by side.
const LinkCookie = "kiosc_link_"

func (ui *UI) registerLink(app *fiber.App) {
	for _, path := range []string{sharing.LinkPath + ":secret", sharing.LinkPath + ":secret" + belowAlias} {
		app.Get(path, ui.alias(ui.open(ui.showSharedApp), ui.sharedAppForToken))
		app.Post(path, ui.alias(ui.open(ui.openSharedApp), ui.sharedAppForToken))
	}
}

// sharedAppForToken treats a token like a member's login: the link names the app, but grants nothing.
func (ui *UI) sharedAppForToken(v *request) (view apps.ContainerView, err error) {
	hideLink(v.Ctx)
	found, err := ui.svc.Sharing.FindLink(notation.LinkSecret(v.Params("secret")), clientAddress(v.Ctx))
	if err != nil {
		return view, err
	}
	if view, err = ui.svc.Apps.Visited(v.Actor, found.Container); err == nil && found.Review {
		return view, errKnown
	}
	return view, err
}

// linkPage is what somebody sees first who has a link to an app. Nobody has come in yet, so that programs which look at
// the links in mails take nobody's place.
type linkPage struct {
	frame
	App sharing.Invited
	// Action is the link with its page and query.
	Action string
	// Error is why the app was not opened; empty for none.
	Error msg.Text
	// Login is offered to a public version's visitor who is not logged in.
	Login string
}

const lobbyPath = "/containers/proxy/lobby/"

var linkTemplate = parse("link.html")

// Render writes the page.
func (p linkPage) Render(w io.Writer) error { return linkTemplate.Execute(w, p) }

// hideLink keeps the link's secret from the app, to which the browser goes on from here.
func hideLink(c *fiber.Ctx) { c.Set(fiber.HeaderReferrerPolicy, "strict-origin") }

func (ui *UI) showSharedApp(c *fiber.Ctx) error {
	hideLink(c)
	secret := notation.LinkSecret(c.Params("secret"))
	found, err := ui.svc.Sharing.FindLink(secret, clientAddress(c))
	if err != nil {
		return err
	}
	if in, err := ui.isIn(c, &found); in || err != nil {
		return orRedirect(c, err, lobbyOfAlias(c, found.Container))
	}
	return render(c, fiber.StatusOK, ui.linkPage(c, found, secret, ""))
}

func (ui *UI) linkPage(c *fiber.Ctx, found sharing.Invited, secret string, wrong msg.Text) linkPage {
	if found.Review {
		found.Title = languageOf(c).Text(apps.ReviewTitle)
	}
	p := linkPage{frame: ui.frameFor(c, auth.Actor{}, found.Title), App: found, Error: wrong}
	p.Action = withAliasTarget(c, sharing.LinkPath+secret)
	p.Neutral = found.Review
	return p
}

func orRedirect(c *fiber.Ctx, err error, to string) error {
	if err != nil {
		return err
	}
	return c.Redirect(to)
}

func (ui *UI) openSharedApp(c *fiber.Ctx) error {
	hideLink(c)
	link := notation.LinkSecret(c.Params("secret"))
	found, err := ui.svc.Sharing.FindLink(link, clientAddress(c))
	if err != nil {
		return err
	}
	if in, err := ui.isIn(c, &found); in || err != nil {
		return orRedirect(c, err, lobbyOfAlias(c, found.Container))
	}
	found, secret, life, err := ui.svc.Sharing.OpenLink(c.UserContext(), link, c.FormValue("password"),
		c.FormValue("accepted") != "", clientAddress(c))
	if err != nil && found.Container != "" {
		return refuseEntry(c, err, func(why msg.Text) linkPage { return ui.linkPage(c, found, link, why) })
	}
	if err != nil {
		return err
	}
	ui.setCookie(c, LinkCookie+found.Container, secret, int(life.Seconds()))
	return c.Redirect(lobbyOfAlias(c, found.Container))
}

// refuseEntry shows the landing page again, with the reason.
func refuseEntry(c *fiber.Ctx, err error, landing func(why msg.Text) linkPage) error {
	if fault.CodeOf(err) == fault.Internal {
		return err
	}
	status, message := answer(err)
	if status == fiber.StatusTooManyRequests || status == fiber.StatusServiceUnavailable {
		c.Set(fiber.HeaderRetryAfter, service.RetryAfter)
	}
	return render(c, status, landing(message))
}

// byLink has what leads to an app also serve those who have come by a link to it. All other pages know only who is
// logged in.
func byLink(h fiber.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		c.Locals(byLinkKey{}, true)
		return h(c)
	}
}

type byLinkKey struct{}

// visitorOf finds out who wants to see an app: who is logged in and has access to it, or else who has come by a link.
// Who reviews the app stays unknown, also with a login.
func (ui *UI) visitorOf(c *fiber.Ctx, container string) (*request, error) {
	v, err := ui.loggedIn(c)
	link := ui.cookie(c, LinkCookie+container)
	if link == "" {
		return v, err
	}
	if err == nil && !sharing.ForReview(link) {
		if _, err := ui.svc.Apps.Visited(v.Actor, container); fault.CodeOf(err) != fault.NotFound {
			return v, nil
		}
	}
	a, linkErr := ui.svc.People.Visitor(link)
	if linkErr != nil {
		return v, err
	}
	return &request{Ctx: c, Actor: a.From(clientAddress(c)), Session: strings.Clone(link)}, nil
}

// isIn tells whether somebody can open an app without taking a place of the link. The error is for who would come as a
// known user by a link for a review.
func (ui *UI) isIn(c *fiber.Ctx, to *sharing.Invited) (bool, error) {
	v, err := ui.visitorOf(c, to.Container)
	if err == nil {
		_, err = ui.svc.Apps.Visited(v.Actor, to.Container)
	}
	switch {
	case err != nil:
		return false, nil
	case !to.Review || state.CameForReview(v.Actor.User.Name):
		return true, nil
	case v.Actor.App == "":
		return false, errKnown
	}
	return false, nil // came by another link, under its name
}

var proxied = regexp.MustCompile(`^(?:/v/|` + appPrefix + `(?:lobby/|open/)?)([0-9a-f-]{36})(?:[/?]|$)`)

// linkEnded tells somebody who is sent to the login why, if a link has led to the app before; it is empty for others.
func (ui *UI) linkEnded(c *fiber.Ctx, next string) msg.Text {
	app := proxied.FindStringSubmatch(next)
	if app == nil || ui.cookie(c, LinkCookie+app[1]) == "" {
		return ""
	}
	return "Your session has ended. Open your link again, or ask the sender for a new one. If you have an account, " +
		"log in."
}
