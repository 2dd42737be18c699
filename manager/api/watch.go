package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerWatch(api fiber.Router) {
	watch := reading(answer(a.showWatch))
	watch[fiber.MethodPut], watch[fiber.MethodDelete] = a.setWatching(true), a.setWatching(false)
	a.route(api, "/watch/:container<guid>", containerMedia, watch).
		get(about{summary: "Show whether you watch an app", right: auth.ViewContainer, out: client.Watch{}}).
		put(about{
			summary: "Watch an app, to be notified when it fails and recovers",
			right:   auth.UpdateNotices,
			status:  fiber.StatusNoContent,
		}).
		del(about{
			summary: "Stop watching an app",
			right:   auth.UpdateNotices,
			status:  fiber.StatusNoContent,
		})
}

func (a *API) showWatch(c *fiber.Ctx, actor auth.Actor) (client.Watch, error) {
	watching, err := a.service.Apps.Watching(actor, id(c, "container"))
	return client.Watch{Watching: watching}, err
}

func (a *API) setWatching(watching bool) handler {
	return func(c *fiber.Ctx, actor auth.Actor) error {
		return gone(c, a.service.Apps.SetWatching(c.UserContext(), actor, id(c, "container"), watching))
	}
}
