package api

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
)

// csrfHeader is where a page of ours sends its session's CSRF token. A foreign page can't set it.
const csrfHeader = "X-CSRF-Token"

var (
	errNoCredentials = fault.New(fault.Unauthenticated, "Authentication credentials were not provided.")
	errBadToken      = fault.New(fault.Unauthenticated, "Invalid token.")
	// errBasic is of its own because clients of the original may use Basic and should learn what to do instead.
	errBasic = fault.New(fault.Unauthenticated,
		"Basic authentication is not supported here. Create an API token on the API tokens page or with \"POST "+
			"/tokens/api/login\", and send it as \"Authorization: token <key>\".")
	errCSRF = fault.New(fault.Forbidden, "CSRF Failed: CSRF token missing or incorrect.")
)

// actor finds out who calls: by API token, else by the browser's session. Credentials that are wrong are never made up
// for by others that come along, so that nobody acts as somebody they didn't mean to be.
func (a *API) actor(c *fiber.Ctx) (auth.Actor, error) {
	actor, err := a.known(c)
	return actor.From(c.Get(fiber.HeaderXForwardedFor)), err // the front door says it, and lets nobody else say it
}

func (a *API) known(c *fiber.Ctx) (auth.Actor, error) {
	if a.opts.Operator {
		return auth.Operator(), nil
	}
	if header := c.Get(fiber.HeaderAuthorization); header != "" {
		return a.byHeader(header)
	}
	session := c.Cookies(a.opts.SessionCookie)
	actor, err := a.service.People.BySession(session)
	if fault.CodeOf(err) == fault.Unauthenticated {
		return actor, errNoCredentials
	}
	if err == nil && !safe(c) && !auth.CheckCSRF(session, c.Get(csrfHeader)) {
		err = errCSRF
	}
	return actor, err
}

func (a *API) byHeader(header string) (auth.Actor, error) {
	if scheme, _, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "basic") {
		return auth.Actor{}, errBasic // checking a password costs too much to do it for each request
	}
	token, ok := auth.ParseAuthorization(header)
	if !ok {
		return auth.Actor{}, errBadToken
	}
	actor, err := a.service.People.ByToken(token)
	if fault.CodeOf(err) == fault.Unauthenticated {
		err = errBadToken
	}
	return actor, err
}

// safe tells whether the method is one that changes nothing; see tokenOnly for the two addresses where GET does.
func safe(c *fiber.Ctx) bool {
	return c.Method() == fiber.MethodGet || c.Method() == fiber.MethodHead
}

// tokenOnly refuses a browser's session: a link on a foreign page must not change anything.
func tokenOnly(h handler) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error {
		if !actor.API && !actor.Console {
			return notAllowed(c, fiber.MethodPost)
		}
		return h(c, actor)
	}
}
