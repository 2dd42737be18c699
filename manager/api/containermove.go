package api

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerContainerMove(api fiber.Router) {
	a.route(api, "/move/:container<guid>", containerMedia, methods{fiber.MethodPost: a.moveContainer}).
		post(about{
			summary: "Move a stopped container to another project, without its volumes and share links",
			right:   auth.DeleteContainer,
			in:      client.MoveContainerInput{},
			out:     client.Container{},
		})
}

func (a *API) moveContainer(c *fiber.Ctx, actor auth.Actor) error {
	project, err := read(c, func(in *input) string { return strings.ToLower(in.text("project")) })
	if err != nil {
		return err
	}
	if _, err := a.service.Apps.Move(c.UserContext(), actor, id(c, "container"), project); err != nil {
		return err
	}
	return a.showContainer(c, actor)
}
