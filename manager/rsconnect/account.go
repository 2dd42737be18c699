package rsconnect

import (
	"github.com/gofiber/fiber/v2"

	"kiosc/manager/auth"
)

// serverSettings has no version, from which clients would infer features such as drafts.
func serverSettings(*fiber.Ctx) (any, error) {
	return fiber.Map{"version": "", "about": "Kiosc"}, nil
}

func (s *Server) user(c *fiber.Ctx, a auth.Actor) (any, error) {
	if err := s.service.Bundles.MayUpload(a, id(c, "project")); err != nil {
		return nil, err
	}
	return fiber.Map{"id": a.User.ID, "guid": a.User.ID, "username": a.User.Name, "user_role": "publisher"}, nil
}
