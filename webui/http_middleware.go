package webui

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/locale"
	"kiosc/manager/service"
	"kiosc/manager/service/apps"
	"kiosc/manager/service/projects"
	"kiosc/manager/web/incoming"
)

// SessionCookie is the name of the cookie that has a login's secret, behind Options.CookiePrefix.
const SessionCookie = "kiosc_session"

// maxForm bounds the body of a POST, in bytes: the longest allowed fields, each of their bytes escaped as three.
const maxForm = 1 << 20

// maxReturn bounds the address, in bytes, to which somebody goes after the login: a link to an app may carry all that
// is chosen there.
const maxReturn = 32 << 10

// contentPolicy allows nothing from elsewhere, nothing inline, and no frame around a page. Bootstrap has its icons of
// form fields as data: images. What follows form-action holds for where a form leads in the end, too.
const contentPolicy = "default-src 'self'; img-src 'self' data:; object-src 'none'; base-uri 'none'; " +
	"frame-ancestors 'none'; form-action 'self'"

// request is one request of somebody who is logged in.
type request struct {
	*fiber.Ctx
	Actor auth.Actor
	// Session is the secret in the cookie.
	Session string
	// viewed is the project of the URL, once the handler has loaded it.
	viewed *projects.View
}

// handler answers a visit. An error becomes an error page, or JSON for a script.
type handler func(v *request) error

type languageKey struct{}

// languageOf is the language in which somebody is answered: that of the account, once it is known who asks, else the
// one that the browser asks for.
func languageOf(c *fiber.Ctx) locale.Language {
	setting, _ := c.Locals(languageKey{}).(string)
	return locale.Choose(setting, c.Get(fiber.HeaderAcceptLanguage))
}

// headers go with every answer but assets.
func (ui *UI) headers(c *fiber.Ctx) {
	policy := contentPolicy
	if sources := ui.appSources(c); sources != "" {
		policy += " " + sources
	}
	c.Set(fiber.HeaderContentSecurityPolicy, policy)
	c.Set(fiber.HeaderXContentTypeOptions, "nosniff")
	c.Set(fiber.HeaderXFrameOptions, "DENY")
	c.Set(fiber.HeaderReferrerPolicy, "same-origin")
	c.Set(fiber.HeaderCacheControl, "no-store")
	// Cuts the tie to an app that opened the page in a new window in order to read it.
	c.Set("Cross-Origin-Opener-Policy", ui.opts.OpenerPolicy(c.Get(fiber.HeaderUserAgent)))
	c.Set("Cross-Origin-Resource-Policy", "same-origin")
	if ui.svc.Site.Stale() {
		c.Set(service.StaleHeader, "true")
	}
}

// open wraps a handler of a page for which nobody has to be logged in. A POST must not come from another site.
func (ui *UI) open(h fiber.Handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		ui.headers(c)
		if err := ui.refuse(c); err != nil {
			return ui.fail(c, err)
		}
		ui.catchUp(c)
		if err := h(c); err != nil {
			return ui.fail(c, err)
		}
		if c.Method() == fiber.MethodPost {
			ui.noteChange(c)
		}
		return nil
	}
}

// page wraps a handler of a page for people who are logged in; others are sent to the login. A POST needs the CSRF
// token, and counts only once its question is answered.
func (ui *UI) page(h handler) fiber.Handler { return ui.open(ui.asPage(h)) }

// asPage is page without open.
func (ui *UI) asPage(h handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		v, err := ui.visit(c)
		if err != nil {
			answered, failed := ui.afterLogin(c, err)
			if answered || failed != nil {
				return failed
			}
			return err
		}
		if c.Method() == fiber.MethodPost && len(c.Request().PostArgs().Peek(askField)) > 0 {
			return ui.askFirst(v)
		}
		return h(v)
	}
}

// data wraps a handler that answers scripts: with nobody logged in it says 401, because a script can't log in.
func (ui *UI) data(h handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		ui.headers(c)
		ui.catchUp(c)
		c.Request().Header.Set(fiber.HeaderAccept, fiber.MIMEApplicationJSON)
		if err := incoming.CheckHead(c); err != nil {
			return ui.fail(c, err)
		}
		v, err := ui.visit(c)
		if err == nil {
			err = h(v)
		}
		if err != nil {
			return ui.fail(c, err)
		}
		return nil
	}
}

// uploading wraps a handler of a POST whose form may have files. The handler reads the form itself, as it comes, and
// must call checkToken before it does anything for it.
func (ui *UI) uploading(h handler) fiber.Handler {
	return func(c *fiber.Ctx) error {
		ui.headers(c)
		err := cmp.Or(incoming.CheckHead(c), ui.refuseCrossSite(c))
		if err == nil && !wantsJSON(c) {
			err = refuseScripts(c)
		}
		var v *request
		if err == nil {
			ui.catchUp(c)
			v, err = ui.visitor(c)
		}
		if err == nil {
			err = h(v)
		}
		if err != nil {
			return ui.fail(c, err)
		}
		ui.noteChange(c)
		return nil
	}
}

// checkToken checks the CSRF token of a form with files, by the fields that came before the first of them.
func (v *request) checkToken(fields map[string]string) error {
	token := v.Get("X-CSRF-Token")
	if token == "" {
		token = fields["csrf_token"]
	}
	if !auth.CheckCSRF(v.Session, token) {
		return errStalePage
	}
	return nil
}

// visitor finds out who asks.
func (ui *UI) visitor(c *fiber.Ctx) (*request, error) {
	if c.Locals(byLinkKey{}) != nil {
		return ui.visitorOf(c, c.Params("container"))
	}
	return ui.loggedIn(c)
}

func (ui *UI) loggedIn(c *fiber.Ctx) (*request, error) {
	v := &request{Ctx: c, Session: strings.Clone(ui.cookie(c, SessionCookie))}
	var err error
	v.Actor, err = ui.svc.People.BySession(v.Session)
	v.Actor = v.Actor.From(clientAddress(c))
	c.Locals(languageKey{}, v.Actor.User.Language)
	return v, err
}

// visit finds out who asks, and checks the CSRF token of a POST.
func (ui *UI) visit(c *fiber.Ctx) (*request, error) {
	v, err := ui.visitor(c)
	if err != nil {
		return nil, err
	}
	if c.Method() != fiber.MethodPost {
		return v, nil
	}
	token := c.Get("X-CSRF-Token")
	if token == "" {
		token = c.FormValue("csrf_token")
	}
	if !auth.CheckCSRF(v.Session, token) {
		return nil, errStalePage
	}
	return v, nil
}

var (
	errStalePage = fault.New(fault.Forbidden, "This page has expired, so nothing was changed. Go back, reload the "+
		"page and try again.")
	errCrossSite = fault.New(fault.Forbidden, "This request came from another site, so nothing was changed.")
	errScript    = fault.New(fault.Forbidden, "This page cannot be embedded or loaded by a script. Open it in a new "+
		"tab.")
	errTooLong = fiber.NewError(fiber.StatusRequestEntityTooLarge, tooLongText)
	errNoPage  = fault.New(fault.NotFound, "This page does not exist.")
)

const tooLongText = "The form exceeds the limit of 1 MiB. Shorten your input and try again."

// refuse turns away what no page answers: invalid text, a form from another site or of any length, and a script that
// wants a page. A script may send a form if it takes JSON for an answer, which never has a token in it.
func (ui *UI) refuse(c *fiber.Ctx) error {
	if c.Method() != fiber.MethodPost || !wantsJSON(c) {
		if err := refuseScripts(c); err != nil {
			return err
		}
	}
	if err := incoming.CheckHead(c); err != nil || c.Method() != fiber.MethodPost {
		return err
	}
	length := c.Request().Header.ContentLength()
	if length > maxForm || length < 0 && c.Request().IsBodyStream() || len(c.Request().Body()) > maxForm {
		return errTooLong
	}
	return cmp.Or(ui.refuseCrossSite(c), incoming.CheckForm(c))
}

// refuseScripts keeps the pages, and with them the CSRF token, from the scripts of apps, which run in the same origin.
// Browsers tell what a request is for, over TLS and on localhost; they don't let scripts change that.
func refuseScripts(c *fiber.Ctx) error {
	if dest := c.Get("Sec-Fetch-Dest"); dest != "" && dest != "document" {
		return errScript
	}
	return nil
}

// refuseCrossSite also protects the login, where there is no session yet whose token could be checked.
func (ui *UI) refuseCrossSite(c *fiber.Ctx) error {
	switch c.Get("Sec-Fetch-Site") {
	case "same-origin", "none":
		return nil
	case "":
	default:
		return errCrossSite
	}
	origin := c.Get(fiber.HeaderOrigin)
	switch {
	case origin == "", ui.isHere(c, origin): // no browser of today, or this site's
		return nil
	case origin == "null":
		return errCrossSite
	}
	ui.opts.Logger.Warn("rejected a form whose origin differs from the Host header; a reverse proxy must forward the "+
		"original host", "origin", origin, "host", c.Hostname())
	return fault.New(fault.Forbidden, msg.New("The request came from %s but was addressed to %s, so nothing was "+
		"changed. If both are this site, its reverse proxy does not forward the Host header correctly.", origin,
		c.Hostname()))
}

// isHere tells whether an origin is this site's, as the request names it. The front door has the request name the site
// where a page of KIOSC_URL has sent it.
func (ui *UI) isHere(c *fiber.Ctx, origin string) bool {
	return ui.opts.SameOrigin(origin, string(c.Context().Host())) || ui.opts.SameOrigin(origin, c.Hostname())
}

// wantsJSON tells whether a script asks rather than a person.
func wantsJSON(c *fiber.Ctx) bool {
	accept := c.Get(fiber.HeaderAccept)
	return strings.Contains(accept, fiber.MIMEApplicationJSON) && !strings.Contains(accept, fiber.MIMETextHTML)
}

// returnTo is where somebody goes after the login: the page asked for, or the one with the form that was sent.
func (ui *UI) returnTo(c *fiber.Ctx) string {
	if c.Method() == fiber.MethodGet {
		return localPath(c.OriginalURL(), "/")
	}
	from, err := url.Parse(c.Get(fiber.HeaderReferer))
	if err != nil || !ui.isHere(c, from.Scheme+"://"+from.Host) {
		return "/"
	}
	return localPath(from.RequestURI(), "/")
}

// localPath returns path where it stays on this site whatever a browser makes of it, else otherwise. The login itself
// is nowhere to go to.
func localPath(path, otherwise string) string {
	if !strings.HasPrefix(path, "/") || strings.HasPrefix(path, "//") || len(path) > maxReturn {
		return otherwise
	}
	for _, r := range path {
		if r < ' ' || r == '\\' || r == 0x7f { // browsers drop control characters and take \ for /
			return otherwise
		}
	}
	u, err := url.Parse(path)
	if err != nil || u.Host != "" || u.Scheme != "" {
		return otherwise
	}
	if page := strings.Trim(u.Path, "/"); page == "login" || page == "logout" {
		return otherwise
	}
	return strings.Clone(path)
}

// id returns the id in a route's parameter; what isn't one is an unknown page.
func id(c *fiber.Ctx, name string) (string, error) {
	text := c.Params(name)
	parsed, err := uuid.Parse(text)
	if err != nil || parsed.String() != text {
		return "", errNoPage
	}
	return parsed.String(), nil
}

// container looks up the container of the address for the visitor.
func (ui *UI) container(v *request) (apps.ContainerView, error) {
	container, err := id(v.Ctx, "container")
	if err != nil {
		return apps.ContainerView{}, err
	}
	return ui.svc.Apps.Container(v.Actor, container)
}

// cookie reads what setCookie has set.
func (ui *UI) cookie(c *fiber.Ctx, name string) string { return c.Cookies(ui.opts.CookiePrefix + name) }

// setCookie sends a cookie that scripts can't read. A negative age deletes it.
func (ui *UI) setCookie(c *fiber.Ctx, name, value string, age int) {
	c.Cookie(&fiber.Cookie{Name: ui.opts.CookiePrefix + name, Value: value, Path: "/", MaxAge: age, HTTPOnly: true,
		Secure: ui.opts.Secure(c), SameSite: fiber.CookieSameSiteLaxMode})
}
