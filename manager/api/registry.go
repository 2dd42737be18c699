package api

import (
	"net/url"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
	"kiosc/manager/service/images"
)

func asRegistry(r state.Registry) client.Registry {
	return client.Registry{Host: r.Host, User: r.User, SetBy: r.SetBy, SetAt: timestamp(r.SetAt)}
}

func (a *API) listRegistries(c *fiber.Ctx, actor auth.Actor) error {
	list, err := a.service.Images.Registries(actor, id(c, "project"))
	if err != nil {
		return err
	}
	out := []client.Registry{}
	for _, r := range list {
		out = append(out, asRegistry(r))
	}
	return render(c, fiber.StatusOK, out)
}

// setRegistry adds a login, or replaces the one for the same registry.
func (a *API) setRegistry(c *fiber.Ctx, actor auth.Actor) error {
	login, err := strictBody[client.RegistryInput](c, "host", "user", "password")
	if err != nil {
		return err
	}
	set, err := a.service.Images.SetRegistry(c.UserContext(), actor, id(c, "project"), images.RegistryInput(login))
	if err != nil {
		return err
	}
	return render(c, fiber.StatusOK, asRegistry(set))
}

func (a *API) removeRegistry(c *fiber.Ctx, actor auth.Actor) error {
	host, err := url.PathUnescape(c.Params("host"))
	if err != nil {
		return fault.New(fault.NotFound, notFoundText)
	}
	return gone(c, a.service.Images.RemoveRegistry(c.UserContext(), actor, id(c, "project"), state.RegistryHost(host)))
}
