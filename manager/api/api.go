// Package api is the REST API, at the original Kiosc's paths and with its field names and statuses.
//
// It owns how requests are read and answers look, and who is calling. It decides nothing: each handler decodes, calls
// a service, maps the error and renders. It never opens a session and keeps no state of its own.
//
// What must always hold:
//   - A request that changes anything carries an API token, or a browser session together with its CSRF token.
//   - No answer has more of an error than its code and its sentence for people.
//   - Every answer below the API's addresses is JSON, is kept by no cache and has its type taken literally.
package api

import (
	"context"
	"log/slog"
	"sync"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/limiter"
	"kiosc/manager/service"
)

// Options are what the API needs to know besides the services.
type Options struct {
	// Version is this program's, for those who have logged in; it tells which manager answered during an update.
	Version string
	Logger  *slog.Logger
	// SessionCookie is the name of the cookie that has a browser session's secret.
	SessionCookie string
	// Operator says that all requests are from the operator of the manager's machine, as over the admin socket.
	Operator bool
	// Site is the address at which people open Kiosc, without a slash at its end; empty for that of each request.
	Site string
}

// API answers programs. Its methods may be called from any goroutine.
type API struct {
	service *service.Services
	opts    Options

	routes    []string // method and path of each
	described []described

	// Description is the API's description in the form of OpenAPI 3.1, as JSON, which must not be changed. Ask for it
	// once the routes are registered. It is made when somebody first does: a manager's start doesn't wait for it.
	Description func() []byte

	downloads *limiter.Limiter // of logs, by user ID

	closing context.Context
	close   context.CancelFunc
}

// New makes an API on top of the services.
func New(svc *service.Services, opts Options) *API {
	a := &API{service: svc, opts: opts, downloads: limiter.NewFair(maxDownloads, maxUserDownloads)}
	a.Description = sync.OnceValue(a.describe)
	a.closing, a.close = context.WithCancel(context.Background())
	return a
}

// Close ends profiles, and the requests that wait for a container to be deleted; the deletions themselves go on. Call
// it before the server's shutdown, which waits for open answers.
func (a *API) Close() { a.close() }

// Register adds the routes. Call it before anything adds routes that match below /containers/api/, /files/api/ or
// /project/api/.
func (a *API) Register(app *fiber.App) {
	a.registerHealth(app)
	a.registerRemote(app)
	a.registerLogins(app)
	a.registerDeviceLogin(app)
	a.registerSelfService(app)
	a.registerProjects(app)
	a.registerTimeline(app)
	a.registerNotices(app)
	a.registerImages(app)
	a.registerBundles(app)
	if !a.service.Files.Off() {
		a.registerFiles(app)
	}
	a.registerContainers(app)
	a.registerTemplates(app)
	a.registerVolumes(app)
	a.registerOperations(app)
	a.registerAdmin(app)
	a.registerDescription(app)
}

// unasked are headers of every answer: what is shown belongs to one caller, and is never anything but what it says.
func unasked(c *fiber.Ctx) {
	c.Set(fiber.HeaderCacheControl, "no-store")
	c.Set(fiber.HeaderXContentTypeOptions, "nosniff")
	// Apps on another origin of the same site could otherwise load a small file as a script, with the visitor's cookie.
	c.Set("Cross-Origin-Resource-Policy", "same-origin")
}
