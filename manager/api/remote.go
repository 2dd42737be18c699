package api

import (
	"errors"
	"net/url"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/service/upstream"
	"kiosc/manager/web/incoming"
)

// registerRemote adds the one address where other sites ask, which show by a secret in it who they are.
func (a *API) registerRemote(app *fiber.App) {
	app.Get(upstream.Path+":secret", a.remoteAnswer)
}

// remoteAnswer gives a target site its projects. It logs nothing of the address, which has the secret.
func (a *API) remoteAnswer(c *fiber.Ctx) error {
	unasked(c)
	wants, ok := upstream.WantsOf(c.Get(fiber.HeaderAccept), c.Get(upstream.Extension))
	if !ok {
		return a.fail(c, errVersion)
	}
	if err := incoming.CheckHead(c); err != nil {
		return a.fail(c, err)
	}
	secret, err := url.PathUnescape(c.Params("secret"))
	if err != nil {
		secret = ""
	}
	// The front door says where a request comes from, and lets nobody else say it.
	raw, err := a.service.Upstream.Answer(a.closing, secret, c.Get(fiber.HeaderXForwardedFor), wants)
	var known *fault.Error
	switch {
	case errors.Is(err, upstream.ErrUnknownSite):
		return render(c, fiber.StatusUnauthorized, upstream.ErrUnknownSite.Message.String())
	case errors.As(err, &known):
		return a.fail(c, err)
	case err != nil:
		a.opts.Logger.Error("responding to a remote site failed", "error", err)
		return detail(c, fiber.StatusInternalServerError, generalText)
	}
	c.Set(fiber.HeaderContentType, upstream.ContentType(wants.Version))
	return c.Send(raw)
}
