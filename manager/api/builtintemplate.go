package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerBuiltInTemplates(api fiber.Router) {
	a.route(api, "/builtin", templateMedia, reading(a.listBuiltInTemplates)).
		get(about{
			summary: "List the built-in templates",
			right:   auth.ViewSiteTemplate,
			out:     []client.Template{},
		})
	a.route(api, "/builtin/:project<guid>", templateMedia, reading(a.listBuiltInTemplatesFor)).
		get(about{
			summary: "List the built-in templates with volume names that are unused in a project",
			right:   auth.CreateContainer,
			out:     []client.Template{},
		})
}

func (a *API) listBuiltInTemplates(c *fiber.Ctx, actor auth.Actor) error {
	views, err := a.service.Templates.BuiltIns(actor)
	if err != nil {
		return err
	}
	return renderTemplates(c, views)
}

func (a *API) listBuiltInTemplatesFor(c *fiber.Ctx, actor auth.Actor) error {
	views, err := a.service.Templates.BuiltInsFor(actor, id(c, "project"))
	if err != nil {
		return err
	}
	return renderTemplates(c, views)
}
