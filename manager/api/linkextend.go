package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerLinkExtension(api fiber.Router) {
	a.route(api, "/links/:container<guid>/:link<guid>/extend", containerMedia, methods{fiber.MethodPost: a.extendLink}).
		post(about{
			summary: "Extend a share or review link, so that it expires the given number of days from now",
			right:   auth.ShareApp,
			in:      client.ShareLinkExtension{},
			needs:   []string{"days"},
			out:     client.ShareLink{},
		})
}

func (a *API) extendLink(c *fiber.Ctx, actor auth.Actor) error {
	in, err := strictBody[client.ShareLinkExtension](c, "days")
	if err != nil {
		return err
	}
	l, err := a.service.Sharing.ExtendLink(c.UserContext(), actor, id(c, "container"), id(c, "link"), in.Days)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, linkOf(l))
}
