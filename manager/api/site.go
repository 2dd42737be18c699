package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/service/site"
	"kiosc/manager/service/upstream"
)

// registerSites adds the addresses of the upstream site, and of target sites. A target site is named by its name or its
// UUID.
func (a *API) registerSites(api fiber.Router) {
	a.route(api, "/upstream", adminMedia,
		methods{fiber.MethodGet: answer(a.showUpstream), fiber.MethodPut: answer(a.setUpstream)}).
		get(about{
			summary: "Show the status of the sync",
			right:   auth.Administer,
			out:     upstream.View{},
		}).
		put(about{
			summary: "Set the upstream site",
			right:   auth.Administer,
			in:      upstream.SourceInput{},
			needs:   []string{"url"},
			out:     upstream.View{},
		})
	a.route(api, "/upstream/sync", adminMedia, methods{fiber.MethodPost: answer(a.syncUpstream)}).
		post(about{summary: "Sync with the upstream site now", right: auth.Administer, out: site.TaskStatus{}})
	a.route(api, "/upstream/release", adminMedia, methods{fiber.MethodPost: answer(a.releaseUpstream)}).
		post(about{
			summary: "Have projects of the upstream site changed here from now on",
			right:   auth.Administer,
			in:      upstream.ReleaseInput{},
			out:     state.UpstreamTally{},
		})
	a.route(api, "/remote-sites/list", adminMedia, reading(answer(a.listRemoteSites))).
		get(about{summary: "List the target sites", right: auth.Administer, out: []upstream.TargetView{}})
	a.route(api, "/remote-sites/create", adminMedia, methods{fiber.MethodPost: a.addRemoteSite}).
		post(about{
			summary: "Add a target site; its secret can't be read again",
			right:   auth.Administer,
			in:      upstream.TargetInput{},
			needs:   []string{"name", "url"},
			out:     upstream.TargetView{},
			status:  fiber.StatusCreated,
		})
	a.route(api, "/remote-sites/retrieve/:site", adminMedia, reading(answer(a.showRemoteSite))).
		get(about{
			summary: "Show a target site and how much it is given of each project",
			right:   auth.Administer,
			out:     remoteSiteJSON{},
		})
	a.route(api, "/remote-sites/give/:site", adminMedia, methods{fiber.MethodPost: answer(a.giveProjects)}).
		post(about{
			summary: "Set how much a target site is given of some projects",
			right:   auth.Administer,
			in:      upstream.GiveInput{},
			out:     upstream.TargetView{},
		})
	a.route(api, "/remote-sites/delete/:site", adminMedia, methods{fiber.MethodDelete: a.removeRemoteSite}).
		del(about{
			summary: "Remove a target site and revoke its secret",
			right:   auth.Administer,
			status:  fiber.StatusNoContent,
		})
}

func (a *API) showUpstream(c *fiber.Ctx, actor auth.Actor) (upstream.View, error) {
	return a.service.Upstream.Status(c.UserContext(), actor)
}

func (a *API) setUpstream(c *fiber.Ctx, actor auth.Actor) (out upstream.View, err error) {
	in, err := body[upstream.SourceInput](c, "url")
	if err != nil {
		return out, err
	}
	if err := a.service.Upstream.SetSource(c.UserContext(), actor, in); err != nil {
		return out, err
	}
	return a.service.Upstream.Status(c.UserContext(), actor)
}

func (a *API) syncUpstream(c *fiber.Ctx, actor auth.Actor) (site.TaskStatus, error) {
	return a.service.Upstream.Sync(c.UserContext(), actor)
}

func (a *API) releaseUpstream(c *fiber.Ctx, actor auth.Actor) (out state.UpstreamTally, err error) {
	in, err := body[upstream.ReleaseInput](c)
	if err != nil {
		return out, err
	}
	return a.service.Upstream.Release(c.UserContext(), actor, in)
}

func (a *API) listRemoteSites(_ *fiber.Ctx, actor auth.Actor) ([]upstream.TargetView, error) {
	return some(a.service.Upstream.Targets(actor))
}

func (a *API) addRemoteSite(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[upstream.TargetInput](c, "name", "url")
	if err != nil {
		return err
	}
	made, err := a.service.Upstream.AddTarget(c.UserContext(), actor, in)
	if err != nil {
		return err
	}
	return render(c, fiber.StatusCreated, made)
}

// remoteSiteJSON is a target site with what it is given.
type remoteSiteJSON struct {
	Site     upstream.TargetView     `json:"site"`
	Projects []upstream.GivenProject `json:"projects"`
}

func (a *API) showRemoteSite(c *fiber.Ctx, actor auth.Actor) (out remoteSiteJSON, err error) {
	out.Site, out.Projects, err = a.service.Upstream.Target(actor, named(c, "site"))
	return out, err
}

func (a *API) giveProjects(c *fiber.Ctx, actor auth.Actor) (out upstream.TargetView, err error) {
	in, err := body[upstream.GiveInput](c)
	if err != nil {
		return out, err
	}
	in.Site = named(c, "site")
	return a.service.Upstream.GiveProjects(c.UserContext(), actor, in)
}

func (a *API) removeRemoteSite(c *fiber.Ctx, actor auth.Actor) error {
	return gone(c, a.service.Upstream.RemoveTarget(c.UserContext(), actor, named(c, "site")))
}
