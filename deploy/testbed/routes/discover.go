package routes

import (
	"cmp"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/stretchr/testify/require"
	"golang.org/x/net/html"

	"kiosc/cluster/versionarchive/archivetest"
)

// Valid creates the fixtures of a route and returns a request that should succeed.
func (s *Site) Valid(route Route) Request {
	s.t.Helper()
	r := Request{Route: route, As: route.as}
	s.expand(route.needs)
	for _, name := range placeholder.FindAllStringSubmatch(route.Path, -1) {
		r.set(InPath, name[1], name[0])
	}
	s.applySample(&r) // for the URL of the form
	r.Fields = r.sent(InPath)
	if route.REST() {
		s.readOperation(&r)
	} else {
		s.readPage(&r)
	}
	if strings.HasPrefix(r.Path, "/files/code/select/") { // only a script sends this form
		s.attach(&r, "file")
	}
	if r.Method == http.MethodPost && strings.HasPrefix(r.Path, "/volumes/upload/") { // its form needs a real agent
		s.attach(&r, "file")
	}
	s.applySample(&r)
	r.field(InHeader, "*")
	return r
}

func (s *Site) applySample(r *Request) {
	for pair := range strings.SplitSeq(r.fields, "&") {
		switch name, value, _ := strings.Cut(pair, "="); {
		case name == "":
		case name[0] == ':':
			r.set(InPath, name[1:], value)
		case name[0] == '?':
			r.set(InQuery, name[1:], value)
		default:
			r.set(InBody, name, value)
		}
	}
	for i := range r.Fields {
		r.Fields[i].value = s.expand(r.Fields[i].value)
	}
}

func requiredValue(name string) string { return cmp.Or(required[name], "{unique}") }

// readOperation adds the fields in the OpenAPI description.
func (s *Site) readOperation(r *Request) {
	for _, p := range r.operation.Parameters {
		if p.Value.In == openapi3.ParameterInQuery {
			r.field(InQuery, p.Value.Name)
		}
	}
	if r.operation.RequestBody == nil {
		return
	}
	content := r.operation.RequestBody.Value.Content
	media := cmp.Or(content["multipart/form-data"], content["application/json"])
	if media == nil {
		r.content = picture
		return
	}
	schema := media.Schema.Value
	for _, name := range slices.Sorted(maps.Keys(schema.Properties)) {
		if name == "file" {
			s.attach(r, name)
			continue
		}
		r.Fields = append(r.Fields, s.jsonFields(name, schema.Properties[name].Value)...)
		if slices.Contains(schema.Required, name) {
			r.set(InBody, name, requiredValue(name))
		}
	}
}

func (s *Site) jsonFields(name string, schema *openapi3.Schema) []Field {
	shaped := func(shape string) Field { return Field{In: InBody, Name: name, Shape: shape} }
	whole := Field{In: InBody, Name: name, literal: schema == nil || !schema.Type.Includes("string")}
	switch {
	case schema == nil:
	case schema.Type.Includes("array"):
		list := shaped("[%s]")
		list.literal = schema.Items != nil && schema.Items.Ref != "" // of objects
		return []Field{list}
	case schema.Type.Includes("object"):
		fields := []Field{whole, shaped(`{%s:"text"}`), shaped(`{"a":%s}`)}
		if name == "settings" {
			for _, variable := range s.settings() {
				fields = append(fields, shaped(`{"`+variable+`":%s}`))
			}
		}
		return fields
	}
	return []Field{whole}
}

func (s *Site) attach(r *Request, field string) {
	r.set(InFileName, field, "{unique}.png")
	r.content = picture
	if r.Path == adminAPI+"import" {
		r.content = s.expand("{export}")
	} else if strings.Contains(r.Path, "/image-blob/") {
		r.content = imageConfig
	} else if strings.Contains(r.Path, "/bundles/plan/") {
		r.content = bundleIndex
	} else if strings.Contains(r.Path, "/bundles/changes/") {
		r.content = bundleChanges()
	} else if strings.HasPrefix(r.Path, "/containers/") && strings.Contains(r.Path, "/import/") {
		r.content = string(archivetest.Archive(s.t))
	} else if strings.Contains(r.Path, "/code/select/") {
		r.content = `["index.html"]`
	} else if strings.Contains(r.Path, "/code/upload/") {
		r.set(InFileName, field, "{unique}.html")
	}
}

// readPage adds the fields of the forms, and the query parameters of the links, that lead to the request's path.
func (s *Site) readPage(r *Request) {
	path := r.path()
	page := cmp.Or(s.expand(r.form), path)
	document, err := html.Parse(strings.NewReader(s.do(r.As, http.MethodGet, page, nil, "").Body))
	require.NoError(s.t, err)
	for node := range document.Descendants() {
		attrs := attributes(node)
		to, err := url.Parse(attrs["action"] + attrs["href"])
		if err != nil || cmp.Or(to.Path, page) != path || !strings.EqualFold(cmp.Or(attrs["method"], "GET"), r.Method) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(to.Query())) {
			r.field(InQuery, name)
		}
		if node.Data == "form" {
			for control := range node.Descendants() {
				s.readControl(r, control)
			}
		}
	}
}

// readControl adds a form control with the value that a browser would submit.
func (s *Site) readControl(r *Request, control *html.Node) {
	attrs := attributes(control)
	name, value := attrs["name"], attrs["value"]
	_, checked := attrs["checked"]
	_, isRequired := attrs["required"]
	switch {
	case name == "":
	case r.Method == http.MethodGet:
		r.field(InQuery, name)
	case attrs["type"] == "file":
		s.attach(r, name)
	case name == "ask", control.Data == "button", (attrs["type"] == "checkbox" || attrs["type"] == "radio") && !checked:
		r.field(InBody, name)
	default:
		if value = cmp.Or(value, initialValue(control)); value == "" && isRequired {
			value = requiredValue(name)
		}
		r.set(InBody, name, value)
	}
}

// initialValue returns the content of a textarea or the selection of a select.
func initialValue(control *html.Node) (value string) {
	if control.Data == "textarea" && control.FirstChild != nil {
		return control.FirstChild.Data
	}
	first := true
	for option := range control.Descendants() {
		attrs := attributes(option)
		if _, selected := attrs["selected"]; option.Data == "option" && (first || selected) {
			value, first = attrs["value"], false
		}
	}
	return value
}

func attributes(node *html.Node) map[string]string {
	attrs := make(map[string]string, len(node.Attr))
	for _, a := range node.Attr {
		attrs[a.Key] = a.Val
	}
	return attrs
}
