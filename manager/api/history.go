package api

import (
	"slices"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/apps"
)

func (a *API) registerHistory(api fiber.Router) {
	a.route(api, "/history/:container<guid>", containerMedia, reading(a.showHistory)).
		get(about{
			summary: "List the definitions that a container has had, the present one first",
			right:   auth.ViewLogs,
			query:   []query{pageQuery},
			out:     listOf[client.ContainerVersion](),
		})
}

func (a *API) showHistory(c *fiber.Ctx, actor auth.Actor) error {
	all, err := a.service.Apps.History(actor, id(c, "container"))
	if err != nil {
		return err
	}
	return list(c, all, func(v apps.Version) (client.ContainerVersion, error) {
		out := client.ContainerVersion{
			Version: v.Number,
			Date:    timestamp(v.Time),
			User:    orNull(v.User),
			Via:     orNull(v.Via),
			Changed: []string{},
			Spec:    specOf(&v.Spec),
		}
		if _, before := all.Version(v.Number - 1); before {
			for _, d := range all.Differences(v.Number-1, v.Number) {
				out.Changed = append(out.Changed, d.Field)
			}
			out.Changed = slices.Compact(out.Changed)
		}
		return out, nil
	})
}
