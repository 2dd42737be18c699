package api

import (
	"fmt"

	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
)

// legacyCommandPrefix is where the CLI sent its commands before 0.9.0. That CLI does not send its own version.
const legacyCommandPrefix = "/admin/api/"

// rejectLegacyCommand names both versions in the field that the old CLI prints.
func (a *API) rejectLegacyCommand(c *fiber.Ctx, _ auth.Actor) error {
	return detail(c, fiber.StatusNotFound, fmt.Sprintf("This CLI is older than version 0.9.0, and the manager is "+
		"version %s. Use the manager's kiosc binary.", a.opts.Version))
}
