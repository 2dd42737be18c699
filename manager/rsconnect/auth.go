package rsconnect

import (
	"crypto/md5"
	"io"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/manager/auth"
	"kiosc/manager/web/incoming"
)

var (
	errNoCredentials = fault.New(fault.Unauthenticated, "The request has no API key. Use a Kiosc API token as the key.")
	errBadKey        = fault.New(fault.Unauthenticated, "The API key is invalid, has expired or was revoked. Create "+
		"a token on Kiosc's API tokens page, and use it as the key.")
)

// apiKey returns the API token in the Authorization header, with the clients' scheme or one of the REST API.
func apiKey(c *fiber.Ctx) (token string, ok bool) {
	header := c.Get(fiber.HeaderAuthorization)
	if scheme, value, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "key") {
		header = "token " + value
	}
	return auth.ParseAuthorization(header)
}

// actor authenticates a request. It must be called only once, because a signature is valid only once.
func (s *Server) actor(c *fiber.Ctx) (auth.Actor, error) {
	if signed(c) {
		return s.signer(c)
	}
	if c.Get(fiber.HeaderAuthorization) == "" {
		return auth.Actor{}, errNoCredentials
	}
	token, ok := apiKey(c)
	if !ok {
		return auth.Actor{}, errBadKey
	}
	a, err := s.service.People.ByToken(token)
	if fault.CodeOf(err) == fault.Unauthenticated {
		err = errBadKey
	}
	return a, err
}

// body streams the request body. Handlers must read it to its end before they act on it.
func (s *Server) body(c *fiber.Ctx) io.Reader {
	if signed(c) {
		return checkedBody{body: incoming.Body(c), hash: md5.New(), want: checksum(c)}
	}
	return incoming.Body(c)
}
