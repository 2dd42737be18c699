package webui

import (
	"crypto/rand"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/manager/service/people"
)

func (ui *UI) registerLogin(app *fiber.App) {
	app.Get("/login/", ui.open(ui.showLogin))
	app.Post("/login/", ui.open(ui.login))
	app.Post("/login/kept", ui.open(ui.resumeKept))
	ui.registerOpenID(app)
	app.Get("/logout/", ui.page(ui.showLogout))
	app.Post("/logout/", ui.page(ui.logout))
}

// loginCookie ties a login form to the browser that was shown it, as there is no session yet.
const loginCookie = "kiosc_login"

type loginPage struct {
	frame
	Name, Next string
	// Domains are what people can log in with besides local accounts.
	Domains []people.Domain
	// Error is why the last attempt failed; empty for none.
	Error msg.Text
	// Provider is the OpenID provider's name; empty for none.
	Provider string
	// ProviderLogout is its logout page, which is offered after a logout from Kiosc.
	ProviderLogout string
	// Kept is a form to send after the login, sealed; empty for none.
	Kept string

	browser string // secret in loginCookie
}

type logoutPage struct{ frame }

var (
	loginTemplate  = parse("login.html")
	logoutTemplate = parse("logout.html")
)

// Render writes the page.
func (p loginPage) Render(w io.Writer) error { return loginTemplate.Execute(w, p) }

// Render writes the page.
func (p logoutPage) Render(w io.Writer) error { return logoutTemplate.Execute(w, p) }

func (ui *UI) loginPage(c *fiber.Ctx, name, next string, wrong msg.Text) loginPage {
	p := loginPage{frame: ui.plainFrame(c, "Log in"), Name: name, Next: next, Provider: ui.svc.People.OpenIDName(),
		Error: wrong, Kept: keptField(c), browser: ui.loginSecret(c)}
	p.CSRF = auth.CSRFToken(p.browser)
	if p.Neutral = ui.reviews(c) || ui.underReview(next); !p.Neutral {
		p.Domains = ui.svc.People.Domains()
	}
	return p
}

// loginSecret returns the secret in loginCookie, which it sets if necessary.
func (ui *UI) loginSecret(c *fiber.Ctx) string {
	secret := ui.cookie(c, loginCookie)
	if secret == "" {
		secret = rand.Text()
		ui.setCookie(c, loginCookie, secret, 0)
	}
	return secret
}

func (ui *UI) showLogin(c *fiber.Ctx) error {
	next := localPath(c.Query("next"), "/")
	if entry := ui.publicEntry(next); entry != "" {
		return c.Redirect(entry)
	}
	if _, err := ui.svc.People.BySession(ui.cookie(c, SessionCookie)); err == nil {
		return c.Redirect(next)
	}
	if ui.reviews(c) && c.Query("account") == "" {
		return render(c, fiber.StatusUnauthorized, ui.reviewEnded(c, next))
	}
	p := ui.loginPage(c, "", next, ui.linkEnded(c, next))
	p.Flash = ui.takeFlash(c)
	if c.Query("logout") == "oidc" && !p.Neutral {
		p.ProviderLogout = ui.svc.People.OpenIDLogoutURL()
	}
	return render(c, fiber.StatusOK, p)
}

func (ui *UI) login(c *fiber.Ctx) error {
	name, next := strings.TrimSpace(c.FormValue("username")), localPath(c.FormValue("next"), "/")
	if isBrowser(c) && !auth.CheckCSRF(ui.cookie(c, loginCookie), c.FormValue("csrf_token")) {
		if app, ok := ui.misrouted(c); ok {
			return fault.New(fault.Forbidden, misroutedMessage(app, c.Path()))
		}
		return render(c, fiber.StatusForbidden, ui.loginPage(c, name, next, errOldForm))
	}
	secret, err := ui.svc.People.LogIn(c.UserContext(), name, c.FormValue("password"), clientAddress(c))
	if err != nil {
		return ui.refuseLogin(c, err, name, next)
	}
	return ui.enter(c, secret, next)
}

// refuseLogin shows the login again, with the reason.
func (ui *UI) refuseLogin(c *fiber.Ctx, err error, name, next string) error {
	if fault.CodeOf(err) == fault.Internal {
		return err
	}
	status, message := answer(err)
	if status == fiber.StatusTooManyRequests || status == fiber.StatusServiceUnavailable {
		c.Set(fiber.HeaderRetryAfter, service.RetryAfter)
	}
	return render(c, status, ui.loginPage(c, name, next, message))
}

const errOldForm = "The login form has expired, or your browser blocks cookies for this site. Try again."

// isBrowser tells whether a page has sent the request, which browsers say over TLS and on localhost; elsewhere the
// pages of apps are known by their address. A program that logs in needs no form, and no page can make it log in.
func isBrowser(c *fiber.Ctx) bool {
	return c.Get("Sec-Fetch-Site") != "" || strings.Contains(c.Get(fiber.HeaderReferer), appPrefix)
}

// enter gives a new session to the browser, which goes on to next.
func (ui *UI) enter(c *fiber.Ctx, secret, next string) error {
	actor, err := ui.svc.People.BySession(secret)
	if err != nil {
		return err
	}
	// Apps at hosts of their own would go on with the earlier login for as long as that lasts.
	if old := ui.cookie(c, SessionCookie); old != "" {
		if _, err := ui.svc.People.BySession(old); err == nil {
			if err := ui.svc.People.LogOut(c.UserContext(), old); err != nil {
				ui.opts.Logger.Warn("an earlier login was not ended", "error", err)
			}
		}
	}
	ui.setCookie(c, SessionCookie, secret, int(ui.svc.People.SessionLife().Seconds()))
	ui.noteChange(c) // OpenID ends with a GET
	if err := ui.noteLogin(c, secret, actor.User.ID); err != nil {
		return err
	}
	if kept := ui.keptBy(c, actor.User.ID); kept != nil {
		return ui.resume(c, secret, next, kept)
	}
	return c.Redirect(next)
}

// clientAddress is where a request has come from. The front door says so, and lets nobody else say it.
func clientAddress(c *fiber.Ctx) string { return c.Get(fiber.HeaderXForwardedFor) }

func (ui *UI) showLogout(v *request) error {
	return render(v.Ctx, fiber.StatusOK, logoutPage{ui.frame(v, "Log out")})
}

func (ui *UI) logout(v *request) error {
	if err := ui.svc.People.LogOut(v.UserContext(), v.Session); err != nil {
		return err
	}
	ui.setCookie(v.Ctx, SessionCookie, "", -1)
	if err := ui.noteLogin(v.Ctx, v.Session, v.Actor.User.ID); err != nil { // it may predate an upgrade or a new key
		return err
	}
	ui.setFlash(v.Ctx, flash{Text: "You are logged out."})
	if v.Actor.User.Auth() == state.AuthOIDC && ui.svc.People.OpenIDLogoutURL() != "" {
		return v.Redirect("/login/?logout=oidc")
	}
	return v.Redirect("/login/")
}
