package rsconnect

import (
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
)

// The redirects in this file look nothing up. Their targets authorize the visitor.

const (
	appPath = "/containers/proxy/"
	logsTab = "logs"
)

func openInstructions(c *fiber.Ctx) error {
	return c.Redirect("/containers/deploy/" + id(c, "project"))
}

// openProject is the target of the links in R's applications(), which have the app's ID only in their fragment.
func openProject(c *fiber.Ctx) error {
	return c.Redirect("/containers/" + id(c, "project"))
}

// openApp passes on the path and the query. A client that verifies its deployment gets the app's state instead: it
// would send its API key on to the app, whose proxy does not know that scheme.
func (s *Server) openApp(c *fiber.Ctx) error {
	if scheme, _, _ := strings.Cut(c.Get(fiber.HeaderAuthorization), " "); strings.EqualFold(scheme, "key") {
		return s.private(s.verify)(c)
	}
	_, rest, _ := strings.Cut(c.OriginalURL(), "/"+c.Params("app"))
	return c.Redirect(appPath + id(c, "app") + "/" + strings.TrimPrefix(rest, "/"))
}

func (s *Server) verify(c *fiber.Ctx, a auth.Actor) (any, error) {
	app, err := s.service.Publishing.Get(c.UserContext(), a, id(c, "project"), id(c, "app"))
	if err == nil && !app.Running {
		err = fault.New(fault.Unavailable, "The app is not running.")
	}
	return s.contentOf(c, app), err
}

// openDashboard shows the app after a deployment, or the log after a failure.
func openDashboard(c *fiber.Ctx) error {
	if c.Params("tab") == logsTab {
		return c.Redirect("/containers/logs/" + id(c, "app"))
	}
	return c.Redirect(appPath + id(c, "app") + "/")
}
