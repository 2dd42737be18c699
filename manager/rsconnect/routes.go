package rsconnect

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
)

// Register adds the routes.
func (s *Server) Register(app *fiber.App) {
	api := app.Group(Prefix + ":project<guid>/__api__")
	api.Get("/server_settings", s.public(serverSettings))
	api.Get("/users/current", s.private(s.user))
	api.Get("/v1/user", s.private(s.user))

	api.All("/*", s.public(func(*fiber.Ctx) (any, error) { return nil, errUnsupported }))
}

var errUnsupported = fault.New(fault.NotFound, "Kiosc does not support this request. Clients can only publish; "+
	"manage apps in the browser or with the kiosc CLI.")
