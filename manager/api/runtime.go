package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerRuntimes(api fiber.Router) {
	a.route(api, "/runtimes/:project<guid>", templateMedia, reading(a.listRuntimes)).
		get(about{
			summary: "List the runtimes with which a project can deploy code",
			right:   auth.ViewTemplate,
			out:     []client.Runtime{},
		})
}

func (a *API) listRuntimes(c *fiber.Ctx, actor auth.Actor) error {
	list, err := a.service.Templates.Runtimes(actor, id(c, "project"))
	if err != nil {
		return err
	}
	out := make([]client.Runtime, len(list))
	for i, r := range list {
		out[i] = client.Runtime{Name: r.Name, Scope: string(r.Scope), Template: asTemplate(&r.Template)}
	}
	return render(c, fiber.StatusOK, out)
}
