// Package rsconnect lets RStudio, the rsconnect packages for R and Python, and Quarto publish to a project. It serves
// the part of their protocol that they need for that, below /publish/PROJECT/__api__.
//
// It decides nothing: each handler decodes a request, calls a service and renders the result.
//
// Invariants:
//   - A browser session never authenticates a request.
//   - No state is kept between requests, so any manager can serve each of them.
//   - No response contains the value of a variable.
package rsconnect

import (
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/gofiber/fiber/v2"
	"github.com/google/uuid"

	"kiosc/cluster/fault"
	"kiosc/cluster/human"
	"kiosc/manager/auth"
	"kiosc/manager/service"
	"kiosc/manager/web/incoming"
)

// Prefix is followed by a project's ID.
const Prefix = "/publish/"

// Options are what a Server needs besides the services.
type Options struct {
	Logger *slog.Logger
	// Site is the site's URL without a final slash. Without it, each request's own is used.
	Site string
}

// Server is safe for concurrent use.
type Server struct {
	service *service.Services
	opts    Options
}

// New returns a Server.
func New(services *service.Services, opts Options) *Server {
	return &Server{service: services, opts: opts}
}

// public adapts a handler that needs no credentials. Its result is rendered as JSON.
func (s *Server) public(h func(c *fiber.Ctx) (any, error)) fiber.Handler {
	return func(c *fiber.Ctx) error {
		c.Set(fiber.HeaderCacheControl, "no-store")
		c.Set(fiber.HeaderXContentTypeOptions, "nosniff")
		var out any
		err := incoming.CheckHead(c)
		if err == nil {
			out, err = h(c)
		}
		if err != nil {
			return s.fail(c, err)
		}
		return c.JSON(out)
	}
}

// private adapts a handler that needs credentials.
func (s *Server) private(h func(c *fiber.Ctx, a auth.Actor) (any, error)) fiber.Handler {
	return s.public(func(c *fiber.Ctx) (any, error) {
		a, err := s.actor(c)
		if err != nil {
			return nil, err
		}
		return h(c, a.From(c.Get(fiber.HeaderXForwardedFor))) // only the proxy can set that header
	})
}

// fail renders an error in the field that the clients display.
func (s *Server) fail(c *fiber.Ctx, err error) error {
	if c.Request().IsBodyStream() && c.Method() != fiber.MethodGet {
		c.Context().SetConnectionClose() // the rest of the body may be unread
	}
	status, text := s.explain(c, err)
	if status == fiber.StatusTooManyRequests || status == fiber.StatusServiceUnavailable {
		c.Set(fiber.HeaderRetryAfter, service.RetryAfter)
	}
	return c.Status(status).JSON(fiber.Map{"error": text, "code": status})
}

// explain returns an error's status and its text for users. It logs internal errors instead of showing them.
func (s *Server) explain(c *fiber.Ctx, err error) (status int, text string) {
	if refused, ok := errors.AsType[*fiber.Error](err); ok {
		return refused.Code, refused.Message
	}
	known, ok := errors.AsType[*fault.Error](err)
	if !ok || known.Code == fault.Internal {
		s.opts.Logger.Error("publishing request failed", "method", c.Method(), "route", c.Route().Path, "request",
			c.Get(fiber.HeaderXRequestID), "error", err)
		return fiber.StatusInternalServerError, "An internal error occurred. An administrator can find the cause in " +
			"the manager's log."
	}
	if len(known.Fields) == 0 {
		return service.Status(err), known.Message.String()
	}
	var texts []string
	for _, field := range slices.Sorted(maps.Keys(known.Fields)) {
		for _, wrong := range known.Fields[field] {
			if field == "file" || field == "config" { // these name their subject
				texts = append(texts, wrong.String())
			} else {
				texts = append(texts, field+": "+wrong.String())
			}
		}
	}
	return service.Status(err), strings.Join(texts, " ")
}

// maxJSON limits a request body other than an upload, in bytes.
const maxJSON = 1 << 20

var errJSON = fault.New(fault.Invalid, "The request is not the expected JSON in UTF-8, or is too large.")

// decode reads a JSON body. Quarto sends it as plain text, so the media type is not checked.
func (s *Server) decode(c *fiber.Ctx, into any) error {
	raw, err := io.ReadAll(io.LimitReader(s.body(c), maxJSON+1))
	if _, refused := errors.AsType[*fault.Error](err); refused {
		return err
	}
	if err != nil || len(raw) > maxJSON || !human.ValidJSONText(raw) || json.Unmarshal(raw, into) != nil {
		return errJSON
	}
	return nil
}

// id returns a parameter of the path in the state's notation, or "" if it is not a UUID.
func id(c *fiber.Ctx, name string) string {
	parsed, err := uuid.Parse(c.Params(name))
	if err != nil {
		return ""
	}
	return parsed.String()
}

// site returns the URL of the site, without a final slash.
func (s *Server) site(c *fiber.Ctx) string {
	if s.opts.Site != "" {
		return s.opts.Site
	}
	return c.BaseURL()
}
