package api

import (
	"cmp"
	"encoding/json"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/msg"
	"kiosc/cluster/state"
	"kiosc/manager/auth"
	"kiosc/manager/client"
)

// object is a JSON object.
type object = map[string]any

// registerDescription adds the address of the description of all others.
func (a *API) registerDescription(app *fiber.App) {
	api := app.Group("/api")
	a.route(api, "/openapi.json", anyMedia, reading(func(c *fiber.Ctx, _ auth.Actor) error {
		c.Set(fiber.HeaderContentType, fiber.MIMEApplicationJSON)
		return c.Send(a.Description())
	})).get(about{summary: "Get this OpenAPI document", out: object{}})
}

// describe makes the API's description, as JSON.
func (a *API) describe() []byte {
	text, err := json.Marshal(a.openAPI())
	if err != nil {
		// it is made of plain values, so this is a fault of ours
		a.opts.Logger.Error("generating the OpenAPI document failed", "error", err)
	}
	return text
}

// tags are the parts of the API by the beginnings of their addresses.
var tags = []struct{ prefix, name string }{
	{"/containers/api/quota/", "Quotas"}, {"/containers/api/registries/", "Logins for registries"},
	{"/containers/api/data-mounts/", "Data mounts"}, {"/kioscadmin/api/data-mounts/", "Data mounts"},
	{"/containers/", "Containers"}, {"/volumes/", "Volumes"}, {"/operations/", "Operations"},
	{"/containertemplates/", "Container templates"}, {"/files/", "Small files"}, {"/project/api/roles/", "Members"},
	{"/project/api/access-requests/", "Members"},
	{"/project/api/invites/", "Invites"}, {"/project/api/users/", "Users"}, {"/project/", "Projects and categories"},
	{"/timeline/", "Timeline"}, {"/notices/", "Notices"}, {"/kioscadmin/api/notices/", "Notices"},
	{"/kioscadmin/api/users/", "Users"}, {"/kioscadmin/api/tokens/", "API tokens"},
	{"/tokens/api/", "API tokens"}, {"/api/auth/", "API tokens"}, {"/account/", "Your account"},
	{"/kioscadmin/api/upstream", "Other sites"}, {"/kioscadmin/api/remote-sites/", "Other sites"},
	{"/kioscadmin/api/", "Cluster and site"}, {"/api/", "This description"},
}

// tagTitles replace the names of some tags in documentation. The names stay, because generated clients derive their
// class names from them.
var tagTitles = map[string]string{
	"Cluster and site":      "Administration",
	"Invites":               "Invitations",
	"Logins for registries": "Registry credentials",
	"Notices":               "Notifications",
	"Other sites":           "Remote sites",
	"This description":      "OpenAPI document",
}

func tagOf(path string) string {
	for _, tag := range tags {
		if strings.HasPrefix(path, tag.prefix) {
			return tag.name
		}
	}
	return "Others"
}

const aboutAPI = "The REST API of Kiosc. Create a token on the API tokens page, and send it in the header " +
	"`Authorization: token …` or `Authorization: Bearer …`. The web UI uses the session cookie instead, and sends " +
	"its CSRF token in the header `X-CSRF-Token` with requests that change data. Objects that you do not have " +
	"permission to view return 404. Read-only GET routes also accept HEAD."

// openAPI makes the description.
func (a *API) openAPI() object {
	s := schemas{named: make(object), types: make(map[string]string)}
	paths := make(object)
	for _, d := range a.described {
		path := braces(d.path)
		item, _ := paths[path].(object)
		if item == nil {
			item = make(object)
			paths[path] = item
		}
		item[strings.ToLower(d.method)] = s.operation(path, d)
	}
	var tagged []object
	for i, tag := range tags {
		if i == slices.IndexFunc(tags, func(other struct{ prefix, name string }) bool {
			return other.name == tag.name
		}) {
			tagged = append(tagged, object{"name": tag.name, "x-displayName": cmp.Or(tagTitles[tag.name], tag.name)})
		}
	}
	version := a.opts.Version
	if version == "" {
		version = "unknown"
	}
	s.named["Error"] = object{"type": "object", "properties": object{"detail": object{"type": "string"}},
		"required": []string{"detail"}}
	s.named["FieldErrors"] = object{"type": "object", "description": "Validation errors by field.",
		"additionalProperties": object{"type": "array", "items": object{"type": "string"}}}
	return object{
		"openapi": "3.1.0",
		"info":    object{"title": "Kiosc", "version": version, "description": msg.Key(aboutAPI)},
		"tags":    tagged, "paths": paths,
		"security": []object{{"token": []string{}}, {"bearer": []string{}}, {"session": []string{}}},
		"components": object{"schemas": s.named, "securitySchemes": object{
			"token": object{"type": "apiKey", "in": "header", "name": "Authorization",
				"description": "An API token with the prefix \"token \"."},
			"bearer":  object{"type": "http", "scheme": "bearer", "description": "An API token."},
			"session": object{"type": "apiKey", "in": "cookie", "name": a.opts.SessionCookie},
		}},
	}
}

var parameter = regexp.MustCompile(`:([a-z]+)(<guid>)?`)

// braces writes a path of Fiber's as OpenAPI does.
func braces(path string) string { return parameter.ReplaceAllString(path, "{$1}") }

func (s *schemas) operation(path string, d described) object {
	words := regexp.MustCompile(`[a-z]+`).FindAllString(strings.ToLower(d.method)+path, -1)
	op := object{"summary": d.summary, "operationId": strings.Join(words, "_"), "tags": []string{tagOf(path)},
		"responses": s.responses(path, d)}
	if d.public {
		op["security"] = []object{}
	}
	if d.right != "" {
		op["description"] = "Requires the permission `" + string(d.right) + "`. An API token needs the scope " +
			leastScope(d.right) + " or wider."
		op["x-kiosc-right"] = d.right
	}
	var parameters []object
	for _, p := range parameter.FindAllStringSubmatch(d.path, -1) {
		kind := object{"type": "string"}
		if p[2] != "" {
			kind["format"] = "uuid"
		}
		parameters = append(parameters, object{"name": p[1], "in": "path", "required": true, "schema": kind})
	}
	for _, q := range d.query {
		parameters = append(parameters,
			object{"name": q.name, "in": "query", "description": q.about, "schema": object{"type": q.kind}})
	}
	if len(parameters) > 0 {
		op["parameters"] = parameters
	}
	if d.body != "" {
		op["requestBody"] = object{"required": true, "content": object{d.body: object{}}}
	}
	if d.in == nil {
		return op
	}
	body := s.fields(d.in, d.needs)
	content := object{fiber.MIMEApplicationJSON: object{"schema": body}}
	if d.file {
		form := s.fields(d.in, d.needs)
		form["properties"].(object)["file"] = object{"type": "string", "contentMediaType": "application/octet-stream"}
		content = object{fiber.MIMEMultipartForm: object{"schema": form}}
		if d.method != fiber.MethodPost { // where a file may be left out
			content[fiber.MIMEApplicationJSON] = object{"schema": body}
		}
	}
	op["requestBody"] = object{"required": true, "content": content}
	return op
}

func leastScope(right auth.Right) string {
	for _, scope := range []state.Scope{state.ScopeRead, state.ScopeOperate} {
		if auth.InScope(scope, right) {
			return string(scope)
		}
	}
	return string(state.ScopeAll)
}

func (s *schemas) responses(path string, d described) object {
	status := d.status
	if status == 0 {
		status = http.StatusOK
	}
	good := object{"description": http.StatusText(status)}
	switch {
	case d.text != "":
		good["content"] = object{d.text: object{}}
	case d.out != nil:
		good["content"] = object{fiber.MIMEApplicationJSON: object{"schema": s.of(d.out)}}
	}
	out := object{strconv.Itoa(status): good}
	wrong := func(status int, schema object) {
		out[strconv.Itoa(status)] = object{"description": http.StatusText(status),
			"content": object{fiber.MIMEApplicationJSON: object{"schema": schema}}}
	}
	ref := object{"$ref": "#/components/schemas/Error"}
	wrong(http.StatusUnauthorized, ref)
	if d.right != "" {
		wrong(http.StatusForbidden, ref)
	}
	if strings.Contains(path, "{") {
		wrong(http.StatusNotFound, ref)
	}
	if d.in != nil || len(d.query) > 0 {
		wrong(http.StatusBadRequest, object{"anyOf": []object{ref, {"$ref": "#/components/schemas/FieldErrors"}}})
	}
	for _, status := range slices.Sorted(maps.Keys(d.also)) {
		out[strconv.Itoa(status)] = object{"description": d.also[status],
			"content": object{fiber.MIMEApplicationJSON: object{"schema": s.of(client.Message{})}}}
	}
	out["default"] = object{"description": "Other errors, such as 406 (unsupported API version), 409, 429, 503 or " +
		"507 (not enough disk space)",
		"content": object{fiber.MIMEApplicationJSON: object{"schema": ref}}}
	return out
}

// Undescribed lists the methods that have a handler but no description.
func (a *API) Undescribed() (missing []string) {
	for _, r := range a.routes {
		known := slices.ContainsFunc(a.described, func(d described) bool {
			return d.method+" "+d.path == r && d.summary != ""
		})
		if !known && !strings.HasPrefix(r, fiber.MethodHead+" ") {
			missing = append(missing, r)
		}
	}
	return missing
}
