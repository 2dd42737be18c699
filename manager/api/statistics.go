package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerStatistics(api fiber.Router) {
	a.route(api, "/statistics/:container<guid>", containerMedia, reading(answer(a.showStatistics))).
		get(about{
			summary: "Show the daily visits and users of a container and its published versions",
			right:   auth.ViewLogs,
			query: []query{
				{"from", "string", "First day, such as 2026-01-31. By default, the period has 30 days."},
				{"to", "string", "Last day. The default is today."},
			},
			out: client.Statistics{},
		})
}

func (a *API) showStatistics(c *fiber.Ctx, actor auth.Actor) (client.Statistics, error) {
	return a.service.Apps.Statistics(actor, id(c, "container"), c.Query("from"), c.Query("to"))
}
