package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"mime"
	"strings"

	"github.com/gofiber/fiber/v2"

	"kiosc/cluster/fault"
	"kiosc/cluster/msg"
	"kiosc/cluster/notation"
	"kiosc/manager/web/incoming"
)

// maxDepth is how deep JSON may be nested. Go would take ten thousand levels, at which other programs that read the
// container later fail.
const maxDepth = 100

// input is a JSON object whose fields are read one by one, so that a client learns of all its mistakes at once. What
// isn't read is ignored, as by the original, but causes a warning.
type input struct {
	raw    map[string]json.RawMessage
	faults fault.Fields
	used   map[string]bool
	form   bool // every value came as text
}

// decode reads a request's body. How long it may be is the server's to say, which has read all of it before.
func decode(c *fiber.Ctx) (*input, error) {
	if c.Get(fiber.HeaderContentEncoding) != "" {
		return nil, errEncoding // a compressed MiB may hold a GiB
	}
	if isForm(c) && !isMislabeledJSON(c) {
		return decodeForm(c)
	}
	if !isForm(c) && !isJSON(c.Get(fiber.HeaderContentType)) {
		return nil, errMediaType // before Body, which would write a multipart form anew
	}
	body, err := incoming.Text(c)
	if err != nil {
		return nil, parseError(err.Error() + ".")
	}
	if nesting(body) > maxDepth {
		return nil, parseError(fmt.Sprintf("objects and lists are nested more than %d levels deep.", maxDepth))
	}
	in := &input{faults: make(fault.Fields)}
	err = json.Unmarshal(body, &in.raw)
	var wrong *json.UnmarshalTypeError
	var syntax *json.SyntaxError
	switch {
	case errors.As(err, &wrong), err == nil && in.raw == nil:
		return nil, fault.Field("non_field_errors", "Invalid data. Expected a dictionary.")
	case errors.As(err, &syntax):
		return nil, parseError(fmt.Sprintf("invalid JSON at character %d%s.", syntax.Offset,
			notation.JSONHint(body, err)))
	case err != nil:
		return nil, parseError("the request body is not valid JSON.")
	}
	return in.track(c), incoming.CheckJSON(body)
}

// read decodes a request's body and reads its fields into one value, for which it may not leave out those required.
func read[T any](c *fiber.Ctx, fields func(in *input) T, required ...string) (v T, err error) {
	in, err := decode(c)
	if err != nil {
		return v, err
	}
	in.require(required...)
	v = fields(in)
	return v, in.err()
}

// isJSON accepts a missing type, too, because a session's request has proved by its CSRF token whose page it is from.
func isJSON(contentType string) bool {
	name, _, _ := mime.ParseMediaType(contentType)
	return contentType == "" || name == fiber.MIMEApplicationJSON || strings.HasSuffix(name, "+json")
}

// nesting is how deep the brackets outside of texts are nested. It needn't be right where the JSON isn't.
func nesting(text []byte) (deepest int) {
	depth, quoted := 0, false
	for i := 0; i < len(text); i++ {
		switch b := text[i]; {
		case quoted && b == '\\':
			i++
		case b == '"':
			quoted = !quoted
		case quoted:
		case b == '{' || b == '[':
			depth++
			deepest = max(deepest, depth)
		case b == '}' || b == ']':
			depth--
		}
	}
	return deepest
}

func parseError(why string) error {
	return fault.New(fault.Invalid, msg.New("JSON parse error - %s", why))
}

func (in *input) fault(field, message string) {
	in.faults.Add(field, msg.Verbatim(message))
}

// err is what was wrong with the fields that were read.
func (in *input) err() error {
	return in.faults.Err()
}

// value reads a field into v, which stays as it is where the field is missing. It returns false for a field that can't
// be read.
func (in *input) value(field string, v any, wrong string) bool {
	raw, given := in.field(field)
	switch {
	case !given:
	case isNull(raw):
		in.fault(field, "This field may not be null.")
		return false
	case json.Unmarshal(raw, v) != nil && !in.fromText(raw, v):
		in.fault(field, wrong)
		return false
	}
	return true
}

// fixed refuses a value other than the present one for a field that can't be changed at this address. A client may send
// back what it has read.
func (in *input) fixed(field, present, why string) {
	if _, given := in.raw[field]; given && !strings.EqualFold(in.nullableText(field), present) {
		in.fault(field, why)
	}
}

// require says which fields a client may not leave out.
func (in *input) require(fields ...string) {
	for _, field := range fields {
		if _, given := in.raw[field]; !given {
			in.fault(field, "This field is required.")
		}
	}
}

func isNull(raw json.RawMessage) bool { return string(raw) == "null" }

func (in *input) text(field string) (text string) {
	in.value(field, &text, "Not a valid string.")
	return text
}

// nullableText takes null for no text.
func (in *input) nullableText(field string) string {
	if raw, _ := in.field(field); isNull(raw) {
		return ""
	}
	return in.text(field)
}
