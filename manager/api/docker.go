package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/site"
)

// registerDocker adds the addresses of what Docker hosts have. The original has none.
func (a *API) registerDocker(api fiber.Router) {
	a.route(api, "/docker", containerMedia, reading(a.showDocker)).
		get(about{
			summary: "List the Docker objects on all hosts, including those that Kiosc does not manage",
			right:   auth.Administer,
			out:     []client.DockerHost{},
		})
	a.route(api, "/docker/:node", containerMedia, reading(answer(a.showDockerOf))).
		get(about{
			summary: "List the Docker objects on one host, specified by ID or name",
			right:   auth.Administer,
			out:     client.DockerHost{},
		})
	a.route(api, "/docker/:node/remove", containerMedia, methods{fiber.MethodPost: a.removeFromDocker}).
		post(about{summary: "Prune unused images and volumes from a Docker host; those that cannot be removed are " +
			"skipped",
			right: auth.Administer, in: client.PruneInput{}, out: client.PruneResult{}})
}

func (a *API) showDockerOf(c *fiber.Ctx, actor auth.Actor) (out client.DockerHost, err error) {
	node, err := a.service.Site.DockerHost(actor, named(c, "node"))
	if err != nil {
		return out, err
	}
	return english[client.DockerHost](a.service.Site.DockerOf(c.UserContext(), actor, node.ID, true))
}

func (a *API) showDocker(c *fiber.Ctx, actor auth.Actor) error {
	all, err := english[[]client.DockerHost](a.service.Site.Docker(c.UserContext(), actor, true))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, all)
}

// removeFromDocker answers with 200 also where some were refused.
func (a *API) removeFromDocker(c *fiber.Ctx, actor auth.Actor) error {
	in, err := body[client.PruneInput](c)
	if err != nil {
		return err
	}
	node, err := a.service.Site.DockerHost(actor, named(c, "node"))
	if err != nil {
		return err
	}
	things := site.PruneSelection{
		Images:        in.Images,
		Volumes:       in.Volumes,
		UnusedImages:  in.Unused,
		UnusedVolumes: in.Unused,
	}
	out, err := english[client.PruneResult](
		a.service.Site.RemoveFromDocker(c.UserContext(), actor, node.ID, things, !in.DryRun))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, out)
}
