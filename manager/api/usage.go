package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
)

// showUsage tells what a container uses and has used of late. The original has no such address.
func (a *API) showUsage(c *fiber.Ctx, actor auth.Actor) error {
	report, err := a.service.Apps.ContainerUsage(c.UserContext(), actor, id(c, "container"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, report)
}

// showProjectUsage tells what a project's containers use together.
func (a *API) showProjectUsage(c *fiber.Ctx, actor auth.Actor) error {
	report, err := a.service.Apps.ProjectUsage(c.UserContext(), actor, id(c, "project"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, report)
}

// showNodeUsage tells an admin what the containers on a Docker host use together.
func (a *API) showNodeUsage(c *fiber.Ctx, actor auth.Actor) error {
	report, err := a.service.Apps.NodeUsage(c.UserContext(), actor, id(c, "node"))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, report)
}
