package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// registerDataMounts adds the addresses by which administrators define data mounts. The original has none.
func (a *API) registerDataMounts(api fiber.Router) {
	a.route(api, "/data-mounts/list", adminMedia, reading(answer(a.listDataMounts))).
		get(about{summary: "List the data mounts", right: auth.Administer, out: []client.DataMount{}})
	a.route(api, "/data-mounts/retrieve/:name", adminMedia, reading(answer(a.showDataMount))).
		get(about{summary: "Show a data mount", right: auth.Administer, out: client.DataMount{}})
	a.route(api, "/data-mounts/set/:name", adminMedia, methods{fiber.MethodPut: answer(a.setDataMount)}).
		put(about{
			summary: "Create or replace a data mount; projects keep their access",
			right:   auth.Administer,
			in:      client.DataMountInput{},
			needs:   []string{"source"},
			out:     client.DataMount{},
		})
	a.route(api, "/data-mounts/give/:name", adminMedia, methods{fiber.MethodPost: answer(a.giveDataMount)}).
		post(about{
			summary: "Grant a project, or all_projects, access to a data mount",
			right:   auth.Administer,
			in:      client.DataMountGrant{},
			out:     client.DataMount{},
		})
	a.route(api, "/data-mounts/take/:name", adminMedia, methods{fiber.MethodPost: answer(a.takeDataMount)}).
		post(about{
			summary: "Revoke a project's access to a data mount, or that of all_projects; returns 409 if containers " +
				"use it, unless force is set",
			right: auth.Administer,
			in:    client.DataMountGrant{},
			out:   client.DataMount{},
		})
	a.route(api, "/data-mounts/delete/:name", adminMedia, methods{fiber.MethodDelete: a.removeDataMount}).
		del(about{
			summary: "Remove a data mount; returns 409 if containers use it, unless force is set",
			right:   auth.Administer,
			query:   []query{{"force", "boolean", "Remove the data mount even if containers use it."}},
			status:  fiber.StatusNoContent,
		})
}

// gift reads one. Nothing but the word for it stands for all projects, so that no slip gives them data.
func gift(c *fiber.Ctx) (client.DataMountGrant, error) {
	in, err := body[client.DataMountGrant](c)
	if err == nil && in.AllProjects == (in.Project != "") {
		err = fault.Field("project", "Specify a project UUID, or set all_projects.")
	}
	return in, err
}

func (a *API) listDataMounts(_ *fiber.Ctx, actor auth.Actor) ([]client.DataMount, error) {
	return english[[]client.DataMount](some(a.service.Data.DataMounts(actor)))
}

func (a *API) showDataMount(c *fiber.Ctx, actor auth.Actor) (client.DataMount, error) {
	return english[client.DataMount](a.service.Data.DataMount(actor, named(c, "name")))
}

func (a *API) setDataMount(c *fiber.Ctx, actor auth.Actor) (out client.DataMount, err error) {
	in, err := body[client.DataMountInput](c, "source")
	if err != nil {
		return out, err
	}
	return english[client.DataMount](a.service.Data.SetDataMount(c.UserContext(), actor, named(c, "name"), in))
}

func (a *API) giveDataMount(c *fiber.Ctx, actor auth.Actor) (out client.DataMount, err error) {
	in, err := gift(c)
	if err != nil {
		return out, err
	}
	if err := a.service.Data.GiveDataMount(c.UserContext(), actor, named(c, "name"), in.Project); err != nil {
		return out, err
	}
	return a.showDataMount(c, actor)
}

func (a *API) takeDataMount(c *fiber.Ctx, actor auth.Actor) (out client.DataMount, err error) {
	in, err := gift(c)
	if err != nil {
		return out, err
	}
	err = a.service.Data.TakeDataMount(c.UserContext(), actor, named(c, "name"), in.Project, in.Force)
	if err != nil {
		return out, err
	}
	return a.showDataMount(c, actor)
}

func (a *API) removeDataMount(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Data.RemoveDataMount(c.UserContext(), actor, named(c, "name"), c.QueryBool("force")))
}

// offeredData lists the data mounts that a project has.
func (a *API) offeredData(c *fiber.Ctx, actor auth.Actor) ([]client.ProjectDataMount, error) {
	return some(a.service.Data.OfferedData(actor, id(c, "project")))
}
