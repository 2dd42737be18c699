package webui

import (
	"errors"
	"html/template"
	"io"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/manager/service/sharing"
)

// generalError is all that people see of a fault of Kiosc; the log has the cause.
const generalError = "An internal error occurred. Try again, and contact an administrator if it persists."

// errorTitles are the headings of error pages.
var errorTitles = map[int]msg.Text{
	400: "Invalid request",
	401: "Login required",
	403: "Access denied",
	404: "Not found",
	405: "Method not allowed",
	409: "Conflict",
	413: "Request too large",
	429: "Too many requests",
	500: "Internal error",
	503: "Temporarily unavailable",
	507: "Insufficient disk space",
}

type errorPage struct {
	frame
	Message string
	// Request is its id, by which the log has the cause; empty where the page says it all.
	Request string
	// LoginHelp is set if a login has failed.
	LoginHelp bool
}

var errorTemplate = parse("error.html")

// Render writes the page.
func (p errorPage) Render(w io.Writer) error { return errorTemplate.Execute(w, p) }

// answer is an error's HTTP status and what people see of it.
func answer(err error) (status int, message msg.Text) {
	var e *fault.Error
	var f *fiber.Error
	switch {
	case errors.As(err, &e) && e.Code != fault.Internal:
		return service.Status(err), e.Message
	case errors.As(err, &f) && f.Code == fiber.StatusNotFound:
		return f.Code, errNoPage.Message
	case errors.As(err, &f) && f.Code == fiber.StatusRequestEntityTooLarge:
		return f.Code, tooLongText
	case errors.As(err, &f) && f.Code < 500:
		return f.Code, msg.Stored(f.Message, msg.OfError(err))
	}
	return fiber.StatusInternalServerError, generalError
}

// pathForLog is the path of a request without the secret of an invite or of a link to an app.
func pathForLog(c *fiber.Ctx) string {
	if secret := c.Params("secret"); secret != "" {
		return strings.Replace(c.Path(), secret, "<masked>", 1)
	}
	return c.Path()
}

// fail answers with an error: a page in plain words, or JSON for a script.
func (ui *UI) fail(c *fiber.Ctx, err error) error {
	if gone, ok := errors.AsType[*sharing.Withdrawal](err); ok {
		return ui.showWithdrawal(c, gone)
	}
	status, message := answer(err)
	if status == fiber.StatusInternalServerError {
		ui.opts.Logger.Error("cannot render a page", "method", c.Method(), "path", pathForLog(c), "request",
			c.Get(fiber.HeaderXRequestID), "error", err)
	}
	if status == fiber.StatusTooManyRequests || status == fiber.StatusServiceUnavailable {
		c.Set(fiber.HeaderRetryAfter, service.RetryAfter)
	}
	if status == fiber.StatusNotFound || errors.Is(err, errScript) {
		if app, ok := ui.misrouted(c); ok {
			message = misroutedMessage(app, c.Path())
		} else if status == fiber.StatusNotFound && ui.offerAccess(c) {
			return nil
		}
	}
	if c.Locals(languageKey{}) == nil { // an address that no handler has
		_, _ = ui.loggedIn(c)
	}
	l := languageOf(c)
	translated := l.Text(message)
	if wantsJSON(c) {
		return c.Status(status).JSON(fiber.Map{"message": translated})
	}
	title := errorTitles[status]
	if title == "" {
		title = errorTitles[400]
	}
	p := errorPage{frame: ui.plainFrame(c, title), Message: translated}
	p.Neutral = ui.reviews(c)
	p.LoginHelp = !p.Neutral && slices.Contains([]string{"/login/", openIDBegin, openIDEnd}, c.Route().Path)
	if status == fiber.StatusInternalServerError {
		p.Request = c.Get(fiber.HeaderXRequestID)
	}
	// No script of an app may read the token from an error page either.
	if session := ui.cookie(c, SessionCookie); session != "" && !p.Neutral && refuseScripts(c) == nil {
		if a, err := ui.svc.People.BySession(session); err == nil {
			viewer := ui.audienceOf(a)
			p.UserName, p.CSRF = a.User.Name, auth.CSRFToken(session)
			p.Nav, p.Contributes = navFor("", viewer), viewer >= contributors
		}
	}
	if err := render(c, status, p); err != nil {
		ui.opts.Logger.Error("cannot render an error page", "error", err)
		return c.Status(status).SendString(template.HTMLEscapeString(strings.TrimSpace(translated)))
	}
	return nil
}

// ErrorHandler is for fiber.Config: it answers unknown addresses, too large bodies and whatever other handlers leave
// with a page of this UI, or with JSON for a program that asks for it.
func (ui *UI) ErrorHandler(c *fiber.Ctx, err error) error {
	ui.headers(c)
	return ui.fail(c, err)
}
