package rsconnect

import (
	"hash/crc32"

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
	// RStudio needs a 32-bit integer. Clients send it back only as a filter, which is ignored.
	number := crc32.ChecksumIEEE([]byte(a.User.ID))>>2 + 1
	return fiber.Map{"id": number, "guid": a.User.ID, "username": a.User.Name, "user_role": "publisher"}, nil
}
