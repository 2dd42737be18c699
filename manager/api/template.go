package api

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/spec"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/templates"
)

// The original has no REST for templates; this is in the form of that for containers.
var templateMedia = media{"application/vnd.bihealth.kiosc-server.containertemplates+json", []string{"1.0"}}

func (a *API) registerTemplates(app *fiber.App) {
	api := app.Group("/containertemplates/api")
	a.route(api, "/list", templateMedia, reading(a.listUsableTemplates)).
		get(about{
			summary: "List the templates that you can view, site templates first",
			right:   auth.ViewSiteTemplate,
			out:     []client.Template{},
		})
	a.route(api, "/site", templateMedia, reading(a.listTemplates)).
		get(about{
			summary: "List the site templates",
			right:   auth.ViewSiteTemplate,
			query:   []query{labelQuery},
			out:     []client.Template{},
		})
	a.route(api, "/site/create", templateMedia, methods{fiber.MethodPost: a.createTemplate}).
		post(about{
			summary: "Create a site template",
			right:   auth.CreateSiteTemplate,
			in:      client.SpecInput{},
			needs:   []string{"title"},
			out:     client.Template{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/project/:project<guid>", templateMedia, reading(a.listTemplates)).
		get(about{
			summary: "List a project's templates",
			right:   auth.ViewTemplate,
			query:   []query{labelQuery},
			out:     []client.Template{},
		})
	a.route(api, "/project/create/:project<guid>", templateMedia, methods{fiber.MethodPost: a.createTemplate}).
		post(about{
			summary: "Create a project template",
			right:   auth.CreateTemplate,
			in:      client.SpecInput{},
			needs:   []string{"title"},
			out:     client.Template{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/project/copy/:project<guid>", templateMedia, methods{fiber.MethodPost: a.copyTemplate}).
		post(about{
			summary: "Copy a template into a project",
			right:   auth.DuplicateTemplate,
			in:      client.CopyTemplateInput{},
			needs:   []string{"source"},
			out:     client.Template{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/detail/:template<guid>", templateMedia, reading(a.showTemplate)).
		get(about{summary: "Show a template", right: auth.ViewTemplate, out: client.Template{}})
	a.route(api, "/update/:template<guid>", templateMedia,
		methods{fiber.MethodPut: a.updateTemplate, fiber.MethodPatch: a.updateTemplate}).
		put(about{
			summary: "Replace a template's settings; omitted fields are reset, except the code fields",
			right:   auth.EditTemplate,
			in:      client.SpecUpdate{},
			needs:   []string{"title"},
			out:     client.Template{},
		}).
		patch(about{
			summary: "Update a template",
			right:   auth.EditTemplate,
			in:      client.SpecUpdate{},
			out:     client.Template{},
		})
	a.route(api, "/delete/:template<guid>", templateMedia, methods{fiber.MethodDelete: a.deleteTemplate}).
		del(about{summary: "Delete a template", right: auth.DeleteTemplate, status: fiber.StatusNoContent})
	a.route(api, "/duplicate/:template<guid>", templateMedia, methods{fiber.MethodPost: a.duplicateTemplate}).
		post(about{
			summary: "Duplicate a template",
			right:   auth.DuplicateTemplate,
			out:     client.Template{},
			status:  fiber.StatusCreated,
		})
	a.registerBuiltInTemplates(api)
	a.registerRuntimes(api)
	api.All("/*", notFound)
}

func asTemplate(t *state.Template) client.Template {
	return client.Template{
		UUID:         t.ID,
		DateCreated:  timestamp(t.CreatedAt),
		DateModified: timestamp(t.ModifiedAt),
		Project:      orNull(t.Project),
		Source:       orNull(t.Source),
		Spec:         specOf(&t.Spec),
	}
}

func (a *API) listUsableTemplates(c *fiber.Ctx, actor auth.Actor) error {
	views, err := a.service.Templates.UsableTemplates(actor)
	if err != nil {
		return err
	}
	return renderTemplates(c, views)
}

func (a *API) listTemplates(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project") // empty for the site
	views, _, err := a.service.Templates.Templates(actor, project)
	if err != nil {
		return err
	}
	return renderTemplates(c, labelled(c, views, func(v *templates.TemplateView) *spec.Spec { return &v.Spec }))
}

func renderTemplates(c *fiber.Ctx, views []templates.TemplateView) error {
	out := make([]client.Template, len(views))
	for i := range views {
		out[i] = asTemplate(&views[i].Template)
	}
	return render(c, fiber.StatusOK, out)
}

func (a *API) showTemplate(c *fiber.Ctx, actor auth.Actor) error {
	view, err := a.service.Templates.Template(actor, id(c, "template"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, asTemplate(&view.Template))
}

// withoutPassword reports a registry password as ignored, because templates do not store it.
func (in *input) withoutPassword(s spec.Spec) spec.Spec {
	if s.TakeRegistryPassword() != "" {
		in.used[spec.FieldRegistryPassword] = false
	}
	return s
}

func (a *API) createTemplate(c *fiber.Ctx, actor auth.Actor) error {
	project := id(c, "project") // empty for the site
	spec, err := read(c, func(in *input) spec.Spec {
		return in.withoutPassword(in.spec(a.service.Apps.NewSpec()))
	}, "title")
	if err != nil {
		return err
	}
	made, err := a.service.Templates.CreateTemplate(c.UserContext(), actor, project, spec)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, asTemplate(&made))
}

func (a *API) updateTemplate(c *fiber.Ctx, actor auth.Actor) error {
	template := id(c, "template")
	in, err := decode(c)
	if err != nil {
		return err
	}
	view, err := a.service.Templates.Template(actor, template)
	if err != nil {
		return err
	}
	spec, seen, err := a.changed(c, in, view.Spec, view.ModifiedAt, "title")
	if err != nil {
		return err
	}
	updated, err := a.service.Templates.UpdateTemplate(c.UserContext(), actor, template, in.withoutPassword(spec), seen)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, asTemplate(&updated))
}

func (a *API) deleteTemplate(c *fiber.Ctx, actor auth.Actor) error {
	_, err := a.service.Templates.DeleteTemplate(c.UserContext(), actor, id(c, "template"))
	return gone(c, err)
}

func (a *API) duplicateTemplate(c *fiber.Ctx, actor auth.Actor) error {
	_, made, err := a.service.Templates.DuplicateTemplate(c.UserContext(), actor, id(c, "template"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, asTemplate(&made))
}

func (a *API) copyTemplate(c *fiber.Ctx, actor auth.Actor) error {
	in, err := strictBody[client.CopyTemplateInput](c, "source")
	if err != nil {
		return err
	}
	_, made, err := a.service.Templates.CopyTemplate(c.UserContext(), actor, strings.ToLower(in.Source),
		id(c, "project"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, asTemplate(&made))
}
