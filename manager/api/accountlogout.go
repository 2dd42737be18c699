package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
	"kiosc/manager/client"
)

func (a *API) registerAccountLogout(api fiber.Router) {
	a.route(api, "/users/logout/:user", adminMedia, methods{fiber.MethodPost: answer(a.logOutAccount)}).
		post(about{
			summary: "End all browser sessions of a user; API tokens remain valid",
			right:   auth.Administer,
			out:     client.LogoutResult{},
		})
}

func (a *API) logOutAccount(c *fiber.Ctx, actor auth.Actor) (client.LogoutResult, error) {
	return a.service.People.LogOutUser(c.UserContext(), actor, named(c, "user"))
}
