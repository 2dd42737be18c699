package api

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/service"
)

// registerHealth adds what load balancers and service managers ask. Neither needs credentials.
func (a *API) registerHealth(app *fiber.App) {
	app.Get("/healthz", a.health)
	app.Get("/readyz", a.ready)
}

// health says that the process lives, and nothing else: whoever restarts it must not do so for want of a quorum.
func (a *API) health(c *fiber.Ctx) error {
	unasked(c)
	return c.SendString("ok\n")
}

// withLeader is the name in the query for those who want a manager that can change things, too.
const withLeader = "leader"

// ready says whether requests should be sent to this manager.
func (a *API) ready(c *fiber.Ctx) error {
	unasked(c)
	why := a.service.Site.Unready()
	if why == "" && c.Context().QueryArgs().Has(withLeader) && !a.service.Site.CanChange(c.UserContext()) {
		why = "This manager cannot reach a leader, so it cannot accept changes."
	}
	if why != "" {
		c.Set(fiber.HeaderRetryAfter, service.RetryAfter)
		return c.Status(fiber.StatusServiceUnavailable).SendString(why + "\n")
	}
	if a.service.Site.Stale() {
		c.Set(service.StaleHeader, "true")
	}
	return c.SendString("ok\n")
}
