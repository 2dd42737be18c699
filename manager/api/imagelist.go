package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// registerImageAllowList adds the address of the image allow-list. The original has none.
func (a *API) registerImageAllowList(api fiber.Router) {
	a.route(api, "/image-allow-list", containerMedia,
		methods{fiber.MethodGet: a.showImageAllowList, fiber.MethodPut: a.setImageAllowList}).
		get(about{summary: "Show the image allowlist and the containers whose image is no longer " +
			"allowed", right: auth.Administer, out: client.ImageAllowList{}}).
		put(about{
			summary: "Set the image allowlist, as patterns with * and **; an empty list allows all images",
			right:   auth.Administer,
			in:      client.ImageAllowListInput{},
			needs:   []string{"patterns"},
			out:     client.ImageAllowList{},
		})
}

func (a *API) showImageAllowList(c *fiber.Ctx, actor auth.Actor) error {
	list, err := english[client.ImageAllowList](a.service.Images.ImageAllowList(actor))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, list)
}

func (a *API) setImageAllowList(c *fiber.Ctx, actor auth.Actor) error {
	in, err := strictBody[client.ImageAllowListInput](c, "patterns")
	if err != nil {
		return err
	}
	list, err := english[client.ImageAllowList](
		a.service.Images.SetImageAllowList(c.UserContext(), actor, in.Patterns, in.AllowPushed))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, list)
}
