// Package routes builds a valid request for every route of the pages, the REST API and the admin socket, for tests.
//
// Routes come from the routers, and their fields from the OpenAPI description and the rendered pages, so new ones need
// no registration. samples.go adds only what cannot be derived. Fixtures are created over HTTP, which works with a
// cluster of mixed versions. The Docker hosts are simulated, so no request pulls an image.
package routes

import (
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/manager/api"
	"kiosc/manager/external/oidc"
	"kiosc/manager/managertest"
	"kiosc/manager/service"
	"kiosc/proxy"
	"kiosc/webui"
)

// Route is a method with a path pattern, such as /project/update/{project}.
type Route struct {
	Method, Path string
	Sample
	operation *openapi3.Operation // nil for a page
}

func (r Route) String() string { return r.Method + " " + r.Path }

// REST reports whether the route is in the OpenAPI description, and thus also on the admin socket.
func (r Route) REST() bool { return r.operation != nil }

// Writes reports whether the route can change the state.
func (r Route) Writes() bool { return r.Method != http.MethodGet || r.unsafeGET }

var (
	fiberParameter = regexp.MustCompile(`:(\w+)(<\w+>)?`)
	placeholder    = regexp.MustCompile(`\{(\w+)\}`)
)

// All returns the routes of this source tree with all optional features enabled, sorted by path.
func All(t *testing.T) (all []Route) {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	provider, err := oidc.New(oidc.Config{Issuer: "https://localhost", ClientID: "unused", UserNameClaim: "unused"})
	require.NoError(t, err)
	services := managertest.New(t, service.Config{OpenID: provider}).Service
	rest := api.New(services, api.Options{Operator: true, Logger: quiet})
	defer rest.Close()
	ui, err := webui.New(services,
		webui.Options{Logger: quiet, AppHosts: new(proxy.AppHosts), OpenAPI: rest.Description})
	require.NoError(t, err)
	defer ui.Close()
	app := fiber.New()
	rest.Register(app)
	ui.Register(app)
	require.Empty(t, rest.Undescribed())
	var description openapi3.T
	require.NoError(t, json.Unmarshal(rest.Description(), &description))

	found := make(map[string]Route)
	for _, registered := range app.GetRoutes(true) {
		r := Route{Method: registered.Method, Path: fiberParameter.ReplaceAllString(registered.Path, "{$1}")}
		if r.Method == http.MethodHead || strings.HasSuffix(r.Path, "/api/*") {
			continue
		}
		if item := description.Paths.Value(r.Path); item != nil {
			if r.operation = item.GetOperation(r.Method); r.operation == nil {
				continue // only responds with 405
			}
		}
		key := r.Path + " " + r.Method
		if r.Path == adminAPI+"import" {
			key = "" // comes first, because only an unused cluster accepts it
		}
		found[key] = r
	}
	for _, key := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[key])
	}
	for _, sample := range samples {
		pattern, used := regexp.MustCompile(sample.routes), false
		for i := range all {
			if pattern.MatchString(all[i].String()) {
				all[i].merge(sample)
				used = true
			}
		}
		require.True(t, used, "no route matches the sample %s", sample.routes)
	}
	return all
}
