package rsconnect

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
)

// Register adds the routes.
func (s *Server) Register(app *fiber.App) {
	api := app.Group(Prefix + ":project<guid>/__api__")
	api.Get("/server_settings", s.public(serverSettings))
	api.Post("/tokens", s.public(s.startLogin))
	api.Get("/users/current", s.private(s.user))
	api.Get("/v1/user", s.private(s.user))

	// R's rsconnect uses the unversioned routes, and from release 1.8 only some of them.
	api.Get("/applications", s.private(s.listPage))
	api.Get("/applications/:app/config", s.private(s.links))
	api.Post("/applications/:app/upload", s.private(s.upload))
	for _, apps := range []string{"/applications", "/v1/content"} {
		api.Post(apps, s.private(s.create))
		api.Get(apps+"/:app", s.private(s.get))
		api.Post(apps+"/:app/deploy", s.private(s.deploy))
	}
	api.Get("/v1/content", s.private(s.list))
	api.Patch("/v1/content/:app", s.private(s.update))
	api.Get("/v1/content/:app/environment", s.private(s.variables))
	api.Patch("/v1/content/:app/environment", s.private(s.setVariables))
	api.Post("/v1/content/:app/bundles", s.private(s.upload))
	api.Get("/v1/tasks/:task", s.private(s.follow))
	api.All("/*", s.public(func(*fiber.Ctx) (any, error) { return nil, errUnsupported }))

	pages := app.Group(Prefix + ":project<guid>")
	pages.Get("/", openInstructions)
	pages.Get("/connect", openProject)
	pages.Get("/content/:app<guid>/*", s.openApp)
	pages.Get("/dashboard/:app<guid>/:tab?", openDashboard)
}

var errUnsupported = fault.New(fault.NotFound, "Kiosc does not support this request. Clients can only publish; "+
	"manage apps in the browser or with the kiosc CLI.")
