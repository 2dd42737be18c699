package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// registerSites adds the addresses of the upstream site, and of target sites. A target site is named by its name or its
// UUID.
func (a *API) registerSites(api fiber.Router) {
	a.route(api, "/upstream", adminMedia,
		methods{fiber.MethodGet: answer(a.showUpstream), fiber.MethodPut: answer(a.setUpstream)}).
		get(about{
			summary: "Show the status of the upstream sync",
			right:   auth.Administer,
			out:     client.Upstream{},
		}).
		put(about{
			summary: "Set the upstream site",
			right:   auth.Administer,
			in:      client.UpstreamInput{},
			needs:   []string{"url"},
			out:     client.Upstream{},
		})
	a.route(api, "/upstream/sync", adminMedia, methods{fiber.MethodPost: answer(a.syncUpstream)}).
		post(about{summary: "Sync with the upstream site now", right: auth.Administer, out: client.TaskStatus{}})
	a.route(api, "/upstream/release", adminMedia, methods{fiber.MethodPost: answer(a.releaseUpstream)}).
		post(about{
			summary: "Release projects from the upstream site, so that they can be edited locally",
			right:   auth.Administer,
			in:      client.ReleaseInput{},
			out:     client.UpstreamTally{},
		})
	a.route(api, "/remote-sites/list", adminMedia, reading(answer(a.listRemoteSites))).
		get(about{summary: "List the target sites", right: auth.Administer, out: []client.RemoteSite{}})
	a.route(api, "/remote-sites/create", adminMedia, methods{fiber.MethodPost: a.addRemoteSite}).
		post(about{
			summary: "Add a target site; the secret is returned only once",
			right:   auth.Administer,
			in:      client.RemoteSiteInput{},
			needs:   []string{"name", "url"},
			out:     client.RemoteSite{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/remote-sites/retrieve/:site", adminMedia, reading(answer(a.showRemoteSite))).
		get(about{
			summary: "Show a target site and its access level for each project",
			right:   auth.Administer,
			out:     client.RemoteSiteDetail{},
		})
	a.route(api, "/remote-sites/give/:site", adminMedia, methods{fiber.MethodPost: answer(a.giveProjects)}).
		post(about{
			summary: "Set a target site's access level for projects",
			right:   auth.Administer,
			in:      client.RemoteAccessInput{},
			out:     client.RemoteSite{},
		})
	a.route(api, "/remote-sites/delete/:site", adminMedia, methods{fiber.MethodDelete: a.removeRemoteSite}).
		del(about{
			summary: "Remove a target site and revoke its secret",
			right:   auth.Administer,
			status:  fiber.StatusNoContent,
		})
}

func (a *API) showUpstream(c *fiber.Ctx, actor auth.Actor) (client.Upstream, error) {
	return english[client.Upstream](a.service.Upstream.Status(c.UserContext(), actor))
}

func (a *API) setUpstream(c *fiber.Ctx, actor auth.Actor) (out client.Upstream, err error) {
	in, err := body[client.UpstreamInput](c, "url")
	if err != nil {
		return out, err
	}
	if err := a.service.Upstream.SetSource(c.UserContext(), actor, in); err != nil {
		return out, err
	}
	return english[client.Upstream](a.service.Upstream.Status(c.UserContext(), actor))
}

func (a *API) syncUpstream(c *fiber.Ctx, actor auth.Actor) (client.TaskStatus, error) {
	return english[client.TaskStatus](a.service.Upstream.Sync(c.UserContext(), actor))
}

func (a *API) releaseUpstream(c *fiber.Ctx, actor auth.Actor) (out client.UpstreamTally, err error) {
	in, err := body[client.ReleaseInput](c)
	if err != nil {
		return out, err
	}
	return english[client.UpstreamTally](a.service.Upstream.Release(c.UserContext(), actor, in))
}

func (a *API) listRemoteSites(_ *fiber.Ctx, actor auth.Actor) ([]client.RemoteSite, error) {
	return some(a.service.Upstream.Targets(actor))
}

func (a *API) addRemoteSite(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.RemoteSiteInput](c, "name", "url")
	if err != nil {
		return err
	}
	made, err := a.service.Upstream.AddTarget(c.UserContext(), actor, in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, made)
}

func (a *API) showRemoteSite(c *fiber.Ctx, actor auth.Actor) (out client.RemoteSiteDetail, err error) {
	out.Site, out.Projects, err = a.service.Upstream.Target(actor, named(c, "site"))
	return out, err
}

func (a *API) giveProjects(c *fiber.Ctx, actor auth.Actor) (out client.RemoteSite, err error) {
	in, err := body[client.RemoteAccessInput](c)
	if err != nil {
		return out, err
	}
	return a.service.Upstream.GiveProjects(c.UserContext(), actor, named(c, "site"), in)
}

func (a *API) removeRemoteSite(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Upstream.RemoveTarget(c.UserContext(), actor, named(c, "site")))
}
