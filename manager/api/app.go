package api

import (
	"bytes"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func (a *API) registerApps(api fiber.Router) {
	a.registerSeat(api)
	a.registerWatch(api)
	a.route(api, "/apps", containerMedia, reading(a.listApps)).
		get(about{
			summary: "List the apps that you can open, favorites first, then by last use",
			right:   auth.ListContainers,
			query:   []query{pageQuery},
			out:     listOf[client.App](),
		})
	a.route(api, "/favourite/:container<guid>", containerMedia,
		methods{fiber.MethodPut: a.setFavourite(true), fiber.MethodDelete: a.setFavourite(false)}).
		put(about{
			summary: "Add an app to your favorites",
			right:   auth.ProxyContainer,
			status:  fiber.StatusNoContent,
		}).
		del(about{
			summary: "Remove an app from your favorites",
			right:   auth.ProxyContainer,
			status:  fiber.StatusNoContent,
		})
	a.route(api, "/picture/:container<guid>", anyMedia, methods{fiber.MethodGet: a.showPicture,
		fiber.MethodHead: a.showPicture, fiber.MethodPut: a.setPicture, fiber.MethodDelete: a.removePicture}).
		get(about{summary: "Download an app's thumbnail", right: auth.ProxyContainer, text: "image/*"}).
		put(about{
			summary: "Set an app's thumbnail from a PNG, JPEG or WebP image of up to 15 MiB, which is scaled down",
			right:   auth.EditContainer,
			body:    "image/*",
			status:  fiber.StatusNoContent,
		}).
		del(about{
			summary: "Remove an app's thumbnail",
			right:   auth.EditContainer,
			status:  fiber.StatusNoContent,
		})
}

func (a *API) listApps(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Apps.Openable(actor)
	if err != nil {
		return err
	}
	return list(c, all, func(o apps.Openable) (client.App, error) {
		out := client.App{
			UUID:         o.ID,
			Title:        o.Title,
			Description:  o.Description,
			Project:      o.Project,
			ProjectTitle: o.ProjectTitle,
			Favourite:    o.Favourite,
		}
		if o.Picture != "" {
			out.Picture = orNull("/containers/api/picture/" + o.ID)
		}
		out.DateUsed = timestampOrNull(o.UsedAt)
		return out, nil
	})
}

func (a *API) setFavourite(favourite bool) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error {
		return gone(c, a.service.Apps.SetFavourite(c.UserContext(), actor, id(c, "container"), favourite))
	}
}

func (a *API) showPicture(c *fiber.Ctx, actor auth.Actor) error {
	p, err := a.service.Apps.Picture(actor, id(c, "container"))
	if err != nil {
		return err
	}
	c.Set(fiber.HeaderContentType, p.Type)
	return c.Send(p.Data)
}

func (a *API) setPicture(c *fiber.Ctx, actor auth.Actor) error {
	if c.Get(fiber.HeaderContentEncoding) != "" {
		return errEncoding
	}
	picture := bytes.NewReader(c.Request().Body()) // c.Body would decompress it without a limit
	return gone(c, a.service.Apps.SetPicture(c.UserContext(), actor, id(c, "container"), picture))
}

func (a *API) removePicture(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Apps.RemovePicture(c.UserContext(), actor, id(c, "container")))
}
