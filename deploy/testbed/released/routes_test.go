package released_test

import (
	"log/slog"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/gofiber/fiber/v2"
	"github.com/stretchr/testify/require"

	"kiosc/deploy/testbed/released"
	"kiosc/manager/api"
	"kiosc/manager/external/oidc"
	"kiosc/manager/managertest"
	"kiosc/manager/rsconnect"
	"kiosc/manager/service"
	"kiosc/proxy"
	"kiosc/webui"
)

// parameter matches a path parameter of Fiber or OpenAPI. Clients do not depend on its name.
var parameter = regexp.MustCompile(`:\w+(<\w+>)?|\{\w+\}`)

// router has all routes, including those that need a setting or the admin socket.
func router(t *testing.T) (*fiber.App, *api.API) {
	provider, err := oidc.New(oidc.Config{Issuer: "http://127.0.0.1:1", ClientID: "kiosc", UserNameClaim: "name"})
	require.NoError(t, err)
	site := managertest.New(t, service.Config{OpenID: provider})
	logger := slog.New(slog.DiscardHandler)
	rest := api.New(site.Service, api.Options{Logger: logger, Operator: true})
	t.Cleanup(rest.Close)
	ui, err := webui.New(site.Service, webui.Options{
		Logger:       logger,
		AppHosts:     new(proxy.AppHosts),
		OpenAPI:      rest.Description,
		SameOrigin:   proxy.SameOrigin,
		OpenerPolicy: proxy.OpenerPolicy,
	})
	require.NoError(t, err)
	t.Cleanup(ui.Close)
	app := fiber.New()
	rest.Register(app)
	rsconnect.New(site.Service, rsconnect.Options{Logger: logger}).Register(app)
	ui.Register(app)
	return app, rest
}

func TestReleased_Routes(t *testing.T) {
	app, _ := router(t)
	handlers := make(map[[2]string]int)
	for _, r := range app.GetRoutes(true) {
		handlers[[2]string{r.Method, parameter.ReplaceAllString(r.Path, "{}")}] += len(r.Handlers)
	}
	list := released.List{}
	list.Add("/containers", proxy.Prefix+"{}/*")
	for route, count := range handlers {
		// A handler that also takes TRACE is the fallback that responds with 404 or 405.
		if method, path := route[0], route[1]; count > handlers[[2]string{http.MethodTrace, path}] {
			list.Add("/"+strings.Split(path, "/")[1], path, method)
		}
	}
	released.Check(t, "routes", list)
}

// TestReleased_RESTFields reads the OpenAPI description, which is generated from the types that the handlers render.
func TestReleased_RESTFields(t *testing.T) {
	_, rest := router(t)
	description, err := openapi3.NewLoader().LoadFromData(rest.Description())
	require.NoError(t, err)
	list := released.List{}
	for path, item := range description.Paths.Map() {
		for method, operation := range item.Operations() {
			addOperation(list, method+" "+parameter.ReplaceAllString(path, "{}"), operation)
		}
	}
	released.Check(t, "rest-fields", list)
}

func addOperation(list released.List, group string, operation *openapi3.Operation) {
	for _, p := range operation.Parameters {
		if p.Value.In == openapi3.ParameterInQuery {
			list.Add(group, "?"+p.Value.Name, released.If(!p.Value.Required, "optional"))
		}
	}
	addBody := func(name string, content openapi3.Content) {
		list.Add(group, name)
		for mediaType, body := range content {
			list.Add(group, name, mediaType)
			addSchema(list, group, name, body.Schema, nil)
		}
	}
	if operation.RequestBody != nil {
		addBody("request", operation.RequestBody.Value.Content)
	}
	for status, response := range operation.Responses.Map() {
		if strings.HasPrefix(status, "2") {
			addBody(status, response.Value.Content)
		}
	}
}

// addSchema adds a value and its fields. A request may come to accept more, and a response to guarantee more.
func addSchema(list released.List, group, at string, ref *openapi3.SchemaRef, parents []*openapi3.Schema) {
	if ref == nil || slices.Contains(parents, ref.Value) {
		return
	}
	schema, request := ref.Value, strings.HasPrefix(at, "request")
	parents = append(parents, schema)
	for _, kind := range schema.Type.Slice() {
		list.Add(group, at, released.If(request || kind != "null", kind))
	}
	for _, alternative := range slices.Concat(schema.OneOf, schema.AnyOf, schema.AllOf) {
		addSchema(list, group, at, alternative, parents)
	}
	addSchema(list, group, at+"[]", schema.Items, parents)
	addSchema(list, group, at+".*", schema.AdditionalProperties.Schema, parents)
	for name, field := range schema.Properties {
		required := slices.Contains(schema.Required, name)
		if request {
			list.Add(group, at+"."+name, released.If(!required, "optional"))
		} else {
			nonNull := field.Value.Type != nil && !field.Value.Type.Includes("null")
			list.Add(group, at+"."+name, released.If(required, "always"), released.If(nonNull, "non-null"))
		}
		addSchema(list, group, at+"."+name, field, parents)
	}
}
